/** Point-in-time restore, and the separation of a restored cluster from its old members. */

import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { json, open } from "../../../mod.ts";
import { restoreBackup, type RestoreOptions, saveBackup } from "../../../src/embed/backup/mod.ts";
import { until } from "../../harness/wait.ts";
import { command } from "../../harness/list_machine.ts";
import { withSingleServer } from "../../server/assembly/single_server.ts";
import {
  type Application,
  LONG,
  type Member,
  memory,
  read,
  sqlite,
  start,
  stop,
  write,
} from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { sqlEntry } from "../../harness/sql_entry.ts";
import { elect, flaredb, NO_ELECTION_TIMEOUT } from "../open/support.ts";
import { integrationTest } from "../../harness/tiers.ts";

const LONG_LOG = { compaction: {} };

/** An in-memory list of the index, term, time and version of each command. */
const positions: Application = async (options) => {
  let texts: string[] = [];
  const node = await open({
    ...options,
    results: json<number>(),
    machine: {
      apply: (_, { index, term, timeMs, version }) =>
        texts.push(`${[index, term, timeMs, version]}`),
      snapshot: () => json().encode(texts),
      restore: (state) => texts = json<string[]>().decode(state),
    },
  });
  return { node: node as Member["node"], command, texts: () => texts };
};

function filesOf(directory: string): [string, Uint8Array][] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()
    .filter((name) => statSync(join(directory, name)).isFile())
    .map((name) => [name, readFileSync(join(directory, name))]);
}

integrationTest(
  "a replay keeps indexes, terms, times and versions, but no members or sessions",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const first = await start(cluster, positions, "shop", 1, [1], { ...LONG_LOG, version: 1 });
      await write(first, 2);
      await saveBackup(first.node, cluster.path("backup"), LONG);
      const session = await first.node.openSession(LONG);
      await session.propose(command("once"), LONG);
      await stop(first);
      const second = await start(cluster, positions, "shop", 1, [1], { ...LONG_LOG, version: 2 });
      await until("the upgrade", () => second.node.status().clusterVersion === 2);
      await second.node.addLearner({ peerId: 4, address: cluster.peer(4) }, LONG);
      await write(second, 1);
      const expected = await read(second);
      assert.deepEqual(expected.map((text) => text.at(-1)), ["1", "1", "1", "2"]);
      const toTimeMs = Number(expected[3].split(",")[2]);
      await until("a later time", () => Date.now() > toTimeMs + 50);
      await write(second, 1);
      await stop(second);

      const files = filesOf(cluster.path("shop-1"));
      const common = {
        from: { url: cluster.path("backup"), survivor: cluster.path("shop-1") },
        voters: [1, 2],
        toTimeMs,
      };
      const restored = await Promise.all([1, 2].map(async (id) => {
        const data = cluster.path(`new-${id}`);
        await restoreBackup({ ...common, data, id });
        return await start(cluster, positions, "shop", id, [1, 2], { data, version: 2 });
      }));
      assert.deepEqual(filesOf(cluster.path("shop-1")), files);
      for (const member of restored) {
        assert.deepEqual(await read(member), expected);
        assert.deepEqual(member.node.members().map(({ peerId }) => peerId), [1, 2]);
      }
      const retry = { ...LONG, session: { id: session.id, sequence: 1, acknowledged: 0 } };
      await assert.rejects(restored[0].node.propose(command("once"), retry), {
        code: "SESSION_EXPIRED",
      });
    }),
);

