/** Unit tests and randomized simulation of the bootstrap protocol. */

import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import {
  Bootstrap,
  type BootstrapOptions,
  type BootstrapRecord,
  type BootstrapReport,
  type BootstrapStep,
  identityOf,
} from "../../../src/node/bootstrap/protocol.ts";
import { Random } from "../../../src/node/common/random.ts";

/** An in-flight request or response. */
interface Packet {
  readonly from: number;
  readonly to: number;
  readonly process: number;
  readonly request: number;
  readonly report: BootstrapReport;
  readonly isResponse: boolean;
}

/** A simulated node. Its saved record survives restarts but not disk wipes. */
interface Host {
  process: number;
  bootstrap: Bootstrap;
  record: BootstrapRecord | undefined;
  saving: BootstrapRecord | undefined;
  rejected: string | undefined;
  wiped: boolean;
}

/** Simulates bootstrap with message loss, delay and reordering, crashes and disk loss. */
class BootstrapWorld {
  readonly random: Random;
  readonly initialNodes: number[];
  readonly hosts = new Map<number, Host>();
  packets: Packet[] = [];
  /** Percentage of steps that wipe a disk. The same percentage crash a process. */
  readonly #faults: number;
  #disks = 0;
  #processes = 0;

  constructor(seed: number, nodes: number) {
    this.random = new Random(seed);
    this.#faults = this.random.below(5);
    this.initialNodes = Array.from({ length: nodes }, (_, at) => at + 1);
    for (const id of this.initialNodes) this.start(id, undefined);
  }

  start(id: number, record: BootstrapRecord | undefined, wiped = false): void {
    this.#disks++;
    const disk = (0x9e3779b97f4a7c15n * BigInt(this.#disks)).toString(16).slice(-12);
    const bootstrap = new Bootstrap({
      nodeId: id,
      initialNodes: this.initialNodes,
      members: [],
      disk: disk.padStart(32, "0"),
      record,
    });
    this.hosts.set(id, {
      process: ++this.#processes,
      bootstrap,
      record,
      saving: undefined,
      rejected: undefined,
      wiped,
    });
  }

  /** Runs one random step. `calm` disables faults. */
  step(calm: boolean): void {
    const id = 1 + this.random.below(this.initialNodes.length);
    const roll = this.random.below(100);
    if (roll < 40 && this.packets.length > 0) return this.#deliver(calm);
    if (!calm && roll < 40 + this.#faults) return this.start(id, undefined, true);
    if (!calm && roll < 40 + 2 * this.#faults) return this.#restart(id);
    const host = this.hosts.get(id)!;
    if (host.rejected !== undefined) return this.#restart(id);
    if (host.saving !== undefined) {
      host.record = host.saving;
      host.saving = undefined;
      host.bootstrap.saved(host.record);
      this.#check();
    }
    if (roll < 70) host.bootstrap.startRound();
    this.#proceed(id, host);
  }

  /** Restarts a node. An in-progress save may or may not have reached the disk. */
  #restart(id: number): void {
    const { record, saving, wiped } = this.hosts.get(id)!;
    this.start(id, saving !== undefined && this.random.below(2) === 0 ? saving : record, wiped);
    this.#check();
  }

  #proceed(id: number, host: Host): void {
    if (host.saving !== undefined || host.rejected !== undefined) return;
    const step = host.bootstrap.next();
    if (step.type === "save") host.saving = step.record;
    if (step.type === "reject") host.rejected = step.error.code;
    const { report } = host.bootstrap;
    for (const { nodeId, request } of host.bootstrap.takeRequests()) {
      const packet = { from: id, to: nodeId, process: host.process, request, report };
      this.packets.push({ ...packet, isResponse: false });
    }
  }

  #deliver(calm: boolean): void {
    const at = this.random.below(this.packets.length);
    const [packet] = this.packets.splice(at, 1);
    const { from, to, process, request, report, isResponse } = packet;
    const host = this.hosts.get(to)!;
    const requester = isResponse ? host : this.hosts.get(from)!;
    const isLost = !calm && this.random.below(10) === 0;
    if (isResponse && host.process !== process) return;
    if (!isResponse && !isLost) host.bootstrap.handleRequest(from, report);
    if (isLost || host.saving !== undefined && !isResponse || host.rejected !== undefined) {
      // The request times out, unless the requester has restarted since.
      if (requester.process === process) {
        requester.bootstrap.handleResponse(isResponse ? from : to, request, undefined);
      }
      return;
    }
    if (isResponse) return host.bootstrap.handleResponse(from, request, report);
    const response = { from: to, to: from, process, request, report: host.bootstrap.report };
    this.packets.push({ ...response, isResponse: true });
  }

  /** Asserts that all bootstrapped nodes have the same cluster identity. */
  #check(): void {
    const bootstrapped = [...this.hosts.values()].filter(({ record }) =>
      record?.isBootstrapped === true
    );
    const identities = new Set(bootstrapped.map(({ record }) => identityOf(record!.disks)));
    assert.ok(identities.size <= 1, `two clusters: ${[...identities].join(" and ")}`);
  }
}

