/** Leadership returns to the member with the highest priority, and does not flap. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { TRIALS_MAX } from "../../src/node/scheduling/trial_slots.ts";
import { ConfigError } from "../../src/raft/mod.ts";
import { laneOf } from "../../src/transport/mod.ts";
import { messageWireSize } from "../../src/transport/wire/mod.ts";
import { command } from "../harness/list_machine.ts";
import { type ClusterOptions, ManualCluster } from "../harness/manual_cluster.ts";
import { fullTest } from "../harness/tiers.ts";
import { withResource } from "../harness/with_resource.ts";
import { Gate, gated } from "./support/gated_storage.ts";

const PREFERRED = { leaderPriority: 2 };
/** The ticks of a first probation, and those within which a fit member must lead. */
const [PROBATION, RETURN] = [50, 65];

interface Scene {
  readonly cluster: ManualCluster;
  readonly leader: number;
  /** A follower that has just restarted with a priority. */
  readonly preferred: number;
  readonly other: number;
  /** Delays the writes of `preferred`. */
  readonly gate: Gate;
  /** Returns the number of terms that have begun since. */
  readonly elections: () => number;
  readonly reason: () => string | undefined;
  readonly takesOver: (nodeId?: number) => Promise<void>;
}

function scene(options: ClusterOptions, body: (scene: Scene) => Promise<void>) {
  return async () => {
    const gates = [1, 2, 3].map(() => new Gate());
    const cluster = await ManualCluster.open({
      ...options,
      storage: (storage, nodeId) => gated(storage, gates[nodeId - 1]),
    });
    await withResource(cluster, async () => {
      const leader = await cluster.leader();
      const [preferred, other] = cluster.others(leader);
      await cluster.ticks(3);
      await cluster.crash(preferred);
      await cluster.start(preferred, PREFERRED);
      const statuses = () => [...cluster.nodes.values()].map((node) => node.status());
      const { term } = cluster.node(leader).status();
      try {
        await body({
          cluster,
          leader,
          preferred,
          other,
          gate: gates[preferred - 1],
          elections: () => Math.max(...statuses().map((it) => it.term)) - term,
          reason: () => statuses().find((it) => it.role === "leader")?.preferredLeader?.reason,
          takesOver: (nodeId = preferred) =>
            cluster.until(`${nodeId} leads`, () => cluster.node(nodeId).status().role === "leader"),
        });
      } finally {
        await cluster.complete(cluster[Symbol.asyncDispose]());
      }
    });
  };
}

for (const quiesce of [false, true]) {
  const check = (name: string, body: (scene: Scene) => Promise<void>) =>
    test(quiesce ? `with quiescence, ${name}` : name, scene({ node: { quiesce } }, body));

  check("the preferred member leads after its probation", async (it) => {
    const { cluster, leader, preferred } = it;
    await cluster.ticks(PROBATION - 5);
    assert.deepEqual([it.elections(), it.reason()], [0, "probation"]);
    assert.equal(cluster.node(leader).status().isQuiesced, quiesce);
    await cluster.ticks(30);
    const { role, leaderPriority, isQuiesced } = cluster.node(preferred).status();
    assert.deepEqual([role, leaderPriority, isQuiesced, it.elections()], ["leader", 2, quiesce, 1]);
  });

  check("a member that keeps restarting does not get the leadership", async (it) => {
    for (let restart = 0; restart < 3; restart++) {
      await it.cluster.ticks(PROBATION - 10);
      await it.cluster.crash(it.preferred);
      await it.cluster.start(it.preferred, PREFERRED);
    }
    assert.equal(it.elections(), 0);
  });

  for (const direction of ["to", "from"]) {
    check(`a member without a link ${direction} another follower waits for it`, async (it) => {
      const { cluster, preferred, other } = it;
      if (direction === "to") cluster.network.cut(preferred, other);
      else cluster.network.cut(other, preferred);
      await cluster.ticks(2 * PROBATION);
      assert.deepEqual([it.elections(), it.reason()], [0, "partitioned"]);
      cluster.network.heal();
      await it.takesOver();
    });
  }

  check("a slow disk is found in an idle region", async (it) => {
    it.gate.pass = () => new Promise((done) => it.cluster.clock.after(400, done));
    await it.cluster.ticks(3 * PROBATION);
    assert.equal(it.elections(), 0);
    it.gate.pass = () => Promise.resolve();
    await it.takesOver();
  });

  check("an operator's transfer holds for 300 election timeouts", async (it) => {
    const { cluster, leader, other } = it;
    await it.takesOver();
    await cluster.complete(cluster.node(leader).transferLeader(other));
    cluster.clock.advance(290_000);
    await cluster.ticks(RETURN);
    assert.deepEqual([it.elections(), it.reason()], [2, "held"]);
    await it.takesOver();
  });
}

test(
  "under continuous load, leadership moves and no request fails",
  scene({}, async (it) => {
    const { cluster, preferred } = it;
    cluster.delayMs = 100;
    const requests: Promise<unknown>[] = [];
    for (let tick = 0; tick < RETURN + 20; tick++) {
      for (const node of cluster.nodes.values()) {
        requests.push(node.propose(command("a")), node.read());
      }
      await cluster.ticks(1);
    }
    assert.deepEqual([cluster.node(preferred).status().role, it.elections()], ["leader", 1]);
    await cluster.complete(Promise.all(requests));
  }),
);

test(
  "a dead follower does not keep the preferred member from leading",
  scene({}, async (it) => {
    await it.cluster.crash(it.other);
    await it.takesOver();
  }),
);

