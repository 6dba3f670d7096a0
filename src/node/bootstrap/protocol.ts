/**
 * The bootstrap of a cluster: its first nodes agree on the disks that they found it with, before any of
 * them votes or acknowledges anything. A node whose disk is lost comes back with another one, which is
 * not on that list, and so never votes again as if it had forgotten nothing.
 *
 * A disk is named by a random number. A founder goes through three states:
 *
 * 1. *Nothing is recorded*: its disk is new. It asks all others. One that takes part already ends it: the
 *    disk is new to a cluster that is not. Once all others have answered, and none takes part, it records
 *    the disks of all.
 * 2. *Recorded*: it takes no part yet. When another founder names a new disk, it records that one instead.
 * 3. *Bootstrapped*: all others have recorded the same disks, or one of them takes part already. From here on
 *    the node takes part, and its record never changes.
 *
 * Two lists can never both be founded. Each of the disks on a list must have said that it has recorded
 * just that one, and whoever takes part never says otherwise again. A node is asked anew only when the
 * request before has its response, or was given up: so nobody goes back to the disk that another node had
 * before.
 *
 * A node that joins a cluster records the list of the first member that it reaches.
 *
 * This is pure: no I/O, clock or randomness. `BootstrapCoordinator` drives it in a `Node`, the simulator in its own
 * nodes.
 *
 * @module
 */

import { BootstrapError } from "../contract/errors.ts";

/** The disks that found a cluster, by node, in ascending order. */
export type BootstrapDisks = readonly (readonly [nodeId: number, disk: string])[];

/** What a node knows of the bootstrap for good. */
export interface BootstrapRecord {
  /** The disk it is on: 32 hexadecimal digits. */
  readonly disk: string;
  /** What was restored on it beforehand, the same on all founders; "" for nothing. */
  readonly origin: string;
  /** Those that found the cluster; none while that is not known. */
  readonly disks: BootstrapDisks;
  /** Whether they have: the node takes part. */
  readonly isBootstrapped: boolean;
}

/** What a node says of itself, in its requests and its responses. */
export interface FoundingReport {
  /** Its disk; one without a record has another name in each process. */
  readonly disk: string;
  /** What was restored on it beforehand. */
  readonly origin: string;
  /** The founders it was started with, in ascending order; none when it joins. */
  readonly founders: readonly number[];
  /** What it has recorded; none: nothing. */
  readonly disks: BootstrapDisks;
  /** Whether it takes part. */
  readonly isBootstrapped: boolean;
}

/** What a bootstrap is started with. */
export interface BootstrapOptions {
  /** This node. */
  readonly nodeId: number;
  /** The nodes that found the cluster, this one included; none: it joins one. */
  readonly founders: readonly number[];
  /** For a node that joins: members of the cluster. */
  readonly members: readonly number[];
  /** Names the disk while nothing is recorded on it: 32 random hexadecimal digits. */
  readonly disk: string;
  /** What is on the disk. */
  readonly record: BootstrapRecord | undefined;
}

/** What is to be done. */
export type BootstrapStep =
  /** Make this durable, then say `saved`; requests wait for that. */
  | { readonly type: "save"; readonly record: BootstrapRecord }
  /** The node must not run. */
  | { readonly type: "refuse"; readonly error: BootstrapError }
  /** Others are waited for: whom, as a clause. */
  | { readonly type: "wait"; readonly reason: string }
  /** The node takes part. */
  | { readonly type: "done" };

/** What is known of another node. */
interface Other {
  /** What it answered last, to this process. */
  report: FoundingReport | undefined;
  /** What it said of itself when it asked last. */
  heard: FoundingReport | undefined;
  /** The number of the request under way, or 0. */
  request: number;
  /** Whether it is to be asked. */
  isDue: boolean;
}

/** The bootstrap as one node sees it. */
export class Bootstrap {
  readonly #options: BootstrapOptions;
  readonly #others = new Map<number, Other>();
  #record: BootstrapRecord | undefined;
  #requests = 0;

  /** Goes on from what the disk has recorded. */
  constructor(options: BootstrapOptions) {
    this.#options = options;
    this.#record = options.record;
    const { nodeId, founders, members } = options;
    for (const other of founders.length > 0 ? founders : members) {
      if (other === nodeId) continue;
      this.#others.set(other, { report: undefined, heard: undefined, request: 0, isDue: true });
    }
  }

  /** Whether the node takes part. */
  get isBootstrapped(): boolean {
    return this.#record?.isBootstrapped === true;
  }