test("bootstrap yields exactly one cluster and terminates under random faults", () => {
  const outcomes = { bootstrapped: 0, rejected: 0 };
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
      `seed ${seed}: no node completed bootstrap`,
    );
    for (const { bootstrap, wiped } of hosts) {
      assert.ok(
        bootstrap.isBootstrapped || wiped,
        `seed ${seed}: ${JSON.stringify(bootstrap.next())}`,
      );
      outcomes[bootstrap.isBootstrapped ? "bootstrapped" : "rejected"]++;
    }
  }
  assert.ok(outcomes.bootstrapped > 500 && outcomes.rejected > 100, JSON.stringify(outcomes));
});

const DISKS = ["1", "2", "3"].map((digit) => digit.repeat(32));

/** Returns the next step of node 1, given responses from nodes 2 and 3. */
function stepOf(
  responses: Partial<Record<2 | 3, Partial<BootstrapReport>>>,
  options: Partial<BootstrapOptions> = {},
): BootstrapStep {
  const initialNodes = [1, 2, 3];
  const known = { nodeId: 1, initialNodes, members: [], disk: DISKS[0], record: undefined };
  const bootstrap = new Bootstrap({ ...known, ...options });
  for (const { nodeId, request } of bootstrap.takeRequests()) {
    const response = responses[nodeId as 2 | 3];
    const report = {
      disk: DISKS[nodeId - 1],
      origin: "",
      initialNodes,
      disks: [],
      isBootstrapped: false,
    };
    bootstrap.handleResponse(nodeId, request, response && { ...report, ...response });
  }
  return bootstrap.next();
}

/** Returns the wait reason or error of node 1's next step. */
function reasonOf(...args: Parameters<typeof stepOf>): string {
  const step = stepOf(...args);
  if (step.type === "reject") return `${step.error.code}: ${step.error.message}`;
  return step.type === "wait" ? step.reason : step.type;
}

const ALL = DISKS.map((disk, at) => [at + 1, disk] as const);

test("an initial member saves nothing until all others have responded", () => {
  assert.equal(reasonOf({}), "waiting for all initial members to respond: nodes 2, 3");
  assert.equal(reasonOf({ 2: {} }), "waiting for all initial members to respond: node 3");
  const record = { disk: DISKS[0], origin: "", disks: ALL, isBootstrapped: false };
  assert.deepEqual(stepOf({ 2: {}, 3: {} }), { type: "save", record });
  assert.equal(
    reasonOf({ 2: { disks: ALL }, 3: {} }, { record }),
    "waiting for all initial members to save the bootstrap record: node 3",
  );
  const bootstrapped = { type: "save", record: { ...record, isBootstrapped: true } };
  assert.deepEqual(stepOf({ 2: { disks: ALL }, 3: { disks: ALL } }, { record }), bootstrapped);
  assert.deepEqual(stepOf({ 2: { disks: ALL, isBootstrapped: true } }, { record }), bootstrapped);
});

