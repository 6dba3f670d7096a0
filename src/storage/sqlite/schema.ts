/**
 * Schema, format version and row key encoding of `raft.db`.
 *
 * Each region is assigned a *slot*, a small integer, when it is created. A log row's key is `slot
 * << 46 | index`, which keeps a region's rows adjacent and ordered in one B-tree without a
 * secondary index. This limits a node to {@linkcode SLOT_MAX} regions and log indexes to {@linkcode
 * INDEX_MAX} (22 years at 100,000 entries per second). The key is computed in SQL because it does
 * not fit in a JavaScript number.
 *
 * @module
 */

/** Largest log index that the SQLite storage supports: 2^46-1. */
export const INDEX_MAX: number = 2 ** 46 - 1;

/** Largest region slot, and thus the maximum number of regions per database: 2^17-1. */
export const SLOT_MAX: number = 2 ** 17 - 1;

/** SQL expression that builds a row key from two parameters: region slot and log index. */
export const KEY_SQL = "((? << 46) | ?)";

/** SQL expression that extracts the region slot from a row key. */
export const KEY_SLOT_SQL = "(key >> 46)";

/** SQL expression that extracts the log index from a row key. */
export const KEY_INDEX_SQL = `(key & ${INDEX_MAX})`;

/** SQLite `application_id` that identifies a Raft log database ("flrd"). */
export const APPLICATION_ID = 0x666c7264;

/**
 * On-disk format version. Databases with any other version are rejected. See
 * `docs/reference/formats.md` before changing it.
 */
export const FORMAT_VERSION = 5;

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
    facts TEXT NOT NULL,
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
  `CREATE TABLE raft_tombstone (
    region_id INTEGER PRIMARY KEY,
    peer_id INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
  `CREATE TABLE node_bootstrap (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    bootstrap TEXT NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT`,
  // This view exists only for inspecting the log with the sqlite3 shell.
  `CREATE VIEW raft_log_by_region AS
    SELECT region_id, ${KEY_INDEX_SQL} AS "index", term, type, command, context, raft_log.checksum
    FROM raft_log LEFT JOIN raft_state ON slot = ${KEY_SLOT_SQL}`,
];
