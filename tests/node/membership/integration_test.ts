/** Membership changes with SQLite, gRPC and the system clock. */

import assert from "node:assert/strict";
import {
  digest,
  fill,
  type RunningMember,
  startMember,
} from "../../harness/torture/large_snapshot/member.ts";
import type { MemberStatus } from "../../../src/node/mod.ts";
import { until } from "../../harness/wait.ts";
import { fullTest } from "../../harness/tiers.ts";
import {
  type LoopbackCluster,
  type Placement,
  withLoopbackCluster,
} from "../../harness/loopback_cluster.ts";

const TIMEOUT_MS = 60_000;
const INITIAL = [1, 2, 3];

function ids(members: readonly MemberStatus[]): string {
  return members.map(({ peerId, voter }) => `${peerId}${voter ? "" : "?"}`).join(" ");
}

fullTest(
  "adding, promoting, removing and replacing members survives a restart",
  { timeout: 300_000 },
  async () => {
    const started: Record<number, RunningMember> = {};
    const launch = async ({ id, data, address }: Placement, { peer }: LoopbackCluster) => {
      started[id] = await startMember({
        machine: "kv",
        nodeId: id,
        directory: data,
        members: INITIAL.map((peerId) => ({ peerId, address: peer(peerId) })),
        join: !INITIAL.includes(id),
        listen: address,
      });
      return started[id].node;
    };
    await withLoopbackCluster({ launch }, async (cluster) => {
      const member = (peerId: number) => ({ peerId, address: cluster.peer(peerId) });
      const findLeader = async () => {
        const id = await cluster.leader();
        return { id, ...started[id] };
      };
      const assertEqualData = async (): Promise<void> => {
        const { index } = await (await findLeader()).node.read({ timeoutMs: TIMEOUT_MS });
        const running = [...cluster.running.keys()].map((id) => started[id].store);
        await until(
          "all members have applied the writes",
          () => running.every((store) => store.lastApplied() >= index),
        );
        assert.equal(new Set(running.map(digest)).size, 1, "all members have the same data");
      };

      for (const peerId of INITIAL) await cluster.start(peerId);
      let leader = await findLeader();
      await fill(leader.put, 2 * 1024 * 1024, 8 * 1024);

      const options = { timeoutMs: TIMEOUT_MS };
      await leader.node.addLearner(member(4), options);
      await cluster.start(4);
      const fourth = started[4];
      await until("node 4 has caught up", () => fourth.store.lastApplied() > 256);
      assert.ok(fourth.node.status().firstIndex > 256, "node 4 caught up from a snapshot");
      assert.equal(ids(fourth.node.members()), "1 2 3 4?");
      await until("the leader replicates to the learner", () => {
        const replica = leader.node.status().progress?.get(4);
        return replica?.state === "replicate";
      });
      await leader.node.promote(4, options);

      const [removed, replaced] = INITIAL.filter((id) => id !== leader.id);
      await leader.node.remove(removed, options);
      await cluster.shutDown(removed);
      await cluster.start(5);
      await leader.node.replace(replaced, member(5), options);
      await cluster.shutDown(replaced);
      await fill(leader.put, 64 * 1024, 1024);
      await assertEqualData();

      const kept = [...cluster.running.keys()];
      for (const peerId of kept) await cluster.shutDown(peerId);
      for (const peerId of kept) await cluster.start(peerId);
      leader = await findLeader();
      await leader.put("large/after", Uint8Array.of(1));
      await assertEqualData();
      const expected = kept.sort((a, b) => a - b).join(" ");
      for (const node of cluster.running.values()) assert.equal(ids(node.members()), expected);
      await assert.rejects(leader.node.addLearner(member(removed)), {
        code: "PEER_ID_USED",
      });
    });
  },
);
