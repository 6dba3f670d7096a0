import assert from "node:assert/strict";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { createConfState, createEntry } from "../../../src/raft/mod.ts";
import { StorageError } from "../../../src/storage/mod.ts";
import type { RegionState } from "../../../src/storage/region_state.ts";
import { type SqlValue, whileConnected } from "../../../src/base/sqlite.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import {
  decodeRegion,
  encodeRegion,
  entryChecksum,
  REGION_COLUMNS,
} from "../../../src/storage/sqlite/rows.ts";
import { FORMAT_VERSION } from "../../../src/storage/sqlite/schema.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

const identity = { cluster: "tests", id: 1 };
const ENTRIES = 200;

/** Creates a storage of two regions, with a snapshot each, and closes it. */
async function populate(directory: string): Promise<void> {
  const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
  for (const regionId of [1, 2]) {
    const region = await storage.createRegion({ regionId, peerId: regionId * 10 });
    const confState = createConfState({ voters: [10, 20] });
    const snapshot = { metadata: { index: 5, term: 1, confState }, data: new Uint8Array(50) };
    const entries = Array.from({ length: ENTRIES }, (_, i) => {
      const command = new TextEncoder().encode(`command ${regionId}.${i + 6}.`.repeat(4));
      return createEntry({ index: i + 6, term: 2, command });
    });
    const hardState = { currentTerm: 2, votedFor: 10, commitIndex: 100 };
    await region.append({ snapshot, entries, hardState });
  }
  await storage.close();
}

function execute(directory: string, ...statements: string[]): void {
  const database = new DatabaseSync(join(directory, "raft.db"));
  for (const sql of statements) database.prepare(sql).all();
  database.close();
}

/** Asserts that opening fails without modifying the database, and returns the error. */
async function expectOpenError(
  directory: string,
  options: Partial<typeof identity> = {},
): Promise<StorageError> {
  const path = join(directory, "raft.db");
  const before = readFileSync(path);
  const error = await SqliteNodeStorage.open({ data: directory, ...identity, ...options }).then(
    async (storage) => {
      await storage.close();
      throw new Error("the storage opened");
    },
    (error) => error,
  );
  assert.ok(error instanceof StorageError, String(error));
  assert.ok(readFileSync(path).equals(before), "raft.db is not altered");
  return error;
}

test("open detects a flipped bit in raft_log and names the row", () =>
  withDirectory(async (directory) => {
    await populate(directory);
    const path = join(directory, "raft.db");
    const file = readFileSync(path);
    const offset = file.indexOf("command 2.77.");
    assert.ok(offset > 0);
    file[offset + 20] ^= 0x04;
    writeFileSync(path, file);
    const error = await expectOpenError(directory);
    assert.equal(error.code, "STORAGE_CORRUPT");
    assert.match(
      error.message,
      /raft\.db.*row of region 2, index 77 in raft_log.*checksum.*backup/,
    );
  }));

const KEY_2 = "(2 << 46)";
const CORRUPTIONS: [description: string, sql: string, message: RegExp][] = [
  [
    "a missing row",
    `DELETE FROM raft_log WHERE key = ${KEY_2} + 50`,
    /region 2 has a gap.*51 .*49/,
  ],
  ["a missing first row", `DELETE FROM raft_log WHERE key = ${KEY_2} + 6`, /region 2 has a gap/],
  [
    "missing rows at the end",
    `DELETE FROM raft_log WHERE key > ${KEY_2} + 150`,
    /region 2 ends at index 150 of term 2 .* up to index 205/,
  ],
  ["an empty log", "DELETE FROM raft_log", /region 1 ends at index 5 /],
  [
    "an extra row at the end",
    `INSERT INTO raft_log SELECT key + 1, term, type, command, context, checksum FROM raft_log ` +
    `WHERE key = ${KEY_2} + 205`,
    /region 2, index 206 .*checksum/,
  ],
  ["a changed term", `UPDATE raft_log SET term = 3 WHERE key = ${KEY_2} + 9`, /region 2, index 9 /],
  ["a changed type", `UPDATE raft_log SET type = 1 WHERE key = ${KEY_2} + 9`, /region 2, index 9 /],
  [
    "an added context",
    `UPDATE raft_log SET context = x'' WHERE key = ${KEY_2} + 9`,
    /region 2, index 9 .*checksum/,
  ],
  [
    "a row copied from another index",
    `UPDATE raft_log SET command = (SELECT command FROM raft_log WHERE key = ${KEY_2} + 10), ` +
    `checksum = (SELECT checksum FROM raft_log WHERE key = ${KEY_2} + 10) WHERE key = ${KEY_2} + 9`,
    /region 2, index 9 .*checksum/,
  ],
  [
    "a row of an unknown region",
    `UPDATE raft_log SET key = (9 << 46) + 1 WHERE key = ${KEY_2} + 205`,
    /slot 9/,
  ],
  [
    "a term beyond 2^53",
    `UPDATE raft_log SET term = 1 << 60 WHERE key = ${KEY_2} + 9`,
    /too large/,
  ],
  [
    "a changed vote",
    "UPDATE raft_state SET voted_for = 20 WHERE region_id = 1",
    /row of region 1 .*raft_state fails its checksum/,
  ],
  [
    "a changed configuration",
    `UPDATE raft_state SET conf_state = '{"voters":[10]}' WHERE region_id = 1`,
    /row of region 1 .*checksum/,
  ],
  ["a lost region", "DELETE FROM raft_state WHERE region_id = 2", /index 6 for the unknown slot 2/],
  ["a lost snapshot", "DELETE FROM raft_snapshot WHERE slot = 2", /snapshot of region 2.* missing/],
  [
    "a changed snapshot",
    "UPDATE raft_snapshot SET data = zeroblob(49) WHERE slot = 2",
    /snapshot of region 2.* checksum/,
  ],
  ["a changed identity", "UPDATE node_identity SET node_id = 2", /node_identity .*checksum/],
];