  /** What names the cluster once it is founded: 32 hexadecimal digits; "" before. */
  get identity(): string {
    return this.isBootstrapped ? identityOf(this.#record!.disks) : "";
  }

  /** What this node says of itself. */
  get report(): FoundingReport {
    const { founders, disk } = this.#options;
    return { disk, origin: "", founders, disks: [], isBootstrapped: false, ...this.#record };
  }

  /** Begins requests to those that are to be asked now: whom, and the number to answer with. */
  ask(): { readonly nodeId: number; readonly request: number }[] {
    if (this.isBootstrapped) return [];
    const asked = [];
    for (const [nodeId, other] of this.#others) {
      if (!other.isDue || other.request > 0) continue;
      other.isDue = false;
      other.request = ++this.#requests;
      asked.push({ nodeId, request: other.request });
    }
    return asked;
  }

  /** Time has passed: all others are to be asked again. */
  askAgain(): void {
    for (const other of this.#others.values()) other.isDue = true;
  }

  /** A request has its response; undefined when none came. */
  answered(nodeId: number, request: number, report: FoundingReport | undefined): void {
    const other = this.#others.get(nodeId);
    if (other === undefined || other.request !== request) return;
    other.request = 0;
    other.report = report ?? other.report;
  }

  /** Another node asks, and says this of itself. The response is `report`, unless something is being saved. */
  asked(nodeId: number, report: FoundingReport): void {
    const other = this.#others.get(nodeId);
    if (other === undefined || isSame(other.heard, report)) return;
    other.heard = report;
    if (isSame(other.report, report)) return;
    // A request may be old news, so that it is no response; but there may be a new one. The request under
    // way may have been lost, as that node was not there yet.
    other.request = 0;
    other.isDue = true;
  }

  /** What a step wanted to be saved is durable. */
  saved(record: BootstrapRecord): void {
    this.#record = record;
    this.askAgain();
  }

  /** What is to be done, by all that is known. */
  next(): BootstrapStep {
    if (this.isBootstrapped) return { type: "done" };
    const { nodeId, founders } = this.#options;
    for (const [other, { report }] of this.#others) {
      if (report?.isBootstrapped === true) return this.#follow(other, report.disks);
    }
    if (founders.length === 0) return wait("a member of its cluster", [...this.#others.keys()]);
    const { disks, origin } = this.report;
    const recorded = disks.map(([id]) => id);
    if (recorded.length > 0 && !isSame(recorded, founders)) {
      return rejectOtherFounders(recorded, founders);
    }
    for (const [other, { report }] of this.#others) {
      if (report === undefined) continue;
      const isAgreed = isSame(report.founders, founders);
      if (isAgreed && report.origin === origin) continue;
      const [one, two] = isAgreed
        ? [beginsWith(nodeId, origin), beginsWith(other, report.origin)]
        : [startedWith(nodeId, founders), startedWith(other, report.founders)];
      return { type: "wait", reason: `its founders disagree: ${one}, and ${two}` };
    }
    const silent = this.#silent();
    if (silent.length > 0) return wait("all founders to run", silent);
    return this.#agree();
  }

  /** All others have answered, and none takes part. */
  #agree(): BootstrapStep {
    const { nodeId, founders } = this.#options;
    const { disk, origin } = this.report;
    const disks = founders.map((id) =>
      [id, id === nodeId ? disk : this.#others.get(id)!.report!.disk] as const
    );
    const behind = [...this.#others].filter(([, { report }]) => !isSame(report!.disks, disks));
    const isBootstrapped = behind.length === 0;
    if (isBootstrapped || !isSame(this.#record?.disks, disks)) {
      return { type: "save", record: { disk, origin, disks, isBootstrapped } };
    }
    return wait("all founders to record the bootstrap", behind.map(([id]) => id));
  }

  /** Another node takes part: this one does too, if the cluster was founded with its disk or it joins. */
  #follow(other: number, disks: BootstrapDisks): BootstrapStep {
    const { nodeId, founders } = this.#options;
    const { disk, origin } = this.report;
    const own = disks.find(([id]) => id === nodeId)?.[1];
    if (founders.length === 0 || own === disk) {
      return { type: "save", record: { disk, origin, disks, isBootstrapped: true } };
    }
    return own === undefined
      ? rejectStranger(nodeId, founders, disks.map(([id]) => id))
      : rejectNewDisk(nodeId, other);
  }

  #silent(): number[] {
    return [...this.#others].filter(([, { report }]) => report === undefined).map(([id]) => id);
  }
}

/** Names the cluster that these disks found: random, as they are. */
export function identityOf(disks: BootstrapDisks): string {
  const sum = disks.reduce((sum, [, disk]) => sum ^ BigInt(`0x${disk}`), 0n);
  return sum.toString(16).padStart(32, "0");
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function wait(what: string, nodes: readonly number[]): BootstrapStep {
  return { type: "wait", reason: `it waits for ${what}: ${nodeList(nodes)}` };
}

function rejectOtherFounders(
  recorded: readonly number[],
  founders: readonly number[],
): BootstrapStep {
  const text = `the data was made to found a cluster of ${nodeList(recorded)}, and the node is ` +
    `started to found one of ${nodeList(founders)}. Nothing was written or voted yet: correct ` +
    "the members it is started with, or remove the data and start again";
  return { type: "refuse", error: new BootstrapError("INITIAL_MEMBERS_DIFFER", text) };
}

function rejectStranger(
  nodeId: number,
  founders: readonly number[],
  found: readonly number[],
): BootstrapStep {
  const text =
    `the cluster runs already: it was founded by ${nodeList(found)}, and node ${nodeId} is ` +
    `started to found one of ${
      nodeList(founders)
    }. Add it as a new member, and start it to join: ` +
    "with `--join`, or by `open` with `address` and without itself in `members`";
  return { type: "refuse", error: new BootstrapError("NOT_AN_INITIAL_MEMBER", text) };
}

function rejectNewDisk(nodeId: number, other: number): BootstrapStep {
  const text =
    `node ${nodeId} has founded the cluster, as node ${other} says, on another disk than ` +
    "this one, which is empty. If that data is elsewhere, start the node with it. If it is lost, so is " +
    "what the node voted and acknowledged: replace it by a new member with an id never used";
  return { type: "refuse", error: new BootstrapError("DISK_LOST", text) };
}

function startedWith(nodeId: number, founders: readonly number[]): string {
  return `node ${nodeId} is started ` +
    (founders.length === 0 ? "to join a cluster" : `to found one of ${nodeList(founders)}`);
}

function beginsWith(nodeId: number, origin: string): string {
  return origin === ""
    ? `node ${nodeId} is empty`
    : `node ${nodeId} begins with restored data (${origin})`;
}

/** `node 1`, or `nodes 1, 2`. */
function nodeList(nodes: readonly number[]): string {
  if (nodes.length === 0) return "no node that is known";
  return `node${nodes.length > 1 ? "s" : ""} ${nodes.join(", ")}`;
}
