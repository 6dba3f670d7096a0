/** One wrong wall clock does not move `timeMs`, and is reported. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterClock } from "../../../src/node/common/cluster_clock.ts";
import type { LogCommand } from "../../../src/node/mod.ts";
import {
  ManualClock,
  ManualCluster,
  RecordingLogger,
  settle,
} from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { describeById } from "../../../src/node/common/member_names.ts";

const DAY_MS = 86_400_000;
const EPOCH_MS = 1_000 * DAY_MS;

/** A cluster whose commands return their `timeMs`, and whose wall clocks the test sets. */
class Clocks {
  /** Error of each node's wall clock, by node ID. */
  readonly errorsMs = [0, 0, 0, 0];
  readonly cluster: ManualCluster;

  constructor(cluster: ManualCluster) {
    this.cluster = cluster;
  }

  async start(...ids: number[]): Promise<void> {
    const { clock } = this.cluster;
    for (const id of ids) {
      await this.cluster.start(id, {
        clock: {
          now: () => clock.now(),
          every: (ms, run) => clock.every(ms, run),
          after: (ms, run) => clock.after(ms, run),
          wallMs: () => EPOCH_MS + clock.now() + this.errorsMs[id],
        },
      });
    }
  }

  async lead(id: number): Promise<void> {
    const { cluster } = this;
    const leader = await cluster.leader();
    await cluster.complete(cluster.node(leader).read());
    if (leader !== id) await cluster.complete(cluster.node(leader).transferLeader(id));
  }

  /** Proposes a command, and checks its `timeMs` against the true time plus `errorMs`. */
  async expect(id: number, errorMs = 0): Promise<void> {
    const { cluster } = this;
    const { result } = await cluster.complete(cluster.node(id).propose(Uint8Array.of(1)));
    assert.ok(typeof result === "number");
    const foundMs = result - EPOCH_MS - cluster.clock.now();
    assert.ok(Math.abs(foundMs - errorMs) <= 1_000, `timeMs is off by ${foundMs} ms`);
  }
}

function withClocks(
  nodes: number,
  body: (clocks: Clocks, cluster: ManualCluster) => Promise<void>,
) {
  const apply = (_: unknown, { timeMs }: LogCommand) => timeMs;
  const memory = () => ({ machine: { apply, snapshot: () => new Uint8Array(), restore() {} } });
  return async () =>
    withResource(
      await ManualCluster.open({ nodes, memory, started: [] }),
      (cluster) => body(new Clocks(cluster), cluster),
    );
}

for (const [direction, errorMs] of [["ahead of", DAY_MS], ["behind", -DAY_MS]] as const) {
  for (const nodes of [1, 3]) {
    test(
      `the leader of ${nodes} ignores a jump to a day ${direction} the true time`,
      withClocks(nodes, async (clocks, cluster) => {
        await clocks.start(...[1, 2, 3].slice(0, nodes));
        await clocks.lead(1);
        clocks.errorsMs[1] = errorMs;
        await clocks.expect(1);
        await clocks.expect(nodes);
        clocks.errorsMs[1] = 0;
        await clocks.expect(1);
        const line = `warn node 1: the clock has jumped to 86400 s ${direction} the expected time`;
        assert.deepEqual(cluster.logger.lines.filter((it) => it.includes("clock")), [line]);
      }),
    );
  }

  test(
    `a clock that is always ${direction} the others is outvoted, and reported until corrected`,
    withClocks(3, async (clocks, cluster) => {
      clocks.errorsMs[1] = errorMs;
      await clocks.start(1, 2, 3);
      for (const leader of [1, 2]) {
        await clocks.lead(leader);
        await clocks.expect(leader);
        await cluster.ticks(30);
        const problem = `the clock of node 1 is 86400 s ${direction} the cluster's time: ` +
          "synchronize the clocks";
        assert.equal(cluster.node(leader).status().problem, problem);
        assert.ok(cluster.logger.lines.includes(`warn node ${leader}: ${problem}`));
      }
      clocks.errorsMs[1] = 0;
      await cluster.ticks(20);
      for (const node of cluster.nodes.values()) assert.equal(node.status().problem, undefined);
    }),
  );
}