for (const [description, sql, message] of CORRUPTIONS) {
  test(`open detects ${description}`, () =>
    withDirectory(async (directory) => {
      await populate(directory);
      execute(directory, sql);
      const error = await expectOpenError(directory);
      assert.equal(error.code, "STORAGE_CORRUPT");
      assert.match(error.message, message);
    }));
}

/** Region states that are inconsistent even though their checksum is valid. */
const STATES: [
  description: string,
  change: (state: RegionState) => Partial<RegionState>,
  RegExp,
][] = [
  [
    "a commit index beyond the log",
    ({ hardState }) => ({ hardState: { ...hardState, commitIndex: 206 } }),
    /region 1 has a commit index of 206.* between 5 and its last index 205/,
  ],
  [
    "a commit index before the truncated index",
    ({ hardState }) => ({ hardState: { ...hardState, commitIndex: 4 } }),
    /region 1 has a commit index of 4/,
  ],
  ["a configuration beyond the log", () => ({ confStateIndex: 999 }), /configuration index of 999/],
  ["a truncated index beyond the log", () => ({ truncatedIndex: 999 }), /truncated index of 999/],
  [
    "a last term that does not match the log",
    () => ({ lastTerm: 3 }),
    /ends at index 205 of term 2/,
  ],
];

for (const [description, change, message] of STATES) {
  test(`open detects ${description}`, () =>
    withDirectory(async (directory) => {
      await populate(directory);
      const database = new DatabaseSync(join(directory, "raft.db"));
      const select = database.prepare(`SELECT ${REGION_COLUMNS} FROM raft_state WHERE slot = 1`);
      const row = decodeRegion(Object.values(select.get() ?? {}) as SqlValue[]);
      assert.ok(row !== undefined);
      const state = { ...row.state, ...change(row.state) };
      database
        .prepare(`REPLACE INTO raft_state VALUES (${REGION_COLUMNS.map(() => "?")})`)
        .run(...encodeRegion(row, state));
      database.close();
      const error = await expectOpenError(directory);
      assert.equal(error.code, "STORAGE_CORRUPT");
      assert.match(error.message, message);
    }));
}

test("open detects a decreasing term in the log", () =>
  withDirectory(async (directory) => {
    await populate(directory);
    const command = new Uint8Array(3);
    const database = new DatabaseSync(join(directory, "raft.db"));
    database
      .prepare(`UPDATE raft_log SET term = 1, command = ?, checksum = ? WHERE key = ${KEY_2} + 9`)
      .run(command, entryChecksum(2, 9, 1, 0, command, undefined));
    database.close();
    assert.match(
      (await expectOpenError(directory)).message,
      /region 2 has term 1 at index 9 after term 2/,
    );
  }));

test("compacted rows left at close are accepted on open and then deleted", () =>
  withDirectory(async (directory) => {
    await populate(directory);
    let storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    await storage.region(2)?.compact(150);
    // Rows are deleted by later transactions, and closing does not wait for them.
    await storage.close();
    storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    assert.equal(storage.region(2)?.firstIndex(), 151);
    await storage.region(2)?.append({});
    await storage.close();
    const database = new DatabaseSync(join(directory, "raft.db"), { readOnly: true });
    const left = database.prepare(
      `SELECT count(*) AS n FROM raft_log_by_region WHERE region_id = 2`,
    );
    assert.equal(left.get()?.n, 55);
    database.close();
  }));

test("the data of another node or cluster is rejected and left unchanged", () =>
  withDirectory(async (directory) => {
    await populate(directory);
    const node = await expectOpenError(directory, { cluster: "tests", id: 2 });
    assert.equal(node.code, "STORAGE_IDENTITY");
    assert.match(node.message, /belongs to node 1 of cluster "tests", not to node 2/);
    const cluster = await expectOpenError(directory, {
      cluster: "other",
      id: 1,
    });
    assert.equal(cluster.code, "STORAGE_IDENTITY");
  }));

