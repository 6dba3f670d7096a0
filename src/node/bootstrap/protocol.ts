/**
 * Cluster bootstrap protocol. Each data directory has a random disk ID, and the initial members
 * agree on the list of their disk IDs before any of them votes or acknowledges an entry. A node
 * that loses its data returns with an unlisted ID, so it can never vote again having forgotten its
 * earlier votes.
 *
 * An initial member passes through three states:
 *
 * 1. *Empty*: the node polls all other initial members. If any is already bootstrapped, this disk
 *   is new to an existing cluster and the node stops. Otherwise, once all have responded, it
 *   records their disk IDs.
 * 2. *Recorded*: the node does not run Raft yet. If another member reports a new disk ID, the node
 *   updates its list.
 * 3. *Bootstrapped*: all other members have recorded the same list, or one of them is bootstrapped.
 *   The node runs Raft, and its record never changes again.
 *
 * Two different lists cannot both be bootstrapped: every disk on a list must have reported exactly
 * that list, and a bootstrapped node never reports another. A node is polled again only after the
 * previous request has completed or been abandoned, so a stale response cannot bring back an old
 * disk ID.
 *
 * A joining node records the list of the first member that knows it. No other caller gets the list,
 * because it gives the cluster identity.
 *
 * This module has no I/O, clock or randomness. `BootstrapCoordinator` or the simulator drives it.
 *
 * @module
 */

import type { InitialState } from "../../proto/generated/raft.ts";
import { BootstrapError } from "../contract/errors.ts";
import { type Describe, describeById } from "../common/member_names.ts";

/** Disk IDs of the initial members, sorted by node ID. */
export type BootstrapDisks = readonly (readonly [nodeId: number, disk: string])[];

/** The durable bootstrap state of a node. */
export interface BootstrapRecord {
  /** This node's disk ID: 32 hexadecimal digits. */
  readonly disk: string;
  /** Identifies the restore or recovery, or "" if none. Must match on all initial members. */
  readonly origin: string;
  /** Disk IDs of the initial members. Empty until they are known. */
  readonly disks: BootstrapDisks;
  /** Whether bootstrap has completed. */
  readonly isBootstrapped: boolean;
}

/**
 * The state that a node sends in bootstrap requests and responses. Its disk ID changes on every
 * restart until a record is saved.
 */
export interface BootstrapReport extends BootstrapRecord {
  /** The sender's configured initial node IDs, ascending. Empty if it is joining. */
  readonly initialNodes: readonly number[];
  /**
   * Hashes of the sender's initial state machines. They must match for regions that both nodes
   * host.
   */
  readonly states?: readonly InitialState[];
  /** In a response, whether the caller was removed from the cluster. */
  readonly isCallerRemoved?: boolean;
}

/** Options for `Bootstrap`. */
export interface BootstrapOptions {
  /** ID of this node. */
  readonly nodeId: number;
  /** Node IDs of the initial members, including this node. Empty when joining a cluster. */
  readonly initialNodes: readonly number[];
  /** Node IDs of existing members to contact when joining. */
  readonly members: readonly number[];
  /** Disk ID to use if no record exists: 32 random hexadecimal digits. */
  readonly disk: string;
  /** Hashes of this node's initial state machines. */
  readonly states?: readonly InitialState[];
  /** The stored bootstrap record, if any. */
  readonly record: BootstrapRecord | undefined;
  /** Formats nodes in reasons and errors. By default, they appear by ID. */
  readonly describe?: Describe;
}

/** The next action for the driver of the bootstrap protocol. */
export type BootstrapStep =
  /** Persist the record, then call `saved`. Delay incoming requests until then. */
  | { readonly type: "save"; readonly record: BootstrapRecord }
  /** Bootstrap failed; the node must stop. */
  | { readonly type: "reject"; readonly error: BootstrapError }
  /** Wait for other nodes. `reason` is for logs and status. */
  | { readonly type: "wait"; readonly reason: string }
  /** Bootstrap is complete. */
  | { readonly type: "done" };