test(
  "after a day of downtime, two of three members resume at the earlier of their clocks",
  withClocks(3, async (clocks, cluster) => {
    await clocks.start(1, 2, 3);
    await clocks.expect(1);
    for (const id of [1, 2, 3]) await cluster.crash(id);
    cluster.clock.advance(DAY_MS);
    clocks.errorsMs[1] = DAY_MS;
    await clocks.start(1, 2);
    await clocks.lead(1);
    await clocks.expect(1);
  }),
);

for (const wrong of [1, 2]) {
  test(
    `of two clocks, that of node ${wrong} is ignored and reported if it is behind the last timeMs`,
    withClocks(3, async (clocks, cluster) => {
      await clocks.start(1, 2, 3);
      await clocks.expect(1);
      for (const id of [1, 2, 3]) await cluster.crash(id);
      clocks.errorsMs[wrong] = -DAY_MS;
      await clocks.start(1, 2);
      await clocks.lead(1);
      await clocks.expect(1);
      await cluster.ticks(30);
      await clocks.expect(2);
      const { problem } = cluster.node(1).status();
      assert.ok(problem?.startsWith(`the clock of node ${wrong} is 86400 s behind`), problem);
    }),
  );
}

test(
  "of two clocks, one that is slightly behind the last timeMs does not confirm one far ahead",
  withClocks(2, async (clocks, cluster) => {
    await clocks.start(1, 2);
    await clocks.lead(1);
    await clocks.expect(1);
    // A delayed message has the same effect.
    clocks.errorsMs[2] = -10_000;
    await cluster.ticks(2);
    clocks.errorsMs[1] = DAY_MS;
    await clocks.expect(1);
  }),
);

test(
  "the last reading of a silent member does not confirm a clock that goes wrong later",
  withClocks(3, async (clocks, cluster) => {
    clocks.errorsMs[3] = DAY_MS;
    await clocks.start(1, 2, 3);
    await clocks.lead(1);
    await cluster.crash(3);
    await cluster.ticks(25);
    clocks.errorsMs[1] = DAY_MS;
    await clocks.expect(1);
  }),
);

test(
  "a leader distrusts its clock after it has removed the only voter that it has heard",
  withClocks(3, async (clocks, cluster) => {
    await clocks.start(1, 2, 3);
    await clocks.expect(1);
    for (const id of [1, 2, 3]) await cluster.crash(id);
    clocks.errorsMs[1] = DAY_MS;
    await clocks.start(1, 2);
    await clocks.lead(1);
    await cluster.complete(cluster.node(1).remove(2, { force: true }));
    await cluster.crash(2);
    assert.equal(cluster.node(1).status().role, "leader");
    const proposal = clocks.expect(1);
    await settle();
    await clocks.start(3);
    await proposal;
  }),
);

test("the cluster's time outlasts the sample of a removed voter", () => {
  const local = Object.assign(new ManualClock(), { wallMs: () => EPOCH_MS + DAY_MS });
  const clock = new ClusterClock(1, local, new RecordingLogger(), describeById);
  clock.observe(2, EPOCH_MS);
  clock.check(() => false, () => true);
  assert.equal(clock.timeMs(() => [1, 3], 0), EPOCH_MS);
});

test(
  "a sole voter follows a step that lasts a minute, and reports a timeMs in the future",
  withClocks(1, async (clocks, cluster) => {
    await clocks.start(1);
    for (const errorMs of [DAY_MS, 0]) {
      clocks.errorsMs[1] = errorMs;
      await cluster.ticks(10);
      cluster.clock.advance(60_000);
      await clocks.expect(1, errorMs || DAY_MS - 61_000);
    }
    assert.match(cluster.node(1).status().problem!, /^timeMs is \d+ s ahead of the cluster's time/);
    assert.match(cluster.logger.lines.at(-1)!, /^warn .* timeMs is \d+ s ahead/);
  }),
);
