/**
 * Schema of the key-value database.
 *
 * - `history`: all key versions in write order, because appending is SQLite's fastest write.
 *   See `history_table.ts`. Its only index is in memory (see `../index/history_index.ts`).
 * - `lease`: active leases.
 * - `alarm`: active alarms.
 * - `auth`: users and roles.
 * - `node_state`: client session records, stored on behalf of the Raft node.
 * - `meta`: one row of counters, written once per transaction.
 *
 * Every row has a checksum that is verified on read (see `row_checksum.ts`).
 *
 * @module
 */

import { TOO_NEW_ADVICE } from "../../../api/internal.ts";
import { Buffer } from "node:buffer";
import { type Database, withKvErrors } from "./database.ts";
import { KvCorruptError, KvStorageError } from "../model/errors.ts";
import { integersChecksum, recordChecksum } from "./row_checksum.ts";

/**
 * Schema statements. `history.record` is last so that reading other columns skips overflow pages.
 */
export const TABLES: readonly string[] = [
  `CREATE TABLE history (
    sequence INTEGER PRIMARY KEY,
    checksum INTEGER NOT NULL,
    record BLOB NOT NULL
  ) STRICT`,
  `CREATE TABLE lease (
    id INTEGER PRIMARY KEY,
    ttl INTEGER NOT NULL,
    granted_index INTEGER NOT NULL,
    owner BLOB NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE alarm (
    member INTEGER NOT NULL,
    type INTEGER NOT NULL,
    checksum INTEGER NOT NULL,
    PRIMARY KEY (member, type)
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE auth (
    key TEXT PRIMARY KEY,
    value BLOB NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE node_state (
    key TEXT PRIMARY KEY,
    value BLOB NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE TABLE meta (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    last_applied INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    compacted_revision INTEGER NOT NULL,
    sequence INTEGER NOT NULL,
    history_sum INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
];

/** Schema version that this build reads and writes, stored in SQLite's `user_version`. */
export const SCHEMA_VERSION = 2;

/**
 * Creates the tables if the database is new. After an error, the caller must close it.
 *
 * @throws KvStorageError if the schema version is unsupported.
 */
export function prepareSchema(database: Database): void {
  if (!isEmpty(database)) return;
  withKvErrors("create the tables", database.path, () => {
    database.begin("immediate");
    for (const sql of TABLES) database.execute(sql);
    database.prepare("INSERT INTO meta VALUES (1, ?, ?, ?, ?, ?, ?)").run(...metaRow(NEW_META, 0));
    database.execute(`PRAGMA user_version=${SCHEMA_VERSION}`);
    database.commit();
  });
}

/**
 * Whether a database has no tables yet.
 *
 * @throws KvStorageError if the schema version is unsupported.
 */
export function isEmpty(database: Database): boolean {
  const [found] = database.query("PRAGMA user_version", ["integer"]).first()!;
  if (found === 0 || found === SCHEMA_VERSION) return found === 0;
  throw new KvStorageError(
    `cannot open ${database.path}: expected schema version ${SCHEMA_VERSION}, found ${found}; ` +
      TOO_NEW_ADVICE,
  );
}

/** Store-wide counters, persisted in the `meta` table. */
export interface Meta {
  lastApplied: number;
  /** Store revision. Starts at 1 and increments with each command that modifies keys. */
  revision: number;
  /** Lowest readable revision, or -1 if the store has never been compacted. */
  compactedRevision: number;
  /** Sequence number of the last `history` row. */
  sequence: number;
}

const NEW_META: Meta = {
  lastApplied: 0,
  revision: 1,
  compactedRevision: -1,
  sequence: 0,
};

/**
 * Reads the store counters, and the `HistoryIndex.sum` of the rows that were committed with them.
 *
 * @throws KvCorruptError if the row is missing or corrupt.
 */
export function readMeta(database: Database): { meta: Meta; historySum: number } {
  const integers = ["integer", "integer", "integer", "integer", "integer", "integer"] as const;
  const row = database.query("SELECT * FROM meta", [...integers, "integer"]).first();
  if (row !== undefined) {
    const [, lastApplied, revision, compactedRevision, sequence, historySum, checksum] = row;
    const meta = { lastApplied, revision, compactedRevision, sequence };
    if (checksum === metaRow(meta, historySum).at(-1)) return { meta, historySum };
  }
  throw new KvCorruptError(database.path, "the row of meta is missing or fails its checksum");
}

/** SQL that updates the `meta` row. {@linkcode metaRow} supplies its parameters. */
export const WRITE_META =
  "UPDATE meta SET last_applied = ?, revision = ?, compacted_revision = ?, " +
  "sequence = ?, history_sum = ?, checksum = ?";

/** Encodes the store counters as a row, with the checksum last. */
export function metaRow(meta: Meta, historySum: number): number[] {
  const counters = [
    meta.lastApplied,
    meta.revision,
    meta.compactedRevision,
    meta.sequence,
    historySum,
  ];
  return [...counters, integersChecksum(...counters)];
}

/** Tables that map a string key to an opaque value. */
export type RecordTable = "auth" | "node_state";

/** Creates or replaces a record, or deletes it if `value` is undefined. */
export type RecordWriter = (key: string, value: Uint8Array | undefined) => void;

/** Prepares the statements that write a record table. */
export function recordWriter(database: Database, table: RecordTable): RecordWriter {
  const write = database.prepare(`INSERT OR REPLACE INTO ${table} VALUES (?, ?, ?)`);
  const remove = database.prepare(`DELETE FROM ${table} WHERE key = ?`);
  return (key, value) =>
    value === undefined ? remove.run(key) : write.run(key, value, recordChecksum(key, value));
}

/**
 * Reads all records of a table in key order.
 *
 * @throws KvCorruptError if a row is corrupt.
 */
export function readRecords(database: Database, table: RecordTable): Map<string, Uint8Array> {
  const records = new Map<string, Uint8Array>();
  const query = database.query(
    // Read keys as BLOBs, because Deno and Node 22 truncate TEXT values at a NUL character.
    `SELECT CAST(key AS BLOB), value, checksum FROM ${table} ORDER BY key`,
    ["bytes", "bytes", "integer"],
  );
  for (const [name, value, checksum] of query.all()) {
    const key = Buffer.from(name).toString();
    if (checksum !== recordChecksum(key, value)) {
      throw new KvCorruptError(
        database.path,
        `the row ${JSON.stringify(key)} of ${table} fails its checksum`,
      );
    }
    records.set(key, value);
  }
  return records;
}
