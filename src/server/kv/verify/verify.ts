/**
 * Offline verification of the key-value database. Runs the checks performed on open plus SQLite's
 * integrity check, and reports all problems instead of stopping at the first.
 *
 * @module
 */

import { HistoryIndex } from "../index/history_index.ts";
import { checkTables, type ReportCorruption } from "./consistency.ts";
import { Database, databaseError, isCorruption, READER, reasonOf } from "../database/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { isEmpty, SCHEMA_VERSION } from "../database/schema.ts";
import { INDEX_BYTES_MAX } from "../store/options.ts";

/** Summary of a verified key-value database. */
export interface StoreReport {
  /** Schema version, or 0 if the database has no tables yet. */
  readonly layout: number;
  /** Last applied log index: 0 if the database has no tables yet, undefined if unreadable. */
  readonly appliedIndex: number | undefined;
  /** Store revision, if readable. */
  readonly revision: number | undefined;
  /** Number of keys, including deleted keys that still have a tombstone. */
  readonly keys: number;
  /** Number of key versions, including tombstones. */
  readonly versions: number;
}

/**
 * Verifies a key-value database without modifying it. There must be no concurrent writer.
 *
 * @param location Path or SQLite URI of the database.
 * @param report Called with a description of each problem.
 * @param indexBytesMax Memory limit of the key index, as in `KvStoreOptions`.
 * @throws KvStorageError if the database is unreadable, has an unsupported version, or its index
 * does not fit in memory.
 */
export function verifyStore(
  location: string | URL,
  report: ReportCorruption,
  indexBytesMax: number = INDEX_BYTES_MAX,
): StoreReport {
  const emptyReport = {
    layout: 0,
    appliedIndex: undefined,
    revision: undefined,
    keys: 0,
    versions: 0,
  };
  let database: Database | undefined;
  try {
    database = new Database(location, READER);
    const empty = isEmpty(database);
    for (const problem of database.integrityProblems()) report(problem);
    if (empty) return { ...emptyReport, appliedIndex: 0 };
    const index = new HistoryIndex(indexBytesMax);
    const { lastApplied: appliedIndex, revision } = checkTables(database, index, report) ?? {};
    const [keys, versions] = [index.keys.count, index.versions.count];
    return { layout: SCHEMA_VERSION, appliedIndex, revision, keys, versions };
  } catch (error) {
    if (error instanceof KvCorruptError) report(error.found);
    else if (isCorruption(error)) report(reasonOf(error));
    else throw databaseError("verify the store", String(location), error);
    return emptyReport;
  } finally {
    database?.close();
  }
}
