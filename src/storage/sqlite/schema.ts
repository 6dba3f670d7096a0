/**
 * The layout of `raft.db`: its tables, their versions, and how a log entry's region and index are
 * packed into one integer key.
 *
 * Every region has a *slot*, a small integer given to it when it is created. A log row's key is
 * `slot << 46 | index`: the rows of a region lie together, in order, in one B-tree without a second
 * index. This limits a node to {@linkcode SLOT_MAX} regions and an index to {@linkcode INDEX_MAX}
 * (22 years at 100,000 entries a second). SQLite computes the key from the two numbers, as it does
 * not fit into a JavaScript number.
 *
 * @module
 */

import type { Connection } from "../../base/sqlite.ts";

/** The largest index an entry may have here: 2^46-1. */
export const INDEX_MAX: number = 2 ** 46 - 1;

/** The largest slot: 2^17-1 regions fit into one database. */
export const SLOT_MAX: number = 2 ** 17 - 1;

/** The key of the slot and the index that are bound in its place, in this order. */
export const KEY_SQL = "((? << 46) | ?)";

/** The slot in a key. */
export const KEY_SLOT_SQL = "(key >> 46)";

/** The index in a key. */
export const KEY_INDEX_SQL = `(key & ${INDEX_MAX})`;

/** Marks the file as ours in SQLite's header ("flrd"). */
export const APPLICATION_ID = 0x666c7264;

/** The version of the format that this code reads and writes; all others are refused. */
export const FORMAT_VERSION = 1;

/** The statements that create the tables. */
export const TABLES: readonly string[] = [
  `CREATE TABLE node_identity (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    cluster_id TEXT NOT NULL,
    node_id INTEGER NOT NULL,
    format_version INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
  `CREATE TABLE raft_state (
    slot INTEGER PRIMARY KEY,
    region_id INTEGER NOT NULL UNIQUE,
    peer_id INTEGER NOT NULL,
    current_term INTEGER NOT NULL,
    voted_for INTEGER NOT NULL,
    commit_index INTEGER NOT NULL,
    conf_state TEXT NOT NULL,
    conf_state_index INTEGER NOT NULL,
    members TEXT NOT NULL,
    truncated_index INTEGER NOT NULL,
    truncated_term INTEGER NOT NULL,
    last_index INTEGER NOT NULL,
    last_term INTEGER NOT NULL,
    lost_term INTEGER NOT NULL,
    snapshot TEXT,
    checksum INTEGER NOT NULL
  ) STRICT`,
  `CREATE TABLE raft_log (
    key INTEGER PRIMARY KEY,
    term INTEGER NOT NULL,
    type INTEGER NOT NULL,
    command BLOB NOT NULL,
    context BLOB,
    checksum INTEGER NOT NULL
  ) STRICT`,
  `CREATE TABLE raft_snapshot (
    slot INTEGER PRIMARY KEY,
    "index" INTEGER NOT NULL,
    data BLOB NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
  `CREATE TABLE node_bootstrap (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    bootstrap TEXT NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
  // For people with the sqlite3 shell.
  `CREATE VIEW raft_log_by_region AS
    SELECT region_id, ${KEY_INDEX_SQL} AS "index", term, type, command, context, raft_log.checksum
    FROM raft_log LEFT JOIN raft_state ON slot = ${KEY_SLOT_SQL}`,
];

/** Creates the tables of an empty database, within the caller's transaction. */
export function createTables(database: Connection): void {
  for (const sql of TABLES) database.run(sql);
  database.run(`PRAGMA application_id = ${APPLICATION_ID}`);
  database.run(`PRAGMA user_version = ${FORMAT_VERSION}`);
}