integrationTest(
  "a replay of the key-value store repeats a lease expiry, and stops before a deletion",
  () =>
    withLoopbackCluster({}, async ({ path }) => {
      const before = await withSingleServer(1, path("old"), async (client) => {
        await client.put("a", "saved");
        await saveBackup(client, path("backup"));
        // On a slow disk, the lease can expire before the put.
        await until("a leased key", async () => {
          const { id } = await client.leaseGrant(1);
          return await client.put("leased", "1", { lease: id })
            .catch((error) => assert.match(error.message, /lease not found/));
        });
        await until("the expiry", async () => (await client.get("leased")).kvs.length === 0);
        await client.put("b", "later");
        const all = await client.get("", { prefix: true });
        await client.delete("", { prefix: true });
        return all;
      });
      const { text } = await flaredb("storage", "dump", path("old"));
      const [, index] = /^ +(\d+) term \d+ \d{4}-\S+Z delete/m.exec(text) ?? assert.fail(text);
      const flags = [
        "--data-dir",
        path("new"),
        path("old"),
        `--to-index=${+index - 1}`,
      ];
      const result = await flaredb("snapshot", "restore", path("backup"), ...flags);
      assert.equal(result.code, 0, result.text);
      const after = await withSingleServer(
        1,
        path("new"),
        (client) => client.get("", { prefix: true }),
      );
      assert.deepEqual([after.kvs, after.header.revision], [before.kvs, before.header.revision]);
    }),
);

integrationTest(
  "a replay replaces a state machine that is at the backup's index",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const indexes = [];
      for (const name of ["other", "shop"]) {
        const member = await start(cluster, sqlite(), name, 1, [1], LONG_LOG);
        const { node } = member;
        // A tick appends the entry that publishes the build, which could follow the padding below.
        await until("the published build", () => node.localReplica().builds().length > 0);
        // `Database` would open a session, whose timers append entries too.
        const schema = sqlEntry(["CREATE TABLE list (id INTEGER PRIMARY KEY, text TEXT)"]);
        const insert = (text: string) => sqlEntry(["INSERT INTO list (text) VALUES (?)", text]);
        await node.propose([{ ...schema, isBackground: true }], LONG);
        await node.propose([insert(name)], LONG);
        // The number of entries that a start writes depends on timing.
        while (node.status().lastIndex < 20) await node.propose([sqlEntry()], LONG);
        indexes.push((await saveBackup(node, cluster.path("backup"), LONG)).index);
        if (name === "shop") await node.propose([insert("0")], LONG);
        await stop(member);
      }
      assert.equal(indexes[0], indexes[1]);
      const data = cluster.path("new");
      await restoreBackup({
        from: { url: cluster.path("backup"), survivor: cluster.path("shop-1") },
        data,
        id: 1,
        voters: [1],
      });
      cpSync(cluster.path("other-1", "app.db"), cluster.path("new", "app.db"));
      assert.deepEqual(await read(await start(cluster, sqlite(), "shop", 1, [1], { data })), [
        "shop",
        "0",
      ]);
    }),
);

integrationTest(
  "a replay is refused unless the log leads from the backup to the target",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const run = async (data: string, writes: number, file: string, options = LONG_LOG) => {
        const member = await start(cluster, memory(), "shop", 1, [1], {
          data: cluster.path(data),
          ...options,
        });
        await write(member, writes);
        const { index } = await saveBackup(member.node, cluster.path(file), LONG);
        await write(member, 2);
        if (writes > 20) await until("compaction", () => member.node.status().firstIndex > 20);
        await stop(member);
        return index;
      };
      const options = {
        from: { url: cluster.path("backup"), survivor: cluster.path("old") },
        data: cluster.path("new"),
        id: 1,
        voters: [1],
      };
      const refuses = async (changes: Partial<RestoreOptions>, message: RegExp) => {
        await assert.rejects(restoreBackup({ ...options, ...changes }), { message });
        assert.equal(existsSync(cluster.path("new")), false);
      };
      const index = await run("old", 2, "backup");
      await refuses({ toIndex: index - 1 }, /the backup already includes index/);
      await refuses({ toIndex: index + 3 }, /committed up to index/);
      await refuses({ toTimeMs: 1 }, /no committed command up to 1970/);
      await refuses({ toTimeMs: Date.now() + 60_000 }, /no committed command after/);
      await refuses({ toIndex: index, from: options.from.url }, /needs a log/);
      await run("namesake", 2, "unused");
      await refuses(
        { from: { ...options.from, survivor: cluster.path("namesake") } },
        /another cluster or history/,
      );

      // A cluster continues the backup that it was restored from, but not a later one.
      await restoreBackup({ ...options, data: cluster.path("restored"), from: options.from.url });
      await run("restored", 5, "unused");
      await restoreBackup({
        ...options,
        from: { ...options.from, survivor: cluster.path("restored") },
      });
      rmSync(cluster.path("new"), { recursive: true });
      cpSync(cluster.path("old"), cluster.path("copy"), { recursive: true });
      await run("old", 2, "later");
      await refuses(
        { from: { url: cluster.path("later"), survivor: cluster.path("restored") } },
        /another cluster or history/,
      );
      // The copy reaches the same index in another term.
      await run("old", 1, "later");
      await run("copy", 9, "unused");
      await refuses(
        { from: { url: cluster.path("later"), survivor: cluster.path("copy") } },
        /another cluster or history/,
      );

      await run("old", 60, "unused", { compaction: { entriesMax: 20, keepEntries: 5 } });
      await refuses(
        {},
        new RegExp(`entries ${index + 1} to \\d+, which follow the backup, were compacted`),
      );
      await start(cluster, memory(), "shop", 1, [1], { data: cluster.path("old") });
      await refuses({}, /stop it first/);
    }),
);

