/**
 * Full consistency check of the store. Verifies every row checksum and cross-checks the tables, so
 * that corruption cannot hide a row or expose a stale one. Reads each page once, with bounded
 * memory.
 *
 * Checking that `current` references each key's latest version needs no sorting or random access.
 * Every other `history` row is the `previous` of exactly one row, so all rows minus all `previous`
 * rows must equal the rows in `current`. The two sets are compared as sums of hashes, and `meta`
 * supplies the contribution of compacted rows.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { freeBytes } from "../../base/free_bytes.ts";
import { RaftError } from "../../raft/mod.ts";
import { Database, databaseError, isCorruption, type Query, reasonOf } from "../sqlite/database.ts";
import type { ColumnType, Row } from "../sqlite/columns.ts";
import { KvCorruptError } from "../model/errors.ts";
import { compareBytes } from "../model/key_range.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { linkHash, linksOf } from "../mvcc/purge.ts";
import {
  CURRENT_SUM_SQL,
  HISTORY_SUM_SQL,
  historyChecksum,
  keyChecksum,
} from "../sqlite/row_checksum.ts";
import { isEmpty, type Meta, readMeta, readRecords, TABLES } from "../sqlite/schema.ts";

/** Receives a description of each problem found. May throw to abort the check. */
export type ReportCorruption = (found: string) => void;

/** Counters and row counts collected by the consistency check. */
export interface StoreSize {
  /** Store counters, or undefined if they are corrupt. */
  readonly meta: Meta | undefined;
  /** Rows of `history`: versions of keys, tombstones included. */
  readonly versions: number;
  /** Rows of `current`: keys that exist or existed. */
  readonly keys: number;
}

/** Page cache size for the check. Pages are read once, so it can be small. */
const CACHE_BYTES = 1024 * 1024;

/**
 * Checks the store at `path`, if it exists, over a read-only connection.
 *
 * @throws KvCorruptError describing the first corruption found.
 * @throws KvStorageError if the database cannot be read.
 */
export function checkStored(path: string): void {
  if (!existsSync(path) || statSync(path).size === 0) return;
  // A rollback journal means that a crash interrupted creation, before any table existed.
  if (existsSync(`${path}-journal`)) return;
  const database = new Database(path, {
    cacheBytes: CACHE_BYTES,
    synchronous: "normal",
    readOnly: true,
  });
  try {
    if (isEmpty(database)) return;
    checkTables(database, (found) => {
      throw new KvCorruptError(path, found);
    });
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    throw databaseError("read", path, cause);
  } finally {
    database.close();
  }
}

/**
 * Checks all tables of a database with the current schema version. Propagates errors from `report`,
 * and driver errors that do not indicate corruption.
 */
export function checkTables(database: Database, report: ReportCorruption): StoreSize {
  const changed = database.changedTables(TABLES);
  for (const name of changed) report(`the definition of ${name} is corrupt`);
  // The remaining queries may reference columns that a corrupt schema lacks.
  if (changed.length > 0) return { meta: undefined, versions: 0, keys: 0 };
  const meta = attempt(report, () => readMeta(database));
  attempt(report, () => readRecords(database, "node_state"));
  attempt(report, () => readRecords(database, "auth"));
  attempt(report, () => readLeases(database));
  attempt(report, () => readAlarms(database));
  attempt(report, () => checkLeaseIndex(database, report));
  const history = attempt(report, () => checkHistory(database, meta, report));
  const current = attempt(report, () => checkCurrent(database, report));
  const sums = [history?.newest, current?.newest, meta?.purgedLinks];
  if (!sums.includes(undefined) && (sums[0]! + sums[2]! | 0) !== sums[1]) {
    report("table current does not reference the latest rows of table history");
  }
  return { meta, versions: history?.rows ?? 0, keys: current?.rows ?? 0 };
}

function attempt<T>(report: ReportCorruption, step: () => T): T | undefined {
  try {
    return step();
  } catch (error) {
    if (error instanceof KvCorruptError) report(error.found);
    else if (isCorruption(error)) report(`a read failed: ${reasonOf(error)}`);
    else throw error;
    return undefined;
  }
}

/** Result of a table scan: the row count, and the hash sum of each key's latest version. */
interface Summary {
  readonly rows: number;
  readonly newest: number;
}

/** Rows per query. Kept small because values can be large. */
const PAGE_ROWS = 64;

