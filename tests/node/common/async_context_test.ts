/** Callbacks do not inherit the async context of whatever triggered them. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import type { ApplyBatch } from "../../../src/node/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

test("apply, leader tasks and observers run outside the async context of any request", async () => {
  const storage = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  const record = (name: string) => void seen.add(`${name} in ${storage.getStore()}`);
  class Machine extends ListMachine {
    override apply(batch: ApplyBatch) {
      record("apply");
      return super.apply(batch);
    }
  }
  await storage.run("request", async () => {
    const cluster = await ManualCluster.open({
      machine: (state) => new Machine(state),
      observer: { leaderChanged: () => record("observer") },
    });
    await withResource(cluster, async () => {
      for (const node of cluster.nodes.values()) node.whileLeader(() => record("early task"));
      const leader = cluster.node(await cluster.leader());
      await cluster.complete(leader.propose(command("a")));
      assert.equal(storage.getStore(), "request", "the caller keeps its context");
      leader.whileLeader(() => record("late task"));
      await settle();
    });
  });
  const names = ["apply", "early task", "late task", "observer"];
  assert.deepEqual([...seen].sort(), names.map((name) => `${name} in undefined`));
});
