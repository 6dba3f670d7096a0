/** Snapshots that fail or are corrupt must cost neither data nor availability. */

import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fullTest } from "../../harness/tiers.ts";
import { json, type Node, type StateMachine } from "../../../src/node/mod.ts";
import { type ClusterOptions, ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

const COMPACTION = { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 5 };

class Counter implements StateMachine<number, number> {
  value = 0;
  snapshots = 0;
  isFailing = false;
  apply(added: number): number {
    return this.value += added;
  }
  snapshot(): Uint8Array {
    this.snapshots++;
    if (this.isFailing) throw new Error("cannot serialize");
    return json().encode(this.value);
  }
  restore(state: Uint8Array): void {
    this.value = json<number>().decode(state);
  }
}

/** A cluster with snapshot files, led by node 1. */
class Scenario {
  readonly counters = new Map<number, Counter>();
  cluster!: ManualCluster;
  directory!: string;

  static async run(body: (scenario: Scenario) => Promise<void>, options: ClusterOptions = {}) {
    const scenario = new Scenario();
    const directory = scenario.directory = await mkdtemp(join(tmpdir(), "flaredb-faults-"));
    try {
      const memory = options.machine ? undefined : (nodeId: number) => scenario.memory(nodeId);
      const cluster = scenario.cluster = await ManualCluster.open({
        directory,
        node: { compaction: COMPACTION },
        ...memory && { memory },
        ...options,
      });
      await withResource(cluster, async () => {
        await cluster.leader();
        await cluster.complete(cluster.node(1).transferLeader(1));
        await body(scenario);
      });
    } finally {
      await rm(directory, { recursive: true });
    }
  }

  memory(nodeId: number) {
    const machine = new Counter();
    this.counters.set(nodeId, machine);
    return { machine, commands: json<number>() };
  }

  join(nodeId: number): Promise<Node> {
    const { members } = this.cluster;
    const regions = [{ ...this.memory(nodeId), peerId: nodeId, join: true, members }];
    return this.cluster.start(nodeId, { regions });
  }

  /** Adds 1 `count` times, and returns the total. */
  async add(nodeId: number, count: number): Promise<number> {
    const node = this.cluster.node(nodeId) as unknown as Node<number, number>;
    const proposals = Array.from({ length: count }, () => node.propose(1, { timeoutMs: 50_000 }));
    return (await this.cluster.complete(Promise.all(proposals))).at(-1)!.result;
  }

  /** Adds 40, and waits until the given nodes have compacted their logs. */
  async compact(...nodeIds: number[]): Promise<void> {
    const { lastIndex } = this.cluster.node(1).status();
    await this.add(1, 40);
    await this.cluster.until(
      "the logs are compacted",
      () => nodeIds.every((id) => this.cluster.node(id).status().firstIndex > lastIndex + 10),
    );
  }

  corrupt(nodeId: number, position = 1): void {
    const directory = join(this.directory, `${nodeId}`, "snapshots");
    for (const name of readdirSync(directory)) {
      const bytes = readFileSync(join(directory, name));
      bytes[(bytes.length + position) % bytes.length]++;
      writeFileSync(join(directory, name), bytes);
    }
  }

  async restartCorrupt(...nodeIds: number[]): Promise<void> {
    for (const nodeId of nodeIds) await this.cluster.crash(nodeId);
    for (const nodeId of nodeIds) {
      this.corrupt(nodeId);
      assert.match((await this.cluster.start(nodeId)).status().problem!, /the state is lost/);
    }
  }

  untilHealthy(value: number): Promise<void> {
    return this.cluster.until(
      `all members have the value ${value} and no problem`,
      () =>
        [...this.cluster.nodes].every(([nodeId, node]) =>
          this.counters.get(nodeId)!.value === value && node.status().problem === undefined
        ),
    );
  }
}

fullTest(
  "a failing snapshot backs off and is reported until it succeeds",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      const counter = scenario.counters.get(1)!;
      await scenario.add(1, 3);
      Object.assign(counter, { isFailing: true, snapshots: 0 });
      await cluster.complete(cluster.node(1).addLearner({ peerId: 4, address: "memory:1" }));
      await scenario.join(4);
      await cluster.ticks(100);
      assert.ok(counter.snapshots >= 2 && counter.snapshots <= 7, `${counter.snapshots} attempts`);
      assert.match(cluster.node(1).status().problem!, /cannot take a snapshot: cannot serialize/);
      counter.isFailing = false;
      await scenario.untilHealthy(3);
    }),
);