const HISTORY_SQL = `SELECT h.sequence, h.previous, h.revision, h.checksum,
  h.sum = ${HISTORY_SUM_SQL} AND h.jump < h.sequence, h.key, h.lease, h.value,
  h.create_revision, h.version, h.jump, h.ordinal
  FROM history h WHERE h.sequence > ? ORDER BY h.sequence LIMIT ${PAGE_ROWS}`;
const HISTORY_TYPES = [
  "integer",
  "integer",
  "integer",
  "integer",
  "integer",
  "bytes",
  "bytes?",
  "bytes",
  "integer",
  "integer",
  "integer",
  "integer",
] as const;
const CURRENT_SQL = `SELECT c.key, c.sequence, c.sum = ${CURRENT_SUM_SQL}, c.version,
  typeof(c.lease) IN ('null', 'integer') FROM current c WHERE c.key > ?
  ORDER BY c.key LIMIT ${PAGE_ROWS}`;
const CURRENT_TYPES = ["bytes", "integer", "integer", "integer", "integer"] as const;

function checkHistory(
  database: Database,
  meta: Meta | undefined,
  report: ReportCorruption,
): Summary {
  let [rows, newest, last, revision] = [0, 0, 0, 0];
  for (const row of pagesOf(database.query(HISTORY_SQL, HISTORY_TYPES), 0)) {
    const [sequence, previous, ownRevision, checksum, valid, key, lease, value] = row;
    const keyCrc = keyChecksum(key);
    if (valid !== 1 || historyChecksum(keyCrc, ownRevision, lease, value) !== checksum) {
      report(`row ${sequence} of history fails its checksum`);
    }
    // Sequence numbers have no gaps until the first compaction.
    if (meta !== undefined && meta.compactedRevision < 1 && sequence !== last + 1) {
      report(`row ${sequence} of history follows row ${last}: the rows in between are missing`);
    }
    if (previous >= sequence || ownRevision < revision) {
      report(`row ${sequence} of history contradicts the rows before it`);
    }
    newest = (newest + linksOf(sequence, previous, keyCrc)) | 0;
    last = sequence;
    revision = ownRevision;
    rows++;
    freeBytes(value);
  }
  if (meta !== undefined && (last !== meta.sequence || revision > meta.revision)) {
    report(
      `history ends at row ${last} of revision ${revision}, but was written up to row ` +
        `${meta.sequence} of revision ${meta.revision}`,
    );
  }
  return { rows, newest };
}

function checkCurrent(database: Database, report: ReportCorruption): Summary {
  let [rows, newest] = [0, 0];
  let last: Uint8Array | undefined;
  const query = database.query(CURRENT_SQL, CURRENT_TYPES);
  for (const [key, sequence, valid, , hasLease] of pagesOf(query, new Uint8Array(0))) {
    if (valid !== 1 || hasLease !== 1) {
      report(`the row of current that references row ${sequence} of history fails its checksum`);
    }
    if (last !== undefined && compareBytes(last, key) >= 0) {
      report(`the row of current that references row ${sequence} of history is out of order`);
    }
    newest = (newest + linkHash(sequence, keyChecksum(key))) | 0;
    last = key;
    rows++;
  }
  return { rows, newest };
}

/** Checks that the lease index matches the leased rows of the `current` table. */
function checkLeaseIndex(database: Database, report: ReportCorruption): void {
  const sum = "SELECT count(*), total(c.sequence % 1000003) FROM current c";
  const [byTable, byIndex] = [
    // Unary plus forces a table scan, because WITHOUT ROWID tables ignore NOT INDEXED.
    `${sum} WHERE +c.lease IS NOT NULL`,
    // BETWEEN tests the index's stored values. SQLite would skip IS NOT NULL on this partial index.
    `${sum} INDEXED BY current_lease WHERE c.lease BETWEEN ${-(2n ** 63n)} AND ${2n ** 63n - 1n}`,
  ].map((sql) => database.query(sql, ["integer", "integer"]).first()!.join());
  if (byTable !== byIndex) report("the lease index does not match table current");
}

/** Iterates over all rows of a query, using keyset pagination on the first column. */
function* pagesOf<const Types extends readonly [ColumnType, ...ColumnType[]]>(
  query: Query<Types>,
  first: Row<Types>[0],
): Generator<Row<Types>> {
  let last = first;
  for (;;) {
    const rows = query.all(last);
    yield* rows;
    if (rows.length < PAGE_ROWS) return;
    last = rows[rows.length - 1][0] as Row<Types>[0];
  }
}