test("a single node bootstraps immediately", () => {
  const { type } = stepOf({}, { initialNodes: [1] });
  assert.equal(type, "save");
});

test("an initial member with an empty disk is rejected once a bootstrapped node responds", () => {
  const disks = [[1, "9".repeat(32)], ...ALL.slice(1)] as const;
  const text = reasonOf({ 3: { disks, isBootstrapped: true } });
  assert.match(
    text,
    /^DISK_LOST: the data directory is empty, but node 3 reports that node 1 was/,
  );
});

test("mismatched initial member lists are reported, and a non-member is advised to join", () => {
  assert.equal(
    reasonOf({ 2: { initialNodes: [1, 2] } }),
    "the initial members disagree: node 1 is configured to bootstrap nodes 1, 2, 3, and node 2 is " +
      "configured to bootstrap nodes 1, 2",
  );
  assert.match(reasonOf({ 2: { initialNodes: [] } }), /node 2 is configured to join a cluster$/);
  assert.match(
    reasonOf({ 2: { disks: [ALL[1]], isBootstrapped: true } }),
    /^NOT_AN_INITIAL_MEMBER: the cluster was already bootstrapped without node 1, .* nodes 1, 2, 3\. Add it/,
  );
  const record = { disk: DISKS[0], origin: "", disks: ALL.slice(0, 2), isBootstrapped: false };
  assert.match(
    reasonOf({}, { record }),
    /^INITIAL_MEMBERS_DIFFER: .* lists nodes 1, 2, .* lists nodes 1, 2, 3/,
  );
});

test("a restored node bootstraps only with nodes restored from the same backup", () => {
  const record = { disk: DISKS[0], origin: "a backup", disks: [], isBootstrapped: false };
  assert.match(
    reasonOf({ 2: { origin: "a backup" }, 3: {} }, { record }),
    /node 1 has restored data \(a backup\), and node 3 is empty$/,
  );
  const same = { origin: "a backup" };
  assert.equal(stepOf({ 2: same, 3: same }, { record }).type, "save");
});

test("a joining node adopts the bootstrap record of the first member it reaches", () => {
  const joins = { initialNodes: [], members: [2, 3] };
  assert.equal(reasonOf({ 2: {} }, joins), "waiting for a member of the cluster: nodes 2, 3");
  const record = { disk: DISKS[0], origin: "", disks: ALL.slice(1), isBootstrapped: true };
  const step = stepOf({ 3: { disks: ALL.slice(1), isBootstrapped: true } }, joins);
  assert.deepEqual(step, { type: "save", record });
});

test("only initial and added members learn the disk IDs, and only until they are removed", () => {
  const record = { disk: DISKS[0], origin: "", disks: ALL, isBootstrapped: true };
  const known = { nodeId: 1, initialNodes: [1, 2, 3], members: [], disk: DISKS[0], record };
  const bootstrap = new Bootstrap(known);
  assert.deepEqual(bootstrap.reportFor(2, false, false).disks, ALL);
  assert.deepEqual(bootstrap.reportFor(4, true, false).disks, ALL);
  for (const hidden of [bootstrap.reportFor(4, false, false), bootstrap.reportFor(2, true, true)]) {
    assert.deepEqual([hidden.disk, hidden.disks, hidden.initialNodes], ["0".repeat(32), [], []]);
  }
});

test("a node that gets no disk IDs waits until it is added, or stops if it was removed", () => {
  const hidden = { isBootstrapped: true, initialNodes: [] };
  const joins = { initialNodes: [], members: [2, 3] };
  assert.match(reasonOf({ 2: hidden }, joins), /node 1 to be added with addLearner or addNode/);
  assert.equal(reasonOf({ 2: hidden, 3: { ...hidden, disks: ALL } }, joins), "save");
  assert.match(reasonOf({ 2: hidden }), /^NOT_AN_INITIAL_MEMBER/);
  assert.match(reasonOf({ 2: { ...hidden, isCallerRemoved: true } }), /^REMOVED/);
});
