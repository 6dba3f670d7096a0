/** Backups and restores that are cancelled or interrupted. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { saveBackup } from "../../../src/embed/backup/mod.ts";
import { exportEtcdSnapshot, restoreBackup } from "../../../src/server/backup/mod.ts";
import { withServer } from "../../server/etcd/support.ts";
import { until } from "../../harness/wait.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import { durable, LONG, memory, start, write } from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";

const CANCELLED = { code: "CANCELLED" };

/** A machine whose snapshots, once `read` is set, take their chunks from it. */
class ScriptedMachine extends ListMachine {
  read: (() => Promise<IteratorResult<Uint8Array>>) | undefined;
  releases = 0;
  override snapshot(): AsyncIterable<Uint8Array> {
    if (this.read === undefined) return super.snapshot();
    const close = () => Promise.resolve({ done: true as const, value: this.releases++ });
    return { [Symbol.asyncIterator]: () => ({ next: () => this.read!(), return: close }) };
  }
}

const endless = () => Promise.resolve({ value: new Uint8Array(1) });

integrationTest(
  "an abort releases the snapshot between chunks and during a read",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const machine = new ScriptedMachine({ lastApplied: 0, applied: [] });
      const { node } = await start(cluster, durable(machine), "a", 1, [1]);
      await node.read(LONG);
      for (const isReading of [false, true]) {
        Object.assign(machine, { read: endless, releases: 0 });
        const controller = new AbortController();
        const chunks = node.backup({ ...LONG, signal: controller.signal });
        for (let count = 0; count < 3; count++) await chunks.next();
        machine.read = () => new Promise(() => {});
        const pending = isReading ? chunks.next() : undefined;
        await settle();
        controller.abort();
        assert.equal(machine.releases, 1);
        await assert.rejects(pending ?? chunks.next(), CANCELLED);
        assert.equal(machine.releases, 1);
      }
    }),
);

integrationTest(
  "an abort ends the wait for an in-memory snapshot",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const gate = Promise.withResolvers<void>();
      let state: "bootstrap" | "armed" | "blocked" = "bootstrap";
      async function* snapshot() {
        if (state === "armed") {
          state = "blocked";
          await gate.promise;
        }
        yield new Uint8Array(1);
      }
      const member = await start(cluster, memory([], { snapshot }), "a", 1, [1]);
      await write(member, 1);
      state = "armed";
      const controller = new AbortController();
      const first = member.node.backup({ ...LONG, signal: controller.signal }).next();
      await until("the snapshot", () => state === "blocked");
      controller.abort();
      await assert.rejects(first, CANCELLED).finally(gate.resolve);
    }),
);

test("a cancelled save, export or restore leaves nothing behind", () =>
  withLoopbackCluster({}, ({ path }) =>
    withServer(async ({ client }) => {
      await client.put("a", "1");
      await saveBackup(client, path("backup"));
      mkdirSync(path("out"));
      const signal = AbortSignal.abort();
      await assert.rejects(saveBackup(client, path("out/a"), { signal }), CANCELLED);
      await assert.rejects(
        exportEtcdSnapshot(path("backup"), path("out/a"), { signal }),
        CANCELLED,
      );

      const afterDownload = new AbortController();
      async function* snapshot() {
        yield* client.snapshot();
        afterDownload.abort();
      }
      await assert.rejects(
        saveBackup({ endpoints: [""], snapshot }, path("out/a"), { signal: afterDownload.signal }),
        CANCELLED,
      );
      assert.deepEqual(readdirSync(path("out")), []);

      const afterVerification = new AbortController();
      const restored = restoreBackup({
        from: path("backup"),
        data: path("new"),
        id: 1,
        voters: [1],
        // The option is read once the file has been verified.
        get cluster() {
          afterVerification.abort(new Error("stop"));
          return "new";
        },
        signal: afterVerification.signal,
      });
      await assert.rejects(restored, { message: "stop" });
      assert.ok(!existsSync(path("new")));
    })));

test("a backup that a snapshot installation breaks fails with BACKUP_INTERRUPTED", async () => {
  const node = { compaction: { entriesMax: 20, keepEntries: 1, laggingEntriesMax: 1 } };
  const machine = (state: ListMachine["state"]) => new ScriptedMachine(state);
  await withResource(await ManualCluster.open({ node, machine }), async (cluster) => {
    const leader = await cluster.leader();
    const [behind] = cluster.others(leader);
    await cluster.complete(cluster.node(behind).read());
    const scripted = cluster.machine(behind) as ScriptedMachine;
    scripted.read = endless;
    const chunks = cluster.node(behind).backup({ stale: true });
    for (let count = 0; count < 3; count++) await chunks.next();
    cluster.isolate(behind);
    const writes = Array.from({ length: 30 }, () => cluster.node(leader).propose(command("a")));
    await cluster.complete(Promise.all(writes));
    await cluster.until(
      "the log is compacted",
      () => cluster.node(leader).status().firstIndex > 20,
    );
    cluster.network.heal();
    await cluster.until("the snapshot is installed", () => scripted.texts.length === 30);
    scripted.read = () => Promise.reject(new Error("the file was replaced"));
    await assert.rejects(chunks.next(), { code: "BACKUP_INTERRUPTED" });
  });
});