integrationTest(
  "a replay neither applies nor silently drops a command that may be uncommitted",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      // A leader that steps down while its follower stops would not append the last command.
      const [leader, follower] = await Promise.all(
        [1, 2].map((id) => start(cluster, memory(), "shop", id, [1, 2], NO_ELECTION_TIMEOUT)),
      );
      await elect(leader.node, [follower.node]);
      await write(leader, 1);
      const { index } = await saveBackup(leader.node, cluster.path("backup"), LONG);
      await stop(follower);
      const rejected = assert.rejects(leader.node.propose(command("unknown"), LONG));
      await until("the stored command", () =>
        leader.node.status().progress!.get(1)!.matchIndex > index);
      await stop(leader);
      await rejected;
      const survivor = cluster.path(`shop-${leader.node.nodeId}`);
      const options = {
        from: { url: cluster.path("backup"), survivor: survivor },
        data: cluster.path("new"),
        id: 1,
        voters: [1],
      };
      await assert.rejects(restoreBackup(options), {
        message: new RegExp(`up to index ${index}, not`),
      });
      await restoreBackup({ ...options, toIndex: index });
    }),
);

integrationTest(
  "restored members wait while an old member runs, and never enter its cluster",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const old = await Promise.all(
        [1, 2].map((id) => start(cluster, memory(), "shop", id, [1, 2])),
      );
      await write(old[0], 1);
      await saveBackup(old[0].node, cluster.path("backup"), LONG);
      await write(old[0], 2);
      let count = 0;
      const restore = async (id: number, voters = [1, 2]) => {
        const data = cluster.path(`new-${++count}`);
        await restoreBackup({ from: cluster.path("backup"), data, id, voters });
        return await start(cluster, memory(), "shop", id, [1, 2], { data });
      };
      const waits = ({ node }: typeof old[0], reason: RegExp) =>
        until(
          () => `${reason}, not ${node.status().waitsFor}`,
          () => reason.test(node.status().waitsFor!),
        );
      // To `open`, a node that is not in `members` is one that joins.
      await old[0].node.addLearner({ peerId: 3, address: "127.0.0.1:1" }, LONG);
      await waits(await restore(3, [3]), /`members` to list the restored node/);
      await stop(old[0]);
      const first = await restore(1);
      await waits(first, /without this restored data runs on node 2/);
      await stop(old[1]);
      const second = await restore(2);
      for (const member of [first, second]) assert.deepEqual(await read(member), ["0"]);

      // The same backup, restored a second time.
      await stop(second);
      await waits(await restore(2), /without this restored data runs on node 1/);
    }),
);