test("older and newer format versions are rejected with advice and left unchanged", () =>
  withDirectory(async (directory) => {
    await populate(directory);
    for (const version of [1, FORMAT_VERSION + 1]) {
      execute(directory, `PRAGMA user_version = ${version}`);
      const error = await expectOpenError(directory);
      assert.equal(error.code, "STORAGE_FORMAT");
      assert.match(
        error.message,
        new RegExp(`format version ${version},.*: run the release that wrote it$`),
      );
    }
  }));

test("the database of another application is rejected and left unchanged", () =>
  withDirectory(async (directory) => {
    execute(directory, "CREATE TABLE theirs (id INTEGER PRIMARY KEY)");
    const error = await expectOpenError(directory);
    assert.equal(error.code, "STORAGE_FORMAT");
    assert.match(error.message, /another application/);
  }));

test("a file that is not a database is rejected and left unchanged", () =>
  withDirectory(async (directory) => {
    writeFileSync(join(directory, "raft.db"), "this is not a database ".repeat(500));
    const error = await expectOpenError(directory);
    assert.equal(error.code, "STORAGE_CORRUPT");
    assert.match(error.message, /not a database/);
  }));

test("the error for a corrupt lock file advises removing it", () =>
  withDirectory(async (directory) => {
    await (await SqliteNodeStorage.open({ data: directory, ...identity })).close();
    const lock = join(directory, "lock.db");
    writeFileSync(lock, "x".repeat(5_000));
    await assert.rejects(SqliteNodeStorage.open({ data: directory, ...identity }), {
      code: "STORAGE_CORRUPT",
      message: /lock\.db as it is corrupt: it holds no data; remove it/,
    });
    rmSync(lock);
    await (await SqliteNodeStorage.open({ data: directory, ...identity })).close();
  }));

test("a data directory path that is a file is rejected", () =>
  withDirectory(async (directory) => {
    const path = join(directory, "file");
    writeFileSync(path, "");
    await assert.rejects(SqliteNodeStorage.open({ data: path, ...identity }), {
      code: "STORAGE_IO",
      message: /not a directory/,
    });
  }));

test("a missing directory is created, with its parents", () =>
  withDirectory(async (parent) => {
    const directory = join(parent, "a", "b");
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    assert.deepEqual(storage.regionIds(), []);
    await storage.close();
    assert.ok(existsSync(join(directory, "raft.db")));
    assert.deepEqual(readdirSync(directory).sort(), ["lock.db", "raft.db"]);
  }));

const root = process.getuid?.() === 0;
test("a read-only directory is rejected", {
  skip: root ? "root may write everywhere" : process.platform === "win32",
}, () =>
  withDirectory(async (parent) => {
    const directory = join(parent, "data");
    mkdirSync(directory);
    await populate(directory);
    chmodSync(directory, 0o500);
    try {
      assert.equal((await expectOpenError(directory)).code, "STORAGE_READ_ONLY");
    } finally {
      chmodSync(directory, 0o700);
    }
  }));

test("open recovers from a crash during database creation", () =>
  withDirectory(async (directory) => {
    const [made, left] = [join(directory, "made.db"), join(directory, "left")];
    const database = new DatabaseSync(made);
    for (const sql of ["PRAGMA cache_size = 5", "CREATE TABLE t (x)", "DROP TABLE t", "BEGIN"]) {
      database.exec(sql);
    }
    // Overflow the page cache, so that uncommitted pages reach the file and need a rollback.
    database.exec("CREATE TABLE t (x)");
    for (let i = 0; i < 100; i++) database.exec("INSERT INTO t VALUES (zeroblob(3000))");
    mkdirSync(left);
    copyFileSync(made, join(left, "raft.db"));
    copyFileSync(`${made}-journal`, join(left, "raft.db-journal"));
    database.close();
    const storage = await SqliteNodeStorage.open({ data: left, ...identity });
    assert.deepEqual(storage.regionIds(), []);
    await storage.createRegion({ regionId: 1, peerId: 1 });
    await storage.close();
    assert.deepEqual(readdirSync(left).sort(), ["lock.db", "raft.db"]);
  }));

test("invalid options are rejected before anything is created", () =>
  withDirectory(async (parent) => {
    const directory = join(parent, "data");
    const wrong = [
      { data: "" },
      { cluster: "", id: 1 },
      { cluster: "x".repeat(129), id: 1 },
      { cluster: "tests", id: 0 },
      { cluster: "tests", id: 1.5 },
      { cacheBytesMax: -1 },
      { transactionBytesMax: 0 },
      { checkpointBytes: Number.NaN },
      { databaseBytesMax: 100 },
    ];
    for (const option of wrong) {
      await assert.rejects(
        SqliteNodeStorage.open({ data: directory, ...identity, ...option }),
        { code: "STORAGE_OPTION" },
        JSON.stringify(option),
      );
    }
    assert.equal(existsSync(directory), false);
  }));

test("a connection uses the configured busy timeout, and none by default", () => {
  for (const busyTimeoutMs of [undefined, 7]) {
    whileConnected(":memory:", { busyTimeoutMs }, (database) => {
      assert.deepEqual(database.prepare("PRAGMA busy_timeout").all(), [[busyTimeoutMs ?? 0]]);
    });
  }
});