fullTest("a failing snapshot of a durable state machine is reported", () => {
  class Failing extends ListMachine {
    override snapshot(): AsyncIterable<Uint8Array> {
      if (this.lastApplied() === 0) return super.snapshot();
      return { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error("EIO")) }) };
    }
  }
  return Scenario.run(async ({ cluster }) => {
    await leaveBehind(cluster, 3);
    await cluster.start(3);
    await cluster.until(
      "the leader reports the failure",
      () => /cannot take a snapshot: EIO/.test(cluster.node(1).status().problem ?? ""),
    );
  }, { machine: (state) => new Failing(state) });
});

fullTest(
  "a member without state completes the quorum while the leader's snapshot fails",
  () =>
    Scenario.run(async (scenario) => {
      await scenario.compact(1, 2, 3);
      await scenario.add(1, 1);
      scenario.counters.get(1)!.isFailing = true;
      await scenario.restartCorrupt(2);
      await scenario.cluster.crash(3);
      for (let total = 42; total < 45; total++) {
        await scenario.cluster.ticks(15);
        assert.equal(await scenario.add(1, 1), total);
      }
      scenario.counters.get(1)!.isFailing = false;
      await scenario.untilHealthy(44);
    }),
);

fullTest(
  "a snapshot found corrupt while it is sent is replaced from the running state",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await cluster.crash(3);
      await scenario.compact(1, 2);
      scenario.corrupt(1);
      await cluster.start(3);
      await scenario.untilHealthy(40);
      await cluster.crash(1);
      assert.equal((await cluster.start(1)).status().problem, undefined);
    }),
);

fullTest(
  "the member with the longest log but no state hands its entries to an intact one",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await scenario.compact(1, 2, 3);
      // The campaign must not wait for this configuration change to reach the state machine.
      await cluster.complete(cluster.node(1).addLearner({ peerId: 4, address: "memory:1" }));
      await cluster.crash(3);
      await scenario.add(1, 3);
      await cluster.ticks(10);
      await cluster.crash(1);
      await scenario.restartCorrupt(2);
      await cluster.start(3);
      assert.equal(await scenario.add(3, 1), 44);
      await scenario.untilHealthy(44);
    }),
);

fullTest(
  "entries reach the only intact state through the logs of two members without state",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await scenario.compact(1, 2, 3);
      await cluster.crash(3);
      // Only node 2 keeps the entries that node 3 needs next.
      scenario.counters.get(2)!.isFailing = true;
      await scenario.compact(1);
      await cluster.crash(2);
      cluster.node(1).propose(1 as never).catch(() => {});
      await cluster.ticks(1);
      await scenario.restartCorrupt(1);
      // Node 1 campaigns first, and must resign.
      await cluster.ticks(60);
      scenario.corrupt(2);
      await cluster.start(2);
      await cluster.start(3);
      assert.equal(await cluster.leader(), 1);
      assert.equal(await scenario.add(3, 1), 82);
      await scenario.untilHealthy(82);
    }),
);

fullTest(
  "voters without state recover from a learner once it is promoted",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await cluster.complete(cluster.node(1).addLearner({ peerId: 2, address: "memory:1" }));
      await scenario.join(2);
      await scenario.compact(1);
      await scenario.untilHealthy(40);
      await scenario.restartCorrupt(1);
      assert.equal(await scenario.add(2, 1), 41);
      await cluster.complete(cluster.node(2).promote(2));
      await scenario.untilHealthy(41);
    }, { nodes: 1 }),
);

/** Stops a follower of a durable cluster, and compacts the entries that it needs next. */
async function leaveBehind(cluster: ManualCluster, nodeId: number): Promise<void> {
  await cluster.crash(nodeId);
  const proposals = Array.from({ length: 40 }, () => cluster.node(1).propose(command("a")));
  await cluster.complete(Promise.all(proposals));
  await cluster.until("the log is compacted", () => cluster.node(1).status().firstIndex > 20);
}

