/** Backups, restores and bootstraps that must fail, and what they leave behind. */

import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import {
  inspectSurvivor,
  openBackup,
  recoverCluster,
  restoreBackup,
  saveBackup,
  verifyDataDirectory,
} from "../../../src/embed/backup/mod.ts";
import { createDataDirectory } from "../../../src/embed/backup/staging.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { PAGE_BYTES } from "../../../src/base/sqlite.ts";
import { backupChunks } from "../../../src/storage/backup_format.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import {
  type Application,
  custom,
  durable,
  LONG,
  type Member,
  memory,
  read,
  sqlite,
  start,
  stop,
  write,
} from "./support.ts";
import { type LoopbackCluster, withLoopbackCluster } from "../../harness/loopback_cluster.ts";

function fail(): never {
  throw new Error("injected");
}

/** Backs up and stops a member, and restores it as node 1 of the cluster "new". */
async function restore({ path }: LoopbackCluster, member: Member, voters = [1]): Promise<void> {
  const file = path("backup");
  await saveBackup(member.node, file, LONG);
  await stop(member);
  await restoreBackup({ from: file, data: path("new-1"), id: 1, cluster: "new", voters });
}

function flipByte(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[offset] ^= 0xff;
  writeFileSync(path, bytes);
}

const seeded = new ListMachine({ lastApplied: 0, applied: [{ index: 0, term: 0, text: "a" }] });

for (
  const [kind, odd, empty] of [
    ["in-memory", memory(["a"]), memory()],
    ["durable", durable(seeded), custom],
  ] as const
) {
  integrationTest(
    `initial members with different ${kind} states do not bootstrap until they match`,
    () =>
      withLoopbackCluster({}, async (cluster) => {
        const members = [
          await start(cluster, odd, "a", 1, [1, 2]),
          await start(cluster, empty, "a", 2, [1, 2]),
        ];
        const message = /node \d and node \d start region 1 from different states/;
        for (const { node } of members) {
          await until("the mismatch", () => message.test(node.status().waitsFor ?? ""));
          await assert.rejects(node.read({ timeoutMs: 1 }), { message });
        }
        await stop(members[0]);
        assert.deepEqual(await read(await start(cluster, empty, "a", 1, [1, 2])), []);
      }),
  );
}

fullTest(
  "bootstrap compares digest() instead of snapshot bytes",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const digest = () => "a,b";
      await start(cluster, memory(["a", "b"], { digest }), "a", 1, [1, 2]);
      assert.equal(
        (await read(await start(cluster, memory(["b", "a"], { digest }), "a", 2, [1, 2]))).length,
        2,
      );
    }),
);

for (const [kind, application] of Object.entries({ memory: memory(), sqlite: sqlite() })) {
  integrationTest(
    `${kind}: a restore expires client sessions`,
    () =>
      withLoopbackCluster({}, async (cluster) => {
        const old = await start(cluster, application, "old", 1, [1]);
        const session = { id: await old.node.openSessionId(LONG), sequence: 1, acknowledged: 0 };
        await restore(cluster, old);
        const restored = await start(cluster, application, "new", 1, [1]);
        const { node, command } = restored;
        const propose = async (id: string) =>
          node.propose(await command("a"), { ...LONG, session: { ...session, id } });
        await assert.rejects(propose(session.id), { code: "SESSION_EXPIRED" });
        await propose(await node.openSessionId(LONG));
        assert.deepEqual(await read(restored), ["a"]);
      }),
  );
}

for (const voters of [[1], [1, 2]]) {
  integrationTest(
    `restored data for voters ${voters} survives a start with the wrong state machine`,
    () =>
      withLoopbackCluster({}, async (cluster) => {
        await restore(cluster, await start(cluster, memory(["a"]), "old", 1, [1]), voters);
        await assert.rejects(start(cluster, custom, "new", 1, voters), {
          code: "INITIAL_STATE_DIFFERS",
          message: /backup has format "memory", but the state machine has format "custom"/,
        });
        await assert.rejects(
          start(cluster, memory([], { restore: fail }), "new", 1, voters),
          /injected/,
        );
        assert.deepEqual((await start(cluster, memory(), "new", 1, voters)).texts(), ["a"]);
      }),
  );
}

