/**
 * The check of a whole store: every row's checksum, and that the tables fit each other, so that no
 * damage can hide a row or show an older one in its place. It reads every page once, with bounded
 * memory.
 *
 * Whether `current` leads to the newest row of every key is seen without sorting or random access:
 * every row of `history` but the newest of its key is the `previous` one of exactly one other, so the
 * rows less the previous ones must be what `current` lists. They are compared as sums of hashes, to
 * which `meta` adds what the rows had that compaction has removed.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { freeBytes } from "../../base/free_bytes.ts";
import { RaftError } from "../../raft/mod.ts";
import { Database, databaseError, isDamage, type Query, reasonOf } from "../sqlite/database.ts";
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

/** Takes what was found to be wrong, as a clause. May throw to end the check. */
export type ReportDamage = (found: string) => void;

/** How large a store is. */
export interface StoreSize {
  /** Its counters, where they are sound. */
  readonly meta: Meta | undefined;
  /** Rows of `history`: versions of keys, tombstones included. */
  readonly versions: number;
  /** Rows of `current`: keys that exist or existed. */
  readonly keys: number;
}

/** Pages are read once, in order. */
const CACHE_BYTES = 1024 * 1024;

/**
 * Checks what is stored at `path`, if anything, through a connection that alters nothing.
 *
 * @throws KvCorruptError naming the first damage
 * @throws KvStorageError when it cannot be read
 */
export function checkStored(path: string): void {
  if (!existsSync(path) || statSync(path).size === 0) return;
  // A crash interrupted its creation, before any table was there.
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
 * Checks all tables of a store of the layout this version writes.
 *
 * @throws what `report` throws, and the driver's errors that do not say that data is damaged
 */
export function checkTables(database: Database, report: ReportDamage): StoreSize {
  const changed = database.changedTables(TABLES);
  for (const name of changed) report(`the definition of ${name} is damaged`);
  // Our queries may name what these tables no longer have.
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
    report("the rows of current do not lead to the newest rows of history");
  }
  return { meta, versions: history?.rows ?? 0, keys: current?.rows ?? 0 };
}

function attempt<T>(report: ReportDamage, step: () => T): T | undefined {
  try {
    return step();
  } catch (error) {
    if (error instanceof KvCorruptError) report(error.found);
    else if (isDamage(error)) report(`a read fails: ${reasonOf(error)}`);
    else throw error;
    return undefined;
  }
}

/** What was read of a table: how many rows, and the sum of the hashes of the newest ones. */
interface Summary {
  readonly rows: number;
  readonly newest: number;
}

/** Rows that are read at a time: each may hold a value of many bytes. */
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
  report: ReportDamage,
): Summary {
  let [rows, newest, last, revision] = [0, 0, 0, 0];
  for (const row of pagesOf(database.query(HISTORY_SQL, HISTORY_TYPES), 0)) {
    const [sequence, previous, ownRevision, checksum, sound, key, lease, value] = row;
    const ofKey = keyChecksum(key);
    if (sound !== 1 || historyChecksum(ofKey, ownRevision, lease, value) !== checksum) {
      report(`row ${sequence} of history fails its checksum`);
    }
    // Compaction removes rows; without one there are no gaps.
    if (meta !== undefined && meta.compactedRevision < 1 && sequence !== last + 1) {
      report(`row ${sequence} of history follows row ${last}: those between are missing`);
    }
    if (previous >= sequence || ownRevision < revision) {
      report(`row ${sequence} of history contradicts the rows before it`);
    }
    newest = (newest + linksOf(sequence, previous, ofKey)) | 0;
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

function checkCurrent(database: Database, report: ReportDamage): Summary {
  let [rows, newest] = [0, 0];
  let last: Uint8Array | undefined;
  const query = database.query(CURRENT_SQL, CURRENT_TYPES);
  for (const [key, sequence, sound, , hasLease] of pagesOf(query, new Uint8Array(0))) {
    if (sound !== 1 || hasLease !== 1) {
      report(`the row of current that leads to row ${sequence} of history fails its checksum`);
    }
    if (last !== undefined && compareBytes(last, key) >= 0) {
      report(`the row of current that leads to row ${sequence} of history is out of order`);
    }
    newest = (newest + linkHash(sequence, keyChecksum(key))) | 0;
    last = key;
    rows++;
  }
  return { rows, newest };
}

/** Whether the index of leases leads to the same rows of `current` as the table itself. */
function checkLeaseIndex(database: Database, report: ReportDamage): void {
  const sum = "SELECT count(*), total(c.sequence % 1000003) FROM current c";
  const [byTable, byIndex] = [
    // The plus keeps SQLite from the index: a table without row ids ignores NOT INDEXED.
    `${sum} WHERE +c.lease IS NOT NULL`,
    // What the index itself has as leases; IS NOT NULL would take it for granted.
    `${sum} INDEXED BY current_lease WHERE c.lease BETWEEN ${-(2n ** 63n)} AND ${2n ** 63n - 1n}`,
  ].map((sql) => database.query(sql, ["integer", "integer"]).first()!.join());
  if (byTable !== byIndex) report("the index of the leases does not fit the table current");
}

/** All rows of a query that goes on after the key in the first column of the last row. */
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
