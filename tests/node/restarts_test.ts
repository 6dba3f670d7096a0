/** Planned stops and restarts cost no request. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { command } from "../harness/list_machine.ts";
import { ManualCluster } from "../harness/manual_cluster.ts";
import { integrationTest } from "../harness/tiers.ts";
import { withResource } from "../harness/with_resource.ts";
import { json } from "../../mod.ts";
import { join } from "./support/join.ts";

const REFUSED = { code: "STOPPED", mayHaveTakenEffect: false };

/** Runs `body` on three counters, of which member 1 leads. */
async function withCounters(body: (cluster: ManualCluster) => Promise<void>): Promise<void> {
  const memory = () => {
    let count = 0;
    const machine = { apply: () => ++count, snapshot: () => new Uint8Array(), restore() {} };
    return { machine, results: json() };
  };
  await withResource(await ManualCluster.open({ memory }), async (cluster) => {
    cluster.node(1).campaign();
    assert.equal(await cluster.leader(), 1);
    await body(cluster);
  });
}

for (const [role, id] of [["leader", 1], ["follower", 2]] as const) {
  test(`a stopping ${role} finishes accepted requests and refuses new ones`, () =>
    withCounters(async (cluster) => {
      const node = cluster.node(id);
      const session = await cluster.complete(node.openSession());
      cluster.delayMs = 100;
      const requests = () => [
        node.propose(command("a")),
        session.propose(command("b")),
        node.read(),
        node.openSessionId(),
        node.updateMember({ peerId: 3, name: "c" }),
      ];
      const accepted = [...requests(), node.stop(), node.stop()];
      await Promise.all(requests().map((request) => assert.rejects(request, REFUSED)));
      await cluster.complete(Promise.all(accepted));
      assert.equal((await cluster.complete(cluster.node(3).propose(command("c")))).result, 3);
    }));
}

test("a session retries a lost command while its node stops", () =>
  withCounters(async (cluster) => {
    const session = await cluster.complete(cluster.node(2).openSession());
    cluster.isolate(2);
    const done = Promise.all([session.propose(command("a")), cluster.node(2).stop()]);
    await cluster.ticks(25);
    cluster.network.heal();
    assert.equal((await cluster.complete(done))[0].result, 1);
  }));

test("a drain ends at its deadline, or with a stop that does not wait", () =>
  withCounters(async (cluster) => {
    cluster.delayMs = 60_000;
    const failures = [2, 3].map((id) =>
      assert.rejects(cluster.node(id).propose(command("a")), {
        code: "STOPPED",
        mayHaveTakenEffect: true,
      })
    );
    await assert.rejects(cluster.node(2).stop({ drainMs: -1 }), /drainMs/);
    const [began, patient] = [cluster.clock.now(), cluster.node(3).stop()];
    await cluster.complete(cluster.node(2).stop({ drainMs: 300 }));
    assert.equal(cluster.clock.now() - began, 300);
    await Promise.all([cluster.crash(3), patient, ...failures]);
  }));

integrationTest(
  "a follower can write after any number of restarts",
  () =>
    withCounters(async (cluster) => {
      for (let restart = 1; restart <= 520; restart++) {
        await cluster.crash(2);
        const node = await cluster.start(2, { seed: restart });
        assert.equal((await cluster.complete(node.propose(command("a")))).result, restart);
      }
    }),
);

integrationTest(
  "the learner of a sole voter can write after any number of restarts",
  async () =>
    withResource(
      await ManualCluster.open({ nodes: 1, node: { seed: undefined } }),
      async (cluster) => {
        const learner = { peerId: 2, address: "memory:1" };
        await cluster.complete(cluster.node(1).addLearner(learner));
        const { term } = cluster.node(1).status();
        for (let restart = 1; restart <= 520; restart++) {
          const node = await join(cluster, learner, "restarts");
          await cluster.complete(node.propose(command("a")));
          await cluster.crash(2);
        }
        assert.ok(cluster.node(1).status().term > term);
      },
    ),
);