integrationTest(
  "a restored node rejects durable state that is newer than the backup",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const machine = new ListMachine();
      await restore(cluster, await start(cluster, durable(machine), "old", 1, [1]));
      machine.state.lastApplied++;
      await assert.rejects(
        start(cluster, durable(machine), "new", 1, [1]),
        /which is after the backup/,
      );
    }),
);

integrationTest(
  "a restored node replaces other durable state that has the backup's index",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const machine = new ListMachine();
      const old = await start(cluster, durable(machine), "old", 1, [1]);
      await write(old, 1);
      await restore(cluster, old);
      const other = new ListMachine({ lastApplied: machine.lastApplied(), applied: [] });
      assert.deepEqual(await read(await start(cluster, durable(other), "new", 1, [1])), ["0"]);
    }),
);

integrationTest(
  "a node does not start empty in the directory of an interrupted restore",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      mkdirSync(cluster.path("new-1", "flaredb-staging"), { recursive: true });
      await assert.rejects(start(cluster, memory(), "new", 1, [1]), { code: "RESTORE_REQUIRED" });
      await restore(cluster, await start(cluster, memory(["a"]), "old", 1, [1]));
      assert.deepEqual(await read(await start(cluster, memory(), "new", 1, [1])), ["a"]);
    }),
);

integrationTest(
  "a cluster keeps its snapshots while no member's restore() can read them",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const startAll = (application: Application) =>
        Promise.all([1, 2].map((id) => start(cluster, application, "a", id, [1, 2])));
      const members = await startAll(memory());
      await write(members[0], 40);
      await until("compaction", () => members.every(({ node }) => node.status().firstIndex > 2));
      await stop(...members);
      await stop(...await startAll(memory([], { restore: fail })));
      for (const member of await startAll(memory())) assert.equal((await read(member)).length, 40);
    }),
);

integrationTest(
  "the log is not replayed onto a state that restore() has partly loaded",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const member = await start(cluster, memory(), "a", 1, [1]);
      await write(member, 2);
      await saveBackup(member.node, cluster.path("backup"), LONG);
      await stop(member);
      await assert.rejects(start(cluster, memory([], { restore: fail }), "a", 1, [1]), {
        code: "STATE_MACHINE",
        message: /cannot restore from .*: injected/,
      });
      assert.deepEqual(await read(await start(cluster, memory(), "a", 1, [1])), ["0", "1"]);
    }),
);

integrationTest(
  "a failed backup keeps the previous file and the node running",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const member = await start(cluster, memory([], { snapshot: fail }), "a", 1, [1]);
      writeFileSync(cluster.path("backup"), "previous");
      const failure = { code: "BACKUP", message: /injected/ };
      await assert.rejects(saveBackup(member.node, cluster.path("backup"), LONG), failure);
      assert.equal(readFileSync(cluster.path("backup"), "utf8"), "previous");
      assert.deepEqual(readdirSync(cluster.path()).sort(), ["a-1", "backup"]);
      await write(member, 1);
    }),
);

integrationTest(
  "a paused backup blocks no writes and outlives its snapshot file",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const large = "a".repeat(600_000);
      const member = await start(cluster, memory([large]), "old", 1, [1]);
      const stream = member.node.backup(LONG);
      const file = cluster.path("paused");
      writeFileSync(file, (await stream.next()).value!);
      await write(member, 1);
      await Promise.all([1, 2].map(() => saveBackup(member.node, cluster.path("newer"), LONG)));
      for await (const chunk of stream) writeFileSync(file, chunk, { flag: "a" });
      await stop(member);
      await restoreBackup({
        from: file,
        data: cluster.path("new-1"),
        id: 1,
        cluster: "new",
        voters: [1],
      });
      assert.deepEqual(await read(await start(cluster, memory(), "new", 1, [1])), [large]);
    }),
);

