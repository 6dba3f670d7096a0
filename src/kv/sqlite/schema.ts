/**
 * The tables of the store and the version of their layout.
 *
 * - `history`: every version of every key in the order of writing; rows are appended, which is what
 *   SQLite does fastest. `previous` and `jump` link a version to older ones (see
 *   `../mvcc/version_chain.ts`). A version number of 0 is a tombstone.
 * - `current`: the newest row of each key, tombstones included. One small row a key, so that reads of
 *   the newest revision never meet old versions. Its index leads from a lease to the keys attached.
 * - `lease`: the leases that were granted and neither revoked nor expired.
 * - `alarm`: what members raised an alarm about.
 * - `auth`: users and roles.
 * - `node_state`: what the node keeps in the machine.
 * - `meta`: one row of counters, written once a transaction.
 *
 * Every row has a checksum (see `row_checksum.ts`), checked whenever the row is read.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Database, reasonOf } from "./database.ts";
import { KvCorruptError, KvStorageError } from "../model/errors.ts";
import { integersChecksum, recordChecksum } from "./row_checksum.ts";

/** The value comes last: what is before it is read without the pages that a long one fills. */
export const TABLES: readonly string[] = [
  `CREATE TABLE history (
    sequence INTEGER PRIMARY KEY,
    key BLOB NOT NULL,
    revision INTEGER NOT NULL,
    create_revision INTEGER NOT NULL,
    version INTEGER NOT NULL,
    lease BLOB,
    previous INTEGER NOT NULL,
    jump INTEGER NOT NULL,
    ordinal INTEGER NOT NULL,
    sum INTEGER NOT NULL,
    checksum INTEGER NOT NULL,
    value BLOB NOT NULL
  ) STRICT`,
  `CREATE TABLE current (
    key BLOB PRIMARY KEY,
    sequence INTEGER NOT NULL,
    version INTEGER NOT NULL,
    lease INTEGER,
    sum INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID`,
  `CREATE INDEX current_lease ON current (lease) WHERE lease IS NOT NULL`,
  `CREATE TABLE lease (
    id INTEGER PRIMARY KEY,
    ttl INTEGER NOT NULL,
    renewed_index INTEGER NOT NULL,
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
    purged_sequence INTEGER NOT NULL,
    purged_links INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
];

/** The layout this build writes and reads, kept in SQLite's `user_version`. */
export const SCHEMA_VERSION = 1;

/**
 * Creates the tables in a new database.
 *
 * @throws KvStorageError when it has another layout
 */
export function prepareSchema(database: Database): void {
  if (!isEmpty(database)) return;
  database.begin("immediate");
  try {
    for (const sql of TABLES) database.execute(sql);
    database.prepare("INSERT INTO meta VALUES (1, ?, ?, ?, ?, ?, ?, ?)").run(...metaRow(NEW_META));
    database.execute(`PRAGMA user_version=${SCHEMA_VERSION}`);
    database.commit();
  } catch (cause) {
    database.rollback();
    throw new KvStorageError(
      `Cannot create the tables of ${database.path}: ${reasonOf(cause)}`,
      { cause },
    );
  }
}

/** Whether a database has no tables yet. @throws KvStorageError when its layout is not ours */
export function isEmpty(database: Database): boolean {
  const [found] = database.query("PRAGMA user_version", ["integer"]).first()!;
  if (found === 0 || found === SCHEMA_VERSION) return found === 0;
  throw new KvStorageError(
    `Cannot open ${database.path} as its layout must be of version ${SCHEMA_VERSION}: found ${found}; ` +
      "it was written by another version of this software",
  );
}

/** The counters of the store. */
export interface Meta {
  lastApplied: number;
  /** The main revision: 1 for an empty store, one more with each command that changes something. */
  revision: number;
  /** Reads before it are refused; -1 when nothing was ever compacted. */
  compactedRevision: number;
  /** The row of `history` written last. */
  sequence: number;
  /** Up to which row `history` is rid of what nobody can read any more; see `../mvcc/purge.ts`. */
  purgedSequence: number;
  /** What the rows that were removed would add to the check of the links; see `../verify/consistency.ts`. */
  purgedLinks: number;
}

const NEW_META: Meta = {
  lastApplied: 0,
  revision: 1,
  compactedRevision: -1,
  sequence: 0,
  purgedSequence: 0,
  purgedLinks: 0,
};

/** Reads the counters. @throws KvCorruptError */
export function readMeta(database: Database): Meta {
  const integers = ["integer", "integer", "integer", "integer", "integer", "integer"] as const;
  const row = database.query("SELECT * FROM meta", [...integers, "integer", "integer"]).first();
  if (row !== undefined) {
    const [, lastApplied, revision, compactedRevision, sequence, ...rest] = row;
    const [purgedSequence, purgedLinks, checksum] = rest;
    const counters = { lastApplied, revision, compactedRevision, sequence };
    const meta = { ...counters, purgedSequence, purgedLinks };
    if (checksum === metaRow(meta).at(-1)) return meta;
  }
  throw new KvCorruptError(database.path, "the row of meta is missing or fails its checksum");
}

/** The statement that writes the counters; its values are those of {@linkcode metaRow}. */
export const WRITE_META =
  "UPDATE meta SET last_applied = ?, revision = ?, compacted_revision = ?, " +
  "sequence = ?, purged_sequence = ?, purged_links = ?, checksum = ?";

/** The counters as a row. */
export function metaRow(meta: Meta): number[] {
  const counters = [
    meta.lastApplied,
    meta.revision,
    meta.compactedRevision,
    meta.sequence,
    meta.purgedSequence,
    meta.purgedLinks,
  ];
  return [...counters, integersChecksum(...counters)];
}

/** The tables of records that are read by a name of theirs alone. */
export type RecordTable = "auth" | "node_state";

/** The statement that writes a record to each table; its values are those of {@linkcode recordRow}. */
export const WRITE_RECORD: Readonly<Record<RecordTable, string>> = {
  auth: "INSERT OR REPLACE INTO auth VALUES (?, ?, ?)",
  node_state: "INSERT OR REPLACE INTO node_state VALUES (?, ?, ?)",
};

/** A record and its key, as a row. */
export function recordRow(key: string, value: Uint8Array): [string, Uint8Array, number] {
  return [key, value, recordChecksum(key, value)];
}

/** The records of a table, in the order of their keys. @throws KvCorruptError */
export function readRecords(database: Database, table: RecordTable): Map<string, Uint8Array> {
  const records = new Map<string, Uint8Array>();
  const query = database.query(
    // Names may hold a NUL, where Deno and Node 22 end a text that they read.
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