test(
  "a member that crashes whenever it leads waits longer, and delays no failover",
  scene({}, async (it) => {
    const { cluster, preferred } = it;
    await it.takesOver();
    for (const probations of [1, 2, 4]) {
      await cluster.crash(preferred);
      cluster.reportGone(preferred, [it.leader, it.other]);
      const crashedAt = cluster.clock.now();
      await cluster.leader();
      assert.ok(cluster.clock.now() - crashedAt <= 200, "the failover is slow");
      await cluster.start(preferred, PREFERRED);
      await it.takesOver();
      assert.equal(Math.floor((cluster.clock.now() - crashedAt) / 100 / PROBATION), probations);
    }
  }),
);

test(
  "transfers that fail become rarer, and fail no write",
  scene({}, async (it) => {
    const { cluster, other } = it;
    cluster.network.setDeliveryPolicy(({ item }) => item.message.type === "timeout-now" ? [] : [0]);
    const writes: Promise<unknown>[] = [];
    for (let tick = 0; tick < 7 * PROBATION; tick += 5) {
      writes.push(cluster.node(other).propose(command("a")));
      await cluster.ticks(5);
    }
    await cluster.complete(Promise.all(writes));
    assert.equal(cluster.logger.lines.filter((line) => line.includes("ready to lead")).length, 3);
  }),
);

test(
  "a member that is stopping does not get the leadership",
  scene({}, async (it) => {
    const { cluster, preferred } = it;
    cluster.network.setDeliveryPolicy(({ item }) => item.message.type === "read-index" ? [] : [0]);
    const read = cluster.node(preferred).read({ timeoutMs: 60_000 });
    const stopped = cluster.node(preferred).stop({ drainMs: 60_000 });
    await cluster.ticks(RETURN);
    assert.deepEqual([it.elections(), it.reason()], [0, "unhealthy"]);
    cluster.network.setDeliveryPolicy(() => [0]);
    await cluster.complete(Promise.all([read, stopped]));
  }),
);

test(
  "a member that stores no entries is reported as lagging",
  scene({}, async (it) => {
    const { cluster, leader, preferred } = it;
    cluster.network.setDeliveryPolicy(({ toNodeId, item }) =>
      toNodeId === preferred && item.message.type === "append" ? [] : [0]
    );
    await cluster.complete(cluster.node(leader).propose(command("a")));
    await cluster.ticks(RETURN);
    assert.deepEqual([it.elections(), it.reason()], [0, "lagging"]);
  }),
);

test(
  "leadership skips a middle priority, and stays among equal ones",
  scene({}, async (it) => {
    const { cluster, leader, other } = it;
    await cluster.ticks(5);
    await cluster.crash(other);
    await cluster.start(other, { leaderPriority: 3 });
    await it.takesOver(other);
    await cluster.crash(leader);
    await cluster.start(leader, { leaderPriority: 3 });
    await cluster.ticks(RETURN);
    assert.equal(it.elections(), 1);
  }),
);

test(
  "a leader that stops hands over to the highest priority",
  scene({}, async (it) => {
    const { cluster, leader, other } = it;
    await cluster.crash(other);
    await cluster.start(other, { leaderPriority: 3 });
    await cluster.ticks(5);
    await cluster.complete(cluster.node(leader).stop());
    assert.equal(cluster.node(other).status().role, "leader");
  }),
);

test("leaderPriority must be an integer from 0 to 1,000,000", async () => {
  for (const leaderPriority of [-1, 0.5, 1_000_001]) {
    await assert.rejects(ManualCluster.open({ node: { leaderPriority } }), ConfigError);
  }
});

test(
  "a preferred member whose large packets vanish does not take over",
  scene({}, async ({ cluster, preferred, elections, takesOver }) => {
    cluster.network.setDeliveryPolicy(({ fromNodeId, item }) =>
      fromNodeId === preferred && laneOf(item) === "bulk" && messageWireSize(item.message) > 1_200
        ? []
        : [0]
    );
    await cluster.ticks(RETURN);
    assert.equal(elections(), 0);
    cluster.network.setDeliveryPolicy(() => [0]);
    await takesOver();
  }),
);

for (const quiesce of [false, true]) {
  fullTest(
    `the probes of many regions do not flood a slow link (quiesce: ${quiesce})`,
    async () => {
      const regionIds = Array.from({ length: 9 * TRIALS_MAX }, (_, at) => at + 1);
      await withResource(
        await ManualCluster.open({ regionIds, node: { quiesce } }),
        async (cluster) => {
          const leads = (nodeIds: number[]) => () =>
            regionIds.every((id) =>
              nodeIds.some((it) => cluster.node(it).status(id).role === "leader")
            );
          await cluster.until("leaders", leads([1, 2, 3]));
          await cluster.crash(3);
          await cluster.until("new leaders", leads([1, 2]));
          // Each node's bulk lane sends 2 Mbit/s.
          const idleAt = [0, 0, 0, 0];
          let worstMs = 0;
          cluster.delayOf = (fromNodeId, item) => {
            if (laneOf(item) === "control") return 0;
            const now = cluster.clock.now();
            idleAt[fromNodeId] = Math.max(idleAt[fromNodeId], now) +
              messageWireSize(item.message) / 250;
            worstMs = Math.max(worstMs, idleAt[fromNodeId] - now);
            return Math.ceil(idleAt[fromNodeId] - now);
          };
          await cluster.start(3, PREFERRED);
          await cluster.until("the transfers", () => worstMs > 600 || leads([3])());
          assert.ok(worstMs <= 600, `entries waited for ${worstMs} ms`);
        },
      );
    },
  );
}
