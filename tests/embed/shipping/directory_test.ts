/** Continuous backups in a directory, through the public API and the CLI. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openMultiRegion } from "../../../mod.ts";
import {
  importDatabase,
  listBackup,
  restoreBackup,
  verifyBackup,
} from "../../../src/api/backup.ts";
import { type Database, openDatabase, type OpenDatabaseOptions } from "../../../src/api/sqlite.ts";
import { DirectoryDestination } from "../../../src/embed/shipping/directory.ts";
import { chooseHistory } from "../../../src/embed/shipping/mod.ts";
import type { Node } from "../../../src/node/mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { EtcdClient } from "../../../src/server/api/etcd.ts";
import { startEtcd } from "../../../src/server/api/server.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";
import { flaredb } from "../open/support.ts";

const WAIT = { timeoutMs: 120_000 };
const KEY = "0123456789abcdef".repeat(4);

async function succeeds(...args: string[]): Promise<string> {
  const { code, text } = await flaredb(...args);
  assert.equal(code, 0, text);
  return text;
}

function shipped(node: Pick<Node, "status">, from: Parameters<typeof listBackup>[0]["from"]) {
  return until("the backup", async () => {
    const listing = await listBackup({ from }).catch(() => undefined);
    return listing?.ranges.at(-1)?.toIndex === node.status().commitIndex;
  });
}

async function withDatabase(
  options: OpenDatabaseOptions,
  body: (db: Database) => Promise<unknown>,
) {
  await withResource(await openDatabase(options), async (db) => void await body(db.with(WAIT)));
}

async function assertNames(db: Database, names: string[]): Promise<void> {
  assert.deepEqual((await db.all("SELECT name FROM items")).map(({ name }) => name), names);
}

test("a directory lists ranges across folders, and keeps nothing of a failed put", () =>
  withDirectory(async (directory) => {
    const destination = new DirectoryDestination(directory);
    const names = ["log/0/8", "log/0/9", "log/1/0", "log/2/0", "log/2/1"];
    for (const name of names) await destination.put(name, []);
    await assert.rejects(destination.put("log/1/1", [Uint8Array.of(1)], AbortSignal.abort()));
    const range = { after: names[0], before: names[4] };
    assert.deepEqual(await destination.list("log/", range), names.slice(1, 4));
    for (const name of names) await destination.delete(name);
    assert.deepEqual(readdirSync(directory, { recursive: true }), ["partial"]);
  }));

test("a multi-region node refuses a continuous backup", async () => {
  await assert.rejects(openMultiRegion({ machine() {}, backup: "b" } as never), /saveBackup/);
});

integrationTest(
  "a database is listed, verified, restored to before a mistake and backed up again",
  () =>
    withDirectory(async (directory) => {
      const [data, url, keyFile, copy] = ["data", "backup", "key", "copy"].map((it) =>
        join(directory, it)
      );
      const from = { url, key: KEY };
      const options = { data, backup: { ...from, intervalMs: 20 } };
      await withDatabase(options, async (db) => {
        await db.migrate(["CREATE TABLE items (name TEXT)"]);
        await shipped(db.node, from);
        await Promise.all(["a", "b"].map((name) => db.run("INSERT INTO items VALUES (?)", name)));
        await db.run("DELETE FROM items");
        await shipped(db.node, from);
      });
      rmSync(data, { recursive: true });
      writeFileSync(keyFile, `${KEY}\n`);
      const source = [url, "--backup-key-file", keyFile];
      assert.match((await flaredb("snapshot", "list", url)).text, /is encrypted with the key/);
      const listing = await succeeds("snapshot", "list", ...source, "--around", "latest");
      assert.match(listing, /VALUES \(\?1?\) -- "a"\n.*-- "b"\n/);
      const index = Number(/^(\d+) .*DELETE FROM items/m.exec(listing)![1]) - 1;
      assert.match(await succeeds("snapshot", "verify", ...source), /restored and checked/);
      const target = [...source, `--to-index=${index}`];
      assert.match(
        await succeeds("export", `${copy}.db`, "--from", ...target),
        new RegExp(`index ${index}\n`),
      );
      const text = await succeeds("snapshot", "restore", ...target, "--data-dir", data, "--name=1");
      assert.match(text, new RegExp(`up to and including index ${index} `));
      assert.match(text, /replaying .*: 100 %/);

      await withDatabase(options, async (db) => {
        await assertNames(db, ["a", "b"]);
        await shipped(db.node, { ...from, history: 2 });
        await db.run("INSERT INTO items VALUES ('c')");
        await shipped(db.node, from);
      });
      await withDatabase({ data }, (db) => db.run("INSERT INTO items VALUES ('unshipped')"));
      const { history } = (await listBackup({ from })).ranges[1];
      const last = (await new DirectoryDestination(url).list(`${history}/log/`, {})).at(-1);
      truncateSync(join(url, last!), 100);
      const failed = await flaredb("snapshot", "verify", ...source);
      assert.deepEqual([failed.code, /is truncated/.test(failed.text)], [1, true]);
      const member = { data: copy, id: 1, voters: [1] };
      await assert.rejects(restoreBackup({ from, ...member }), { code: "LOG_UNUSABLE" });
      assert.equal(existsSync(copy), false);
      await restoreBackup({ from: { ...from, survivor: data }, ...member });
      await withDatabase({ data: copy }, (db) => assertNames(db, ["a", "b", "c", "unshipped"]));
    }),
);

integrationTest(
  "the server is listed, verified and restored to before a deletion",
  () =>
    withDirectory(async (directory) => {
      const [data, url, copy] = ["data", "backup", "copy"].map((it) => join(directory, it));
      const listens = { peerListen: ["127.0.0.1:0"], clientListen: ["127.0.0.1:0"] };
      const list = () => flaredb("snapshot", "list", url, "--around=latest");
      const server = await startEtcd({ data, ...listens, backup: { url, intervalMs: 20 } });
      await withResource(server, async ({ endpoints, ready }) => {
        await ready;
        const client = new EtcdClient({ endpoints, ...WAIT });
        try {
          await until("a full backup", async () => (await list()).code === 0);
          await client.put("a", "secret");
          await client.delete("a", { prefix: true });
          await until("the log", async () => /delete/.test((await list()).text));
          const metrics = await fetch(`http://${endpoints[0].replace("http://", "")}/metrics`);
          assert.match(await metrics.text(), /^flaredb_backup_age_seconds \d/m);
        } finally {
          client.close();
        }
      });
      const { text } = await list();
      assert.doesNotMatch(text, /secret/);
      const [, index] = /^(\d+) .* delete-range "a"\.\."b"/m.exec(text) ?? assert.fail(text);
      assert.match(await succeeds("snapshot", "verify", url), /restored and checked/);
      await succeeds("snapshot", "restore", url, "--data-dir", copy, `--to-index=${+index - 1}`);
      await withResource(
        await startEtcd({ data: copy, ...listens }),
        async ({ endpoints, ready }) => {
          await ready;
          const client = new EtcdClient({ endpoints, ...WAIT });
          assert.equal((await client.get("a").finally(() => client.close())).count, 1);
        },
      );
    }),
);

integrationTest(
  "a repeated import does not hide the backup of a lost database",
  () =>
    withDirectory(async (directory) => {
      const [from, data, url] = ["seed.sql", "data", "backup"].map((it) => join(directory, it));
      const options = { data, backup: { url, intervalMs: 20 }, logger: SILENT_LOGGER };
      writeFileSync(from, "CREATE TABLE items (name TEXT);");
      await importDatabase({ from, data });
      await withDatabase(options, (db) => shipped(db.node, url));
      rmSync(data, { recursive: true });
      await importDatabase({ from, data });
      await withDatabase(options, async ({ node }) => {
        assert.match(await until("the refusal", () => node.status().backup!.problem), /an import/);
      });
      assert.equal((await listBackup({ from: url })).ranges.length, 1);
    }),
);

integrationTest(
  "a failing backup is reported, but leaves the server healthy",
  () =>
    withDirectory(async (directory) => {
      const [data, url] = ["data", "file"].map((it) => join(directory, it));
      writeFileSync(url, "");
      const listens = { peerListen: ["127.0.0.1:0"], clientListen: ["127.0.0.1:0"] };
      const server = await startEtcd({ data, ...listens, backup: { url, intervalMs: 20 } });
      await withResource(server, async ({ endpoints, ready }) => {
        await ready;
        const client = new EtcdClient({ endpoints, ...WAIT });
        const { errors } = await until("the problem", async () => {
          const status = await client.status();
          return /cannot ship/.test(status.backupProblem) && status;
        }).finally(() => client.close());
        assert.doesNotMatch(errors.join(), /cannot ship/);
        for (const path of ["health", "readyz", "livez"]) {
          await until(path, async () => {
            const response = await fetch(`http://${endpoints[0].replace("http://", "")}/${path}`);
            await response.text();
            return response.ok;
          });
        }
        const { text } = await flaredb(
          "status",
          "--endpoints",
          endpoints[0],
          "--timeout-ms=120000",
        );
        assert.match(text, /cannot ship the log/);
      });
    }),
);

integrationTest(
  "a standalone database replays no other build's writes, and backs up again",
  () =>
    withDirectory(async (directory) => {
      const [data, from, copy] = ["data", "backup", "copy"].map((it) => join(directory, it));
      const options = { data, backup: { url: from, intervalMs: 20 } };
      const archive = { destination: new DirectoryDestination(from), keys: [] };
      const fulls = async () => (await (await chooseHistory(archive)).fulls()).length;
      await withDatabase(options, async (db) => {
        await shipped(db.node, from);
        Object.assign(db.node.localReplica(undefined).machine, { build: "old" });
        await until("a full backup of the old build", async () => await fulls() === 2);
        await db.migrate(["CREATE TABLE items (name TEXT); INSERT INTO items VALUES ('a')"]);
        await shipped(db.node, from);
      });
      await restoreBackup({ from, data: copy, id: 1, voters: [1] });
      const refusal = { code: "LOG_UNUSABLE", message: /SQLite build old/ };
      await assert.rejects(withDatabase({ data: copy }, async () => {}), refusal);
      for (const compatibleBuilds of [["old"], []]) {
        await withDatabase({ data: copy, compatibleBuilds }, (db) => assertNames(db, ["a"]));
      }
      await assert.rejects(verifyBackup({ from }), refusal);
      await withDatabase(
        options,
        () => until("a full backup of this build", async () => await fulls() === 3),
      );
      assert.deepEqual((await verifyBackup({ from })).problems, []);
    }),
);
