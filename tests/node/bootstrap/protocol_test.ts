/** How founders agree on the disks they found a cluster with: rule by rule, and in random worlds. */

import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import {
  Bootstrap,
  type BootstrapOptions,
  type BootstrapRecord,
  type BootstrapStep,
  type FoundingReport,
  identityOf,
} from "../../../src/node/bootstrap/protocol.ts";
import { Random } from "../../../src/node/common/random.ts";

/** A request or an answer on its way. */
interface Letter {
  readonly from: number;
  readonly to: number;
  readonly process: number;
  readonly request: number;
  readonly report: FoundingReport;
  readonly isAnswer: boolean;
}

/** One node with its disk: what is saved survives its processes, and nothing survives a wipe. */
interface Host {
  process: number;
  bootstrap: Bootstrap;
  record: BootstrapRecord | undefined;
  saving: BootstrapRecord | undefined;
  refused: string | undefined;
  wiped: boolean;
}

/** Founders on a network that loses, delays and reorders, with disks that are lost. */
class BootstrapWorld {
  readonly random: Random;
  readonly founders: number[];
  readonly hosts = new Map<number, Host>();
  letters: Letter[] = [];
  /** How many of a hundred steps lose a disk, and end a process. */
  readonly #faults: number;
  #disks = 0;
  #processes = 0;

  constructor(seed: number, nodes: number) {
    this.random = new Random(seed);
    this.#faults = this.random.below(5);
    this.founders = Array.from({ length: nodes }, (_, at) => at + 1);
    for (const id of this.founders) this.start(id, undefined);
  }

  start(id: number, record: BootstrapRecord | undefined, wiped = false): void {
    this.#disks++;
    const disk = (0x9e3779b97f4a7c15n * BigInt(this.#disks)).toString(16).slice(-12);
    const bootstrap = new Bootstrap({
      nodeId: id,
      founders: this.founders,
      members: [],
      disk: disk.padStart(32, "0"),
      record,
    });
    this.hosts.set(id, {
      process: ++this.#processes,
      bootstrap,
      record,
      saving: undefined,
      refused: undefined,
      wiped,
    });
  }

  /** Something happens. @param calm nothing is lost any more. */
  step(calm: boolean): void {
    const id = 1 + this.random.below(this.founders.length);
    const chance = this.random.below(100);
    if (chance < 40 && this.letters.length > 0) return this.#deliver(calm);
    if (!calm && chance < 40 + this.#faults) return this.start(id, undefined, true);
    if (!calm && chance < 40 + 2 * this.#faults) return this.#restart(id);
    const host = this.hosts.get(id)!;
    if (host.refused !== undefined) return this.#restart(id);
    if (host.saving !== undefined) {
      host.record = host.saving;
      host.saving = undefined;
      host.bootstrap.saved(host.record);
      this.#check();
    }
    if (chance < 70) host.bootstrap.askAgain();
    this.#proceed(id, host);
  }

  /** A process ends in the middle of a save, or not; the save may have reached the disk. */
  #restart(id: number): void {
    const { record, saving, wiped } = this.hosts.get(id)!;
    this.start(id, saving !== undefined && this.random.below(2) === 0 ? saving : record, wiped);
    this.#check();
  }

  #proceed(id: number, host: Host): void {
    if (host.saving !== undefined || host.refused !== undefined) return;
    const step = host.bootstrap.next();
    if (step.type === "save") host.saving = step.record;
    if (step.type === "refuse") host.refused = step.error.code;
    const { report } = host.bootstrap;
    for (const { nodeId, request } of host.bootstrap.ask()) {
      const letter = { from: id, to: nodeId, process: host.process, request, report };
      this.letters.push({ ...letter, isAnswer: false });
    }
  }

  #deliver(calm: boolean): void {
    const at = this.random.below(this.letters.length);
    const [letter] = this.letters.splice(at, 1);
    const { from, to, process, request, report, isAnswer } = letter;
    const host = this.hosts.get(to)!;
    const asker = isAnswer ? host : this.hosts.get(from)!;
    const isLost = !calm && this.random.below(10) === 0;
    if (isAnswer && host.process !== process) return;
    if (!isAnswer && !isLost) host.bootstrap.asked(from, report);
    if (isLost || host.saving !== undefined && !isAnswer || host.refused !== undefined) {
      // The asker gives up after a while, as long as it is the same process.
      if (asker.process === process) {
        asker.bootstrap.answered(isAnswer ? from : to, request, undefined);
      }
      return;
    }
    if (isAnswer) return host.bootstrap.answered(from, request, report);
    const answer = { from: to, to: from, process, request, report: host.bootstrap.report };
    this.letters.push({ ...answer, isAnswer: true });
  }

  /** Nobody founds two clusters. */
  #check(): void {
    const founded = [...this.hosts.values()].filter(({ record }) =>
      record?.isBootstrapped === true
    );
    const identities = new Set(founded.map(({ record }) => identityOf(record!.disks)));
    assert.ok(identities.size <= 1, `two clusters: ${[...identities].join(" and ")}`);
  }
}