integrationTest(
  "a backup releases its snapshot when it is closed, aborted or the node stops",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const machine = new ListMachine();
      let open = 0;
      machine.snapshot = async function* () {
        open++;
        try {
          for (;;) yield Uint8Array.of(1);
        } finally {
          open--;
        }
      };
      const { node } = await start(cluster, durable(machine), "a", 1, [1]);
      const cancel = new AbortController();
      const streams = [undefined, cancel.signal, undefined].map((signal) =>
        node.backup({ ...LONG, signal })
      );
      for (const stream of streams) await stream.next();
      assert.equal(open, 3);
      await streams[0].return();
      cancel.abort();
      await assert.rejects(streams[1].next(), { code: "CANCELLED" });
      await node.stop();
      await assert.rejects(streams[2].next(), { code: "STOPPED" });
      assert.equal(open, 0);
    }),
);

fullTest(
  "without a quorum, only a stale backup succeeds, and recovery overwrites nothing",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const [survivor, lost] = await Promise.all(
        [1, 2].map((id) => start(cluster, custom, "a", id, [1, 2])),
      );
      const { index } = await survivor.node.propose(command("a"), LONG);
      await stop(lost);
      const save = (stale: boolean) =>
        saveBackup(
          survivor.node,
          cluster.path("backup"),
          stale ? { ...LONG, stale } : { timeoutMs: 100 },
        );
      await assert.rejects(save(false), { code: "TIMED_OUT" });
      assert.ok((await save(true)).index >= index);
      await stop(survivor);
      const survivors = [inspectSurvivor(cluster.path("a-1"))];
      assert.match(survivors[0].notes[0], /only the log was verified/);
      mkdirSync(cluster.path("used", "list"), { recursive: true });
      await assert.rejects(recoverCluster(survivors, cluster.path("used")), {
        code: "DATA_EXISTS",
      });
      assert.deepEqual(readdirSync(cluster.path("used")), ["list"]);
      const data = cluster.path("a-1", "nested");
      await recoverCluster(survivors, data);
      assert.deepEqual(await read(await start(cluster, custom, "a", 1, [1, 2], { data })), ["a"]);
    }),
);

integrationTest(
  "a restore or recovery excludes others and nodes from its directory until it ends",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { path } = cluster;
      const [survivor, lost] = await Promise.all(
        [1, 2].map((id) => start(cluster, memory(), "old", id, [1, 2])),
      );
      await write(survivor, 2);
      await saveBackup(survivor.node, path("backup"), LONG);
      await stop(survivor, lost);
      const data = path("new-1");
      const options = { from: path("backup"), data, id: 1, cluster: "new", voters: [1] };
      const unfinished = createDataDirectory(data, async (staging) => {
        writeFileSync(`${staging}/first`, "");
        const locked = { code: "STORAGE_LOCKED" };
        await assert.rejects(restoreBackup(options), locked);
        await assert.rejects(recoverCluster([inspectSurvivor(path("old-1"))], data), locked);
        await assert.rejects(SqliteNodeStorage.open({ data, id: 1, cluster: "new" }), locked);
        assert.deepEqual(readdirSync(staging), ["first"]);
        fail();
      });
      await assert.rejects(unfinished, { message: "injected" });
      assert.ok(!existsSync(data));
      await restoreBackup(options);
      assert.deepEqual(await read(await start(cluster, memory(), "new", 1, [1])), ["0", "1"]);
    }),
);

integrationTest(
  "recovery rejects a directory from before a restore, although it has the same name",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { path } = cluster;
      const [ids, file] = [[1, 2], path("backup")];
      const old = await Promise.all(ids.map((id) => start(cluster, memory(), "a", id, ids)));
      await saveBackup(old[0].node, file, LONG);
      await stop(...old);
      const restored = await Promise.all(ids.map(async (id) => {
        const data = path(`new-${id}`);
        await restoreBackup({ from: file, data, id, voters: ids });
        return await start(cluster, memory(), "a", id, ids, { data });
      }));
      await write(restored[0], 1);
      await stop(...restored);
      // Comparing them would choose between unrelated logs, or count them as a quorum.
      for (const names of [["new-1", "a-1"], ["a-1", "new-1"], ["new-1", "a-2"]]) {
        const survivors = names.map((name) => inspectSurvivor(path(name)));
        await assert.rejects(recoverCluster(survivors, path("recovered")), {
          code: "SURVIVOR_UNUSABLE",
          message: /different clusters/,
        });
      }
    }),
);

