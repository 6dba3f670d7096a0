/**
 * Read-only dump of a stopped node's storage: problems, identity, region state and log entries. On
 * corruption, it reports the problem and dumps the data that is still readable.
 *
 * @module
 */

import type { RaftLogEntry } from "../../../raft/mod.ts";
import type { NodeIdentity } from "../../contract.ts";
import type { Connection, SqlValue } from "../../../base/sqlite.ts";
import { withStorageErrors } from "../disk_errors.ts";
import { readIdentity, readVersion } from "../files.ts";
import { decodeEntry, decodeRegion, REGION_COLUMNS, type RegionRow } from "../rows.ts";
import { RowPager } from "../row_pager.ts";
import { INDEX_MAX } from "../schema.ts";
import { withReadOnlyConnection } from "./read_only.ts";
import { verifyClosed, type VerifyOptions, whileStopped } from "./verify.ts";

/**
 * Filters for {@linkcode dumpStorage}, plus options for the verification that precedes the dump.
 */
export interface DumpOptions extends VerifyOptions {
  /**
   * Region to dump.
   *
   * @default all regions
   */
  readonly regionId?: number;
  /**
   * First log index to dump.
   *
   * @default {0}
   */
  readonly from?: number;
  /**
   * Last log index to dump.
   *
   * @default the end of the log
   */
  readonly to?: number;
  /**
   * Maximum entries per region. Use 0 to dump only the region state.
   *
   * @default unlimited
   */
  readonly limit?: number;
}

/** One record of a dump. */
export type DumpRecord =
  /**
   * A problem found by `verifyStorage`. The records that follow may be stale or incomplete.
   * `omitted` is the number of further problems that are not listed.
   */
  | { readonly kind: "problem"; readonly problem: string; readonly omitted: number }
  | ({ readonly kind: "node"; readonly formatVersion: number } & NodeIdentity)
  | ({ readonly kind: "region" } & RegionRow)
  | ({ readonly kind: "entry"; readonly regionId: number } & RaftLogEntry)
  /** A row that fails its checksum. Its values are unreliable. */
  | { readonly kind: "corrupt"; readonly table: string; readonly row: readonly SqlValue[] };

/**
 * Verifies the storage, then calls `emit` with the problems, the node identity, and each region
 * followed by its entries. Compacted rows that await deletion are skipped. The node must be
 * stopped.
 *
 * @throws StorageError `STORAGE_LOCKED` if the node is running, `STORAGE_FORMAT` if the directory
 * has no storage, or `STORAGE_CORRUPT` if the database is unreadable.
 */
export function dumpStorage(options: DumpOptions, emit: (record: DumpRecord) => void): void {
  whileStopped(options.directory, (path) => {
    const { problems, problemsOmitted } = verifyClosed(path, options);
    for (const [i, problem] of problems.entries()) {
      const omitted = i === problems.length - 1 ? problemsOmitted : 0;
      emit({ kind: "problem", problem, omitted });
    }
    const dump = (database: Connection): void => dumpDatabase(database, path, options, emit);
    withStorageErrors(
      `read ${path}`,
      () => withReadOnlyConnection(path, dump, options.scratchDirectory),
    );
  });
}

function dumpDatabase(
  database: Connection,
  path: string,
  options: DumpOptions,
  emit: (record: DumpRecord) => void,
): void {
  const formatVersion = readVersion(database, path);
  if (formatVersion === 0) return;
  emit({ kind: "node", formatVersion, ...readIdentity(database, path) });
  const pager = new RowPager(database);
  const sql = `SELECT ${REGION_COLUMNS} FROM raft_state ORDER BY region_id`;
  for (const row of database.prepare(sql).all()) {
    const region = decodeRegion(row);
    if (region === undefined) {
      emit({ kind: "corrupt", table: "raft_state", row });
    } else if (options.regionId === undefined || options.regionId === region.regionId) {
      emit({ kind: "region", ...region });
      dumpEntries(pager, region, options, emit);
    }
  }
}

function dumpEntries(
  pager: RowPager,
  { slot, regionId, state }: RegionRow,
  options: DumpOptions,
  emit: (record: DumpRecord) => void,
): void {
  const to = Math.min(options.to ?? INDEX_MAX, INDEX_MAX);
  const from = Math.max(options.from ?? 0, state.truncatedIndex + 1);
  let left = options.limit ?? Infinity;
  if (from > to || left <= 0) return;
  for (const row of pager.rows([slot, from], [slot, to])) {
    const entry = decodeEntry(regionId, row);
    if (entry === undefined) emit({ kind: "corrupt", table: "raft_log", row });
    else emit({ kind: "entry", regionId, ...entry });
    if (--left <= 0) return;
  }
}
