/** Data of a newer release is reported and left unchanged, also with a WAL that a crash left. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { restoreBackup, saveBackup } from "../../src/api/backup.ts";
import { SqliteNodeStorage } from "../../src/api/storage_sqlite.ts";
import { closeBeforeReader } from "../../src/base/sqlite.ts";
import { NO_VERSIONS } from "../../src/node/common/versions.ts";
import { readStoredNode } from "../../src/storage/sqlite/mod.ts";
import { exportEtcdSnapshot } from "../../src/server/backup/mod.ts";
import { EtcdClient } from "../../src/server/etcd/client/client.ts";
import { flaredb } from "../embed/open/support.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { checksumsOf } from "./checksums.ts";
import { copyFixture, EMBEDDED, openStore, readFixture } from "./machines.ts";
import { integrationTest } from "../harness/tiers.ts";

const RELEASE = "0.1.0";
const OPEN = { ...EMBEDDED, store: openStore };

/** Commits a statement to the WAL only. */
function execute(path: string, sql: string): void {
  const database = new DatabaseSync(path);
  database.exec(sql);
  closeBeforeReader(database, path);
}

/** Asserts that a start fails, and changes no file whose name begins with `prefix`. */
async function assertRejected(name: keyof typeof OPEN, data: string, error: RegExp, prefix = "") {
  const sums = () => Object.entries(checksumsOf(data)).filter(([file]) => file.startsWith(prefix));
  const before = sums();
  assert.notDeepEqual(before, []);
  await assert.rejects(async () => await (await OPEN[name](data))[Symbol.asyncDispose](), error);
  assert.deepEqual(sums(), before);
}

/** Asserts that a command fails, changes no file, and advises only to run the newer release. */
async function assertRefused(directory: string, ...args: string[]): Promise<void> {
  const before = checksumsOf(directory);
  const { code, text } = await flaredb(...args);
  assert.equal(code, 1, args.join(" "));
  assert.match(text, /run the release that wrote it/);
  assert.doesNotMatch(text, /corrupt|replace|empty|delete|another member/i);
  assert.deepEqual(checksumsOf(directory), before);
}

async function assertToolsRefuse(directory: string, data: string): Promise<void> {
  await assertRefused(directory, "doctor", data);
  await assertRefused(directory, "storage", "verify", data);
  await assertRefused(directory, "recover", data, "--data-dir", join(directory, "new"), "--yes");
}

for (
  const [name, file, sql, error, prefix] of [
    ["memory", "raft.db", "PRAGMA user_version = 99", /format version 99/, ""],
    ["store", "raft.db", "PRAGMA user_version = 99", /format version 99/, ""],
    ["store", "kv.db", "PRAGMA user_version = 99", /schema version \d+, found 99/, "kv.db"],
    ["sqlite", "app.db", "UPDATE _flaredb_state SET format = 99", /database format 99/, ""],
  ] as const
) {
  test(`a newer ${file} of the ${name} machine is left unchanged`, () =>
    withDirectory(async (directory) => {
      const data = copyFixture(RELEASE, name, directory);
      execute(join(data, file), sql);
      await assertToolsRefuse(directory, data);
      await assertRejected(name, data, error, prefix);
    }));
}

for (
  const [name, versions, error] of [
    ["memory", { libraryVersion: 99 }, /is at library version 99/],
    ["store", { libraryVersion: 99 }, /is at library version 99/],
    ["store", { version: 99 }, /cluster is at version 99/],
  ] as const
) {
  test(`the ${name} machine's directory at ${JSON.stringify(versions)} is left unchanged`, () =>
    withDirectory(async (directory) => {
      const data = copyFixture(RELEASE, name, directory);
      const storage = await SqliteNodeStorage.open({ data, ...readStoredNode(data)!.identity });
      const region = storage.region(1)!;
      const index = region.confStateIndex() + 1;
      const upgrades = [{ index, versions: { ...NO_VERSIONS, ...versions } }];
      const members = { ...region.members(), upgrades };
      await region.saveConfState(region.initialState().confState, region.lastIndex(), members);
      // A copy of open files has the WAL of a crash.
      const crashed = join(directory, "crashed");
      cpSync(data, crashed, { recursive: true });
      await storage.close();
      await assertRejected(name, crashed, error);
      await assertToolsRefuse(directory, crashed);
    }));
}

for (const name of ["memory", "store"] as const) {
  test(`a newer bootstrap record of the ${name} machine is left unchanged`, () =>
    withDirectory(async (directory) => {
      const data = copyFixture(RELEASE, name, directory);
      const storage = await SqliteNodeStorage.open({ data, ...readStoredNode(data)!.identity });
      const record = JSON.parse(storage.bootstrapRecord()!);
      await storage.saveBootstrapRecord(JSON.stringify({ ...record, version: 99 }));
      const crashed = join(directory, "crashed");
      cpSync(data, crashed, { recursive: true });
      await storage.close();
      await assertRejected(name, crashed, /bootstrap record.*version 99.*run the release that/);
      await assertToolsRefuse(directory, crashed);
    }));
}