/** Polling state for one remote node. */
interface RemoteNode {
  /** The node's latest response since this process started. */
  report: BootstrapReport | undefined;
  /** The report in the node's latest request. */
  lastRequestReport: BootstrapReport | undefined;
  /** ID of the in-flight request, or 0. */
  request: number;
  /** Whether the node should be polled. */
  isDue: boolean;
}

/** The bootstrap state machine of one node. */
export class Bootstrap {
  readonly #options: BootstrapOptions & { readonly describe: Describe };
  readonly #others = new Map<number, RemoteNode>();
  #record: BootstrapRecord | undefined;
  #requests = 0;

  /** Resumes from the stored record, if any. */
  constructor(options: BootstrapOptions) {
    this.#options = { ...options, describe: options.describe ?? describeById };
    this.#record = options.record;
    const { nodeId, initialNodes, members } = options;
    for (const other of initialNodes.length > 0 ? initialNodes : members) {
      if (other === nodeId) continue;
      this.#others.set(other, {
        report: undefined,
        lastRequestReport: undefined,
        request: 0,
        isDue: true,
      });
    }
  }

  /** Whether bootstrap has completed on this node. */
  get isBootstrapped(): boolean {
    return this.#record?.isBootstrapped === true;
  }

  /** Cluster identity (32 hexadecimal digits), or "" until bootstrap completes. */
  get identity(): string {
    return this.isBootstrapped ? identityOf(this.#record!.disks) : "";
  }

  /** The state that this node sends to other nodes. */
  get report(): BootstrapReport {
    const { initialNodes, disk, states } = this.#options;
    const record = this.#record ?? { disk, origin: "", disks: [], isBootstrapped: false };
    return { ...record, initialNodes, ...(states && { states }) };
  }

  /** Returns the response to another node, without disk IDs unless that node is admitted. */
  reportFor(nodeId: number, isMember: boolean, isCallerRemoved: boolean): BootstrapReport {
    const { report } = this;
    const { isBootstrapped, initialNodes, disks } = report;
    const isInitial = (isBootstrapped ? disks.map(([id]) => id) : initialNodes).includes(nodeId);
    if (!isCallerRemoved && (isMember || isInitial)) return report;
    const hidden = { disk: "0".repeat(32), origin: "", disks: [] };
    // Until bootstrap completes, the caller needs the configuration to report a disagreement.
    const listed = isBootstrapped ? [] : initialNodes;
    return { ...hidden, initialNodes: listed, isBootstrapped, isCallerRemoved };
  }

  /** Returns the requests to send now. Pass each request ID back to `handleResponse`. */
  takeRequests(): { readonly nodeId: number; readonly request: number }[] {
    if (this.isBootstrapped) return [];
    const requests = [];
    for (const [nodeId, other] of this.#others) {
      if (!other.isDue || other.request > 0) continue;
      other.isDue = false;
      other.request = ++this.#requests;
      requests.push({ nodeId, request: other.request });
    }
    return requests;
  }

  /** Starts a polling round by marking every other node as due. */
  startRound(): void {
    for (const other of this.#others.values()) other.isDue = true;
  }

  /** Records the response to a request. `report` is undefined if the request failed. */
  handleResponse(nodeId: number, request: number, report: BootstrapReport | undefined): void {
    const other = this.#others.get(nodeId);
    if (other === undefined || other.request !== request) return;
    other.request = 0;
    other.report = report ?? other.report;
  }

  /**
   * Records a request from another node. The driver responds with `this.report` once no save is in
   * progress.
   */
  handleRequest(nodeId: number, report: BootstrapReport): void {
    const other = this.#others.get(nodeId);
    if (other === undefined || isSame(other.lastRequestReport, report)) return;
    other.lastRequestReport = report;
    if (isSame(other.report, report)) return;
    // A request may be stale, so it cannot count as a response, but it suggests that the sender's
    // state changed. Poll again: the in-flight request may have been lost before the sender
    // started.
    other.request = 0;
    other.isDue = true;
  }

  /** Reports that the record of a `save` step is durable. */
  saved(record: BootstrapRecord): void {
    this.#record = record;
    this.startRound();
  }

  /** Returns the next action, based on the responses so far. */
  next(): BootstrapStep {
    if (this.isBootstrapped) return { type: "done" };
    const { nodeId, initialNodes, describe } = this.#options;
    const running = [...this.#others].filter(([, { report }]) => report?.isBootstrapped);
    const { disk, disks, origin } = this.report;
    if (origin !== "") {
      // A cluster that was bootstrapped without this restored data, such as the old one, has
      // another history at the same log indexes. Joining it would mix the two.
      if (initialNodes.length === 0) {
        return wait(describe, "`members` to list the restored node", [nodeId]);
      }
      const own = running.find(([, { report }]) => report!.disks.some(([, id]) => id === disk));
      if (own !== undefined) return this.#follow(own[0], own[1].report!.disks);
      if (running.length > 0) return waitForRestore(describe, running.map(([id]) => id));
    }
    for (const [other, { report }] of running) {
      if (report!.disks.length > 0) return this.#follow(other, report!.disks);
      if (report!.isCallerRemoved) return rejectRemoved(describe, nodeId);
    }
    if (running.length > 0) {
      if (initialNodes.length > 0) return rejectNonMember(describe, nodeId, initialNodes);
      return wait(
        describe,
        `${describe("node", nodeId)} to be added with addLearner or addNode`,
        running.map(([id]) => id),
      );
    }
    if (initialNodes.length === 0) {
      return wait(describe, "a member of the cluster", [...this.#others.keys()]);
    }
    const recorded = disks.map(([id]) => id);
    if (recorded.length > 0 && !isSame(recorded, initialNodes)) {
      return rejectMemberMismatch(describe, recorded, initialNodes);
    }
    for (const [other, { report }] of this.#others) {
      if (report === undefined) continue;
      const isAgreed = isSame(report.initialNodes, initialNodes);
      if (isAgreed && report.origin === origin) continue;
      const [left, right] = isAgreed
        ? [describeOrigin(describe, nodeId, origin), describeOrigin(describe, other, report.origin)]
        : [
          describeConfig(describe, nodeId, initialNodes),
          describeConfig(describe, other, report.initialNodes),
        ];
      return { type: "wait", reason: `the initial members disagree: ${left}, and ${right}` };
    }
    const mismatch = this.#stateMismatch();
    if (mismatch !== undefined) return { type: "wait", reason: mismatch };
    const unresponsive = this.#unresponsive();
    if (unresponsive.length > 0) {
      return wait(describe, "all initial members to respond", unresponsive);
    }
    return this.#agree();
  }

  /** Chooses the next step when all other nodes have responded and none is bootstrapped. */
  #agree(): BootstrapStep {
    const { nodeId, initialNodes, describe } = this.#options;
    const { disk, origin } = this.report;
    const disks = initialNodes.map((id) =>
      [id, id === nodeId ? disk : this.#others.get(id)!.report!.disk] as const
    );
    const behind = [...this.#others].filter(([, { report }]) => !isSame(report!.disks, disks));
    const isBootstrapped = behind.length === 0;
    if (isBootstrapped || !isSame(this.#record?.disks, disks)) {
      return { type: "save", record: { disk, origin, disks, isBootstrapped } };
    }
    return wait(
      describe,
      "all initial members to save the bootstrap record",
      behind.map(([id]) => id),
    );
  }

  /**
   * Adopts the list of a bootstrapped node, if this node is joining or its disk is on that list.
   */
  #follow(other: number, disks: BootstrapDisks): BootstrapStep {
    const { nodeId, initialNodes, describe } = this.#options;
    const { disk, origin } = this.report;
    const own = disks.find(([id]) => id === nodeId)?.[1];
    if (initialNodes.length === 0 || own === disk) {
      return { type: "save", record: { disk, origin, disks, isBootstrapped: true } };
    }
    return own === undefined
      ? rejectNonMember(describe, nodeId, initialNodes)
      : rejectNewDisk(describe, nodeId, other);
  }

  /** Describes the first region that another node starts from a different state, if any. */
  #stateMismatch(): string | undefined {
    const { nodeId, states = [], describe } = this.#options;
    const own = new Map(states.map(({ regionId, digest }) => [regionId, digest]));
    for (const [other, { report }] of this.#others) {
      for (const { regionId, digest } of report?.states ?? []) {
        if ((own.get(regionId) ?? digest) === digest) continue;
        return `the initial members disagree: ${describe("node", nodeId)} and ` +
          `${describe("node", other)} start region ` +
          `${regionId} from different states. Start all members empty, or restore the same ` +
          "backup on each, and set a result codec on all or none. If equal states can have " +
          "different snapshot bytes, implement digest()";
      }
    }
    return undefined;
  }

  #unresponsive(): number[] {
    return [...this.#others].filter(([, { report }]) => report === undefined).map(([id]) => id);
  }
}

/** Derives the cluster identity from the random disk IDs of the initial members. */
export function identityOf(disks: BootstrapDisks): string {
  const sum = disks.reduce((sum, [, disk]) => sum ^ BigInt(`0x${disk}`), 0n);
  return sum.toString(16).padStart(32, "0");
}

function isSame(left: unknown, other: unknown): boolean {
  return JSON.stringify(left) === JSON.stringify(other);
}

function wait(describe: Describe, condition: string, nodes: readonly number[]): BootstrapStep {
  return { type: "wait", reason: `waiting for ${condition}: ${nodeList(describe, nodes)}` };
}

function waitForRestore(describe: Describe, nodes: readonly number[]): BootstrapStep {
  const reason = "a cluster that was bootstrapped without this restored data runs on " +
    `${nodeList(describe, nodes)}: stop and restore those too, or keep that cluster and replace ` +
    "this member";
  return { type: "wait", reason };
}

function rejectMemberMismatch(
  describe: Describe,
  recorded: readonly number[],
  initialNodes: readonly number[],
): BootstrapStep {
  const text = "the initial members differ: the data directory lists " +
    `${nodeList(describe, recorded)}, but the configuration lists ` +
    `${nodeList(describe, initialNodes)}. No entries or votes were written yet: correct the ` +
    "configured members, or delete the data directory and restart";
  return { type: "reject", error: new BootstrapError("INITIAL_MEMBERS_DIFFER", text) };
}

function rejectRemoved(describe: Describe, nodeId: number): BootstrapStep {
  const text = `${describe("node", nodeId)} was removed from its cluster: add a new member with ` +
    "an unused ID";
  return { type: "reject", error: new BootstrapError("REMOVED", text) };
}

function rejectNonMember(
  describe: Describe,
  nodeId: number,
  initialNodes: readonly number[],
): BootstrapStep {
  const text = `the cluster was already bootstrapped without ${describe("node", nodeId)}, which ` +
    `is configured to bootstrap ${nodeList(describe, initialNodes)}. Add it as a new member, ` +
    "then call `open` with `address` and omit the node from `members`";
  return { type: "reject", error: new BootstrapError("NOT_AN_INITIAL_MEMBER", text) };
}

function rejectNewDisk(describe: Describe, nodeId: number, other: number): BootstrapStep {
  const text = `the data directory is empty, but ${describe("node", other)} reports that ` +
    `${describe("node", nodeId)} was already bootstrapped. Restart the node with its original ` +
    "data. If the data is lost, so are the node's votes and acknowledged entries: replace it " +
    "with a new member that has an unused ID, and omit that one from its own `members`";
  return { type: "reject", error: new BootstrapError("DISK_LOST", text) };
}

function describeConfig(
  describe: Describe,
  nodeId: number,
  initialNodes: readonly number[],
): string {
  return `${describe("node", nodeId)} is configured ` +
    (initialNodes.length === 0
      ? "to join a cluster"
      : `to bootstrap ${nodeList(describe, initialNodes)}`);
}

function describeOrigin(describe: Describe, nodeId: number, origin: string): string {
  return origin === ""
    ? `${describe("node", nodeId)} is empty`
    : `${describe("node", nodeId)} has restored data (${origin})`;
}

function nodeList(describe: Describe, nodes: readonly number[]): string {
  if (nodes.length === 0) return "no known node";
  return describe("node", ...nodes);
}