integrationTest(
  "verification fails for a corrupt or missing snapshot only if the log cannot replace it",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      await restore(cluster, await start(cluster, memory(["a"]), "old", 1, [1]));
      const [complete, compacted] = ["old-1", "new-1"].map((data) => {
        const [name] = readdirSync(cluster.path(data, "snapshots"));
        flipByte(cluster.path(data, "snapshots", name), 5);
        return verifyDataDirectory(cluster.path(data));
      });
      assert.deepEqual(complete.problems, []);
      assert.match(complete.notes.join(), /checksum does not match/);
      assert.match(compacted.problems.join(), /checksum does not match/);
      rmSync(cluster.path("new-1", "snapshots"), { recursive: true });
      assert.throws(() => inspectSurvivor(cluster.path("new-1")), /entries in between are missing/);
    }),
);

integrationTest(
  "sqlite: verification detects a missing or corrupt database, and follows a moved one",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { path } = cluster;
      const verify = () => verifyDataDirectory(path("new-1"));
      await restore(cluster, await start(cluster, sqlite(), "old", 1, [1]));
      await stop(await start(cluster, sqlite(), "new", 1, [1]));
      renameSync(path("new-1", "app.db"), path("outside.db"));
      assert.match(verify().problems.join(), /entries in between are missing/);
      await stop(await start(cluster, sqlite("../outside.db"), "new", 1, [1]));
      assert.match(verify().problems.join(), /outside\.db is outside the data directory/);
      assert.match(inspectSurvivor(path("new-1")).notes.join(), /outside the data directory/);
      const moved = path("new-1", "moved.db");
      renameSync(path("outside.db"), moved);
      await stop(await start(cluster, sqlite("moved.db"), "new", 1, [1]));
      assert.deepEqual([verify().problems, verify().notes], [[], []]);
      flipByte(moved, readFileSync(moved).length - PAGE_BYTES);
      assert.match(verify().problems.join(), /^in .*moved\.db, /);
    }),
);

test("an empty backup is not saved, and a file that changes after verification is not read", () =>
  withLoopbackCluster({}, async ({ path }) => {
    const description = { clusterId: "a", regionId: 1, format: "custom", hasSessions: false };
    const save = (index: number) =>
      saveBackup({
        async *backup() {
          const state = new ListMachine().snapshot();
          for await (const { bytes } of backupChunks({ ...description, index }, state)) yield bytes;
        },
      }, path("backup"));
    await save(2);
    await assert.rejects(save(0), /the backup is empty/);
    const backup = await openBackup(path("backup"));
    assert.equal(backup.index, 2);
    await save(3);
    await assert.rejects(Array.fromAsync(backup.state()), /changed while it was read/);
  }));

test("a backup with an invalid description is rejected before anything is written", () =>
  withLoopbackCluster({}, async ({ path }) => {
    const valid = { clusterId: "a", index: 2, regionId: 1, format: "custom", hasSessions: false };
    const invalid = { clusterId: 1, index: -1, regionId: "one", format: "", hasSessions: "no" };
    for (const [field, value] of Object.entries(invalid)) {
      const chunks = backupChunks({ ...valid, [field]: value }, new ListMachine().snapshot());
      const file = path(field);
      for await (const { bytes } of chunks) writeFileSync(file, bytes, { flag: "a" });
      await assert.rejects(
        restoreBackup({ from: file, data: path("new"), id: 1, cluster: "new", voters: [1] }),
        new RegExp(`its ${field} is invalid`),
      );
      assert.throws(() => readdirSync(path("new")), { code: "ENOENT" });
    }
  }));