test("a newer session record is reported, even if its other fields are unreadable", () =>
  withDirectory(async (directory) => {
    const data = copyFixture(RELEASE, "sqlite", directory);
    const sql = "UPDATE _flaredb_sessions SET value = x'086342ff' WHERE key LIKE 'session/%'";
    execute(join(data, "app.db"), sql);
    const { sqliteBuild } = readFixture<{ sqliteBuild: string }>(RELEASE, "manifest.json");
    const opening = OPEN.sqlite(data, { compatibleBuilds: [sqliteBuild] });
    await assert.rejects(opening, /session \d+ has format version 99.*run the release/);
  }));

/** Replaces text in the metadata of a snapshot file, and corrects its checksum. */
function editSnapshot(path: string, from: string, to: string): Buffer {
  const file = readFileSync(path);
  const stateBytes = Number(file.readBigUInt64LE(file.length - 16));
  const end = Buffer.from(file.toString("latin1", stateBytes).replace(from, to), "latin1");
  end.writeUInt32LE(crc32(end.subarray(0, -4)), end.length - 4);
  return Buffer.concat([file.subarray(0, stateBytes), end]);
}

// A durable machine would delete the file as obsolete.
for (const name of ["memory", "store"] as const) {
  test(`a newer snapshot file is not deleted by the ${name} machine`, () =>
    withDirectory(async (directory) => {
      const source = join(copyFixture(RELEASE, "memory", join(directory, "source")), "snapshots");
      const [file] = readdirSync(source);
      const data = copyFixture(RELEASE, name, directory);
      mkdirSync(join(data, "snapshots"), { recursive: true });
      const newer = editSnapshot(join(source, file), '{"version":1,', '{"version":99,');
      writeFileSync(join(data, "snapshots", file), newer);
      if (name === "memory") await assertToolsRefuse(directory, data);
      await assertRejected(name, data, /format version 99/, "snapshots");
    }));
}

integrationTest(
  "an unknown field of a snapshot file is ignored",
  () =>
    withDirectory(async (directory) => {
      const data = copyFixture(RELEASE, "memory", directory);
      const path = join(data, "snapshots", readdirSync(join(data, "snapshots"))[0]);
      writeFileSync(path, editSnapshot(path, "{", '{"unknown":true,'));
      const { node, words } = await OPEN.memory(data);
      await node.stop();
      assert.ok((await words()).length > 0);
    }),
);

/** Replaces text in a backup, and corrects its checksum. */
function editBackup(file: string, from: string, to: string): void {
  const text = readFileSync(file).subarray(0, -32).toString("latin1").replace(from, to);
  const content = Buffer.from(text, "latin1");
  writeFileSync(file, Buffer.concat([content, createHash("sha256").update(content).digest()]));
}

for (
  const [from, to, error] of [
    ['{"version":3,', '{"version":9,', /version must be \d+: found 9/],
    ['"libraryVersion":0', '"libraryVersion":9', /is at library version 9/],
  ] as const
) {
  test(`a backup with ${to} is not restored`, () =>
    withDirectory(async (directory) => {
      const file = copyFixture(RELEASE, "memory.backup", directory);
      editBackup(file, from, to);
      const before = checksumsOf(directory);
      const data = join(directory, "data");
      await assert.rejects(restoreBackup({ from: file, data, id: 1, voters: [1] }), error);
      assert.deepEqual(checksumsOf(directory), before);
    }));
}

for (
  const [from, to] of [
    ['"versions":{"version":1', '"versions":{"version":9'],
    ['"libraryVersion":0', '"libraryVersion":9'],
  ]
) {
  integrationTest(
    `a server's backup has its versions, and with ${to} is neither restored nor exported`,
    () =>
      withDirectory(async (directory) => {
        const file = join(directory, "backup");
        const server = await openStore(copyFixture(RELEASE, "store", directory));
        const client = new EtcdClient({ endpoints: server.endpoints });
        try {
          await server.ready;
          await saveBackup(client, file);
        } finally {
          client.close();
          await server[Symbol.asyncDispose]();
        }
        editBackup(file, from, to);
        const target = join(directory, "new");
        await assertRefused(directory, "snapshot", "restore", file, "--data-dir", target);
        await assert.rejects(exportEtcdSnapshot(file, target), /version 9, but this release/);
      }),
  );
}

for (
  const [kind, pattern] of Object.entries({
    head: /\.head$/,
    "full backup": /\/full\//,
    segment: /\/log\//,
  })
) {
  test(`a continuous backup with a newer ${kind} is not restored`, () =>
    withDirectory(async (directory) => {
      const from = copyFixture(RELEASE, "sql-continuous", directory);
      const path = join(from, Object.keys(checksumsOf(from)).findLast((it) => pattern.test(it))!);
      // The preamble has the version at byte 8, and its checksum at byte 49.
      const object = readFileSync(path).fill(99, 8, 9);
      createHash("sha256").update(object.subarray(0, 49)).digest().copy(object, 49, 0, 16);
      writeFileSync(path, object);
      const before = checksumsOf(directory);
      await assert.rejects(
        restoreBackup({ from, data: join(directory, "data"), id: 1, voters: [1] }),
        /has version 99; run the release that wrote it/,
      );
      assert.deepEqual(checksumsOf(directory), before);
    }));
}