for (const [part, position] of [["data", 1], ["footer", -1]] as const) {
  fullTest(`a received snapshot with corrupt ${part} is replaced after a restart`, () => {
    let isCrashing = true;
    class Crashing extends ListMachine {
      override restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
        return isCrashing ? Promise.reject(new Error("crash")) : super.restore(chunks, index);
      }
    }
    return Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await leaveBehind(cluster, 3);
      const error = await cluster.complete((await cluster.start(3)).stopped);
      assert.equal(error?.code, "STATE_MACHINE");
      isCrashing = false;
      scenario.corrupt(3, position);
      await cluster.start(3);
      await cluster.until("node 3 has caught up", () => cluster.machine(3).texts.length === 40);
    }, { machine: (state) => new Crashing(state) });
  });
}

fullTest("a snapshot found corrupt while it is restored is sent again", () => {
  let beforeRestore: (() => void) | undefined;
  class Observed extends ListMachine {
    override restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
      beforeRestore?.();
      beforeRestore = undefined;
      return super.restore(chunks, index);
    }
  }
  return Scenario.run(async (scenario) => {
    const { cluster } = scenario;
    await leaveBehind(cluster, 3);
    beforeRestore = () => scenario.corrupt(3);
    const node = await cluster.start(3);
    await cluster.until("node 3 has caught up", () => cluster.machine(3).texts.length === 40);
    assert.match(cluster.logger.lines.join("\n"), /cannot restore from .*checksum/);
    assert.equal((await cluster.complete(node.propose(command("b")))).result, 41);
    assert.equal(node.status().problem, undefined);
  }, { machine: (state) => new Observed(state) });
});

fullTest(
  "a member without state replays its log on top of the leader's stored snapshot",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await scenario.compact(1, 2, 3);
      await scenario.add(1, 2);
      await cluster.complete(cluster.node(1).addLearner({ peerId: 4, address: "memory:1" }));
      await scenario.add(1, 2);
      await cluster.ticks(5);
      const { snapshots } = scenario.counters.get(1)!;
      await scenario.restartCorrupt(2);
      await scenario.untilHealthy(44);
      assert.equal(scenario.counters.get(1)!.snapshots, snapshots);
      assert.equal(await scenario.add(2, 1), 45);
      await cluster.crash(2);
      const { problem, learners } = (await cluster.start(2)).status();
      assert.deepEqual({ problem, learners }, { problem: undefined, learners: [4] });
      await scenario.untilHealthy(45);
    }),
);

fullTest(
  "a member without state confirms reads while the leader has no snapshot to send",
  () =>
    Scenario.run(async (scenario) => {
      const { cluster } = scenario;
      await scenario.compact(1, 2, 3);
      scenario.counters.get(1)!.isFailing = true;
      scenario.corrupt(1);
      await scenario.restartCorrupt(2);
      await cluster.crash(3);
      await cluster.ticks(30);
      await cluster.complete(cluster.node(1).read());
    }),
);

fullTest("a durable state machine whose snapshot always costs an election is transferred", () => {
  let block = (_nodeId: number): void => {};
  class Blocking extends ListMachine {
    nodeId = 0;
    override snapshot(): AsyncIterable<Uint8Array> {
      const chunks = super.snapshot();
      const { nodeId } = this;
      return (async function* () {
        block(nodeId);
        yield* chunks;
      })();
    }
  }
  return Scenario.run(async ({ cluster, directory }) => {
    await leaveBehind(cluster, 3);
    const { clock } = cluster;
    const now = clock.now.bind(clock);
    const blocked: number[] = [];
    let blockedMs = 0;
    clock.now = () => now() + blockedMs;
    block = (nodeId) => {
      blockedMs += 3_000;
      blocked.push(nodeId);
    };
    // Stands for the election, which begins before the transfer can end.
    const depose = (nodeId: number) => cluster.node(nodeId).transferLeader(3 - nodeId);
    await cluster.start(3);
    await cluster.until("the first leader blocks", () => blocked.length === 1);
    await cluster.crash(3);
    await cluster.complete(depose(1));
    const files = () => readdirSync(join(directory, "1", "snapshots"));
    await cluster.until("the snapshot is stored", () => files().length === 1);
    await cluster.complete(depose(2));
    await cluster.start(3);
    await cluster.until("node 3 has caught up", () => cluster.machine(3).texts.length === 40);
    assert.deepEqual(blocked, [1]);
    await cluster.until("the snapshot is deleted", () => files().length === 0);
  }, { machine: (state, nodeId) => Object.assign(new Blocking(state), { nodeId }) });
});
