/**
 * Full consistency check of the store, which also builds the key index. Verifies every row's
 * checksum, and compares the set of `history` rows with a checksum in `meta`, so that corruption
 * cannot hide a row or expose a stale one. Reads each page once.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { freeBytes } from "../../../api/internal.ts";
import { HistoryIndex, sequenceHash } from "../index/history_index.ts";
import type { RowRef } from "../index/version_slots.ts";
import { KvCorruptError } from "../model/errors.ts";
import type { KeyValue } from "../model/types.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { Database, databaseError, isCorruption, READER, reasonOf } from "../database/database.ts";
import { decodeRecords, type HistoryPage, HistoryTable } from "../database/history_table.ts";
import { isEmpty, type Meta, readMeta, readRecords, TABLES } from "../database/schema.ts";

/** Receives a description of each problem found. May throw to abort the check. */
export type ReportCorruption = (found: string) => void;

/** Description of a `history` table that does not match the checksum in `meta`. */
const ROWS_DIFFER = "history lacks rows that were written, or has rows that were deleted";

/**
 * Checks the store at `path`, if it exists, over a read-only connection. Returns its index, or
 * undefined if it has no tables yet.
 *
 * @throws KvCorruptError describing the first corruption found.
 * @throws KvStorageError if the database cannot be read, or its index exceeds `indexBytesMax`.
 */
export function checkStored(path: string, indexBytesMax: number): HistoryIndex | undefined {
  if (!existsSync(path) || statSync(path).size === 0) return undefined;
  // A rollback journal means that a crash interrupted creation, before any table existed.
  if (existsSync(`${path}-journal`)) return undefined;
  const database = new Database(path, READER);
  try {
    return isEmpty(database) ? undefined : loadIndex(database, indexBytesMax);
  } catch (cause) {
    throw databaseError("read", path, cause);
  } finally {
    database.close();
  }
}

/**
 * Checks all tables of a database and returns its index.
 *
 * @throws KvCorruptError describing the first corruption found.
 */
export function loadIndex(database: Database, indexBytesMax: number): HistoryIndex {
  const index = new HistoryIndex(indexBytesMax);
  checkTables(database, index, (found) => {
    throw new KvCorruptError(database.path, found);
  });
  return index;
}

/**
 * Checks all tables of a database with the current schema version, and adds the intact `history`
 * rows to an empty `index`. Returns the store counters, unless they are corrupt. Propagates errors
 * from `report`, and driver errors that do not indicate corruption.
 */
export function checkTables(
  database: Database,
  index: HistoryIndex,
  report: ReportCorruption,
): Meta | undefined {
  const changed = database.changedTables(TABLES);
  for (const name of changed) report(`the definition of ${name} is corrupt`);
  // The remaining queries may reference columns that a corrupt schema lacks.
  if (changed.length > 0) return undefined;
  const stored = attempt(report, () => readMeta(database));
  attempt(report, () => readRecords(database, "node_state"));
  attempt(report, () => readRecords(database, "auth"));
  attempt(report, () => readLeases(database));
  attempt(report, () => readAlarms(database));
  const last = index.load((add) =>
    attempt(report, () => checkHistory(database, add, stored?.meta, report))
  );
  if (stored !== undefined && last !== undefined && index.sum !== stored.historySum) {
    const { sequence } = stored.meta;
    report(
      last === sequence
        ? ROWS_DIFFER
        : `history ends at row ${last}, but was written up to row ${sequence}`,
    );
  }
  return stored?.meta;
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

/** Indexes the `history` table and returns the sequence number of its last intact row. */
function checkHistory(
  database: Database,
  add: (row: RowRef, pair: KeyValue) => void,
  meta: Meta | undefined,
  report: ReportCorruption,
): number {
  let [last, revision] = [0, 0];
  for (const { rows, records } of new HistoryTable(database).pages(undefined, report)) {
    const pairs = decodeRecords(records);
    for (let at = 0; at < rows.length; at++) {
      const { sequence } = rows[at];
      const { modRevision } = pairs[at];
      // Sequence numbers have no gaps until the first compaction.
      if (meta !== undefined && meta.compactedRevision < 1 && sequence !== last + 1) {
        report(`row ${sequence} of history follows row ${last}: the rows in between are missing`);
      }
      if (modRevision < revision || modRevision > (meta?.revision ?? Infinity)) {
        report(`row ${sequence} of history is out of order: it has revision ${modRevision}`);
      }
      add(rows[at], pairs[at]);
      last = sequence;
      revision = modRevision;
    }
    freeBytes(records);
  }
  return last;
}

/**
 * Iterates over the `history` rows up to `last`, and then compares them with `historySum`, if given.
 *
 * @throws KvCorruptError if a row is corrupt, missing or stale.
 */
export function* completeHistory(
  reader: Database,
  last: number | undefined,
  historySum: number | undefined,
): Generator<HistoryPage> {
  let sum = 0;
  for (const page of new HistoryTable(reader).pages(last)) {
    for (const { sequence } of page.rows) sum = (sum + sequenceHash(sequence)) | 0;
    yield page;
  }
  if (sum !== (historySum ?? sum)) throw new KvCorruptError(reader.path, ROWS_DIFFER);
}