test("whatever is lost and whenever, founders found one cluster, and none waits for ever", () => {
  const outcomes = { founded: 0, refused: 0 };
  const seeds = Number(process.env.BOOTSTRAP_SEEDS ?? 2_000);
  for (let seed = 0; seed < seeds; seed++) {
    const world = new BootstrapWorld(seed, 2 + seed % 3);
    for (let step = 0; step < 150; step++) world.step(false);
    const isSettled = (): boolean => {
      const hosts = [...world.hosts.values()];
      return hosts.some(({ bootstrap }) => bootstrap.isBootstrapped) &&
        hosts.every(({ bootstrap, wiped }) => bootstrap.isBootstrapped || wiped);
    };
    for (let step = 0; step < 20_000 && !isSettled(); step++) world.step(true);
    const hosts = [...world.hosts.values()];
    assert.ok(
      hosts.some(({ bootstrap }) => bootstrap.isBootstrapped),
      `seed ${seed}: nobody founds`,
    );
    for (const { bootstrap, wiped } of hosts) {
      assert.ok(
        bootstrap.isBootstrapped || wiped,
        `seed ${seed}: ${JSON.stringify(bootstrap.next())}`,
      );
      outcomes[bootstrap.isBootstrapped ? "founded" : "refused"]++;
    }
  }
  assert.ok(outcomes.founded > 500 && outcomes.refused > 100, JSON.stringify(outcomes));
});

const DISKS = ["1", "2", "3"].map((digit) => digit.repeat(32));

/** What node 1 does that has these answers of nodes 2 and 3, from disks 2 and 3. */
function stepOf(
  answers: Partial<Record<2 | 3, Partial<FoundingReport>>>,
  options: Partial<BootstrapOptions> = {},
): BootstrapStep {
  const founders = [1, 2, 3];
  const known = { nodeId: 1, founders, members: [], disk: DISKS[0], record: undefined };
  const bootstrap = new Bootstrap({ ...known, ...options });
  for (const { nodeId, request } of bootstrap.ask()) {
    const answer = answers[nodeId as 2 | 3];
    const report = {
      disk: DISKS[nodeId - 1],
      origin: "",
      founders,
      disks: [],
      isBootstrapped: false,
    };
    bootstrap.answered(nodeId, request, answer && { ...report, ...answer });
  }
  return bootstrap.next();
}

/** Why node 1 waits, or must not run. */
function reasonOf(...parts: Parameters<typeof stepOf>): string {
  const step = stepOf(...parts);
  if (step.type === "refuse") return `${step.error.code}: ${step.error.message}`;
  return step.type === "wait" ? step.reason : step.type;
}

const ALL = DISKS.map((disk, at) => [at + 1, disk] as const);

test("a founder says whom it waits for, and records nothing before all others have answered", () => {
  assert.equal(reasonOf({}), "it waits for all founders to run: nodes 2, 3");
  assert.equal(reasonOf({ 2: {} }), "it waits for all founders to run: node 3");
  const record = { disk: DISKS[0], origin: "", disks: ALL, isBootstrapped: false };
  assert.deepEqual(stepOf({ 2: {}, 3: {} }), { type: "save", record });
  assert.equal(
    reasonOf({ 2: { disks: ALL }, 3: {} }, { record }),
    "it waits for all founders to record the bootstrap: node 3",
  );
  const founded = { type: "save", record: { ...record, isBootstrapped: true } };
  assert.deepEqual(stepOf({ 2: { disks: ALL }, 3: { disks: ALL } }, { record }), founded);
  assert.deepEqual(stepOf({ 2: { disks: ALL, isBootstrapped: true } }, { record }), founded);
});

test("a node alone founds its cluster at once", () => {
  const { type } = stepOf({}, { founders: [1] });
  assert.equal(type, "save");
});

test("an empty disk of a founder is refused as soon as one answers that takes part", () => {
  const disks = [[1, "9".repeat(32)], ...ALL.slice(1)] as const;
  const text = reasonOf({ 3: { disks, isBootstrapped: true } });
  assert.match(text, /^DISK_LOST: node 1 has founded the cluster, as node 3 says, on another disk/);
});

test("founders that were started with different lists name both, and whoever is none is told to join", () => {
  assert.equal(
    reasonOf({ 2: { founders: [1, 2] } }),
    "its founders disagree: node 1 is started to found one of nodes 1, 2, 3, and node 2 is started to " +
      "found one of nodes 1, 2",
  );
  assert.match(reasonOf({ 2: { founders: [] } }), /node 2 is started to join a cluster$/);
  assert.match(
    reasonOf({ 2: { disks: [ALL[1]], isBootstrapped: true } }),
    /^NOT_AN_INITIAL_MEMBER: the cluster runs already: it was founded by node 2, .* nodes 1, 2, 3\. Add it/,
  );
  const record = { disk: DISKS[0], origin: "", disks: ALL.slice(0, 2), isBootstrapped: false };
  assert.match(
    reasonOf({}, { record }),
    /^INITIAL_MEMBERS_DIFFER: .* of nodes 1, 2, .* of nodes 1, 2, 3/,
  );
});

test("restored data found a cluster with the same data alone", () => {
  const record = { disk: DISKS[0], origin: "a backup", disks: [], isBootstrapped: false };
  assert.match(
    reasonOf({ 2: { origin: "a backup" }, 3: {} }, { record }),
    /node 1 begins with restored data \(a backup\), and node 3 is empty$/,
  );
  const same = { origin: "a backup" };
  assert.equal(stepOf({ 2: same, 3: same }, { record }).type, "save");
});

test("a node that joins takes over how its cluster was founded, from the first member that it reaches", () => {
  const joins = { founders: [], members: [2, 3] };
  assert.equal(reasonOf({ 2: {} }, joins), "it waits for a member of its cluster: nodes 2, 3");
  const record = { disk: DISKS[0], origin: "", disks: ALL.slice(1), isBootstrapped: true };
  const step = stepOf({ 3: { disks: ALL.slice(1), isBootstrapped: true } }, joins);
  assert.deepEqual(step, { type: "save", record });
});
