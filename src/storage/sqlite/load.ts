/**
 * Loads and validates the log database on open. Checks the schema, every row checksum, and that
 * each region's log runs from its truncated index to its last index without gaps or decreasing
 * terms. Rows are read in pages to bound memory use.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { RegionState } from "../region_state.ts";
import type { Connection, SqlValue } from "../../base/sqlite.ts";
import { corruptError } from "./disk_errors.ts";
import { LogCache } from "./log_cache.ts";
import {
  decodeEntry,
  decodeRegion,
  REGION_COLUMNS,
  type RegionKey,
  type RegionRow,
  snapshotChecksum,
  tombstoneChecksum,
} from "./rows.ts";
import { RowPager } from "./row_pager.ts";
import { INDEX_MAX, SLOT_MAX, TABLES } from "./schema.ts";

/** Lowest region slot that a row key can encode. Only corrupt keys have a negative slot. */
const SLOT_MIN = -(SLOT_MAX + 1);

/** A region loaded from disk. */
export interface LoadedRegion extends RegionRow {
  /** The most recent log entries. */
  readonly cache: LogCache;
}

/** State of a region whose rows are still being loaded. */
interface LoadingRegion extends LoadedRegion {
  lastIndex: number;
  lastTerm: number;
}

/**
 * Receives a description of corruption, such as `"the row of … fails its checksum"`. May throw to
 * abort the check.
 */
export type ReportCorruption = (found: string) => void;

/** Returns a {@linkcode ReportCorruption} that throws `STORAGE_CORRUPT` for the file `path`. */
export function throwingReport(path: string): (found: string) => never {
  return (found) => {
    throw corruptError(`in ${path}, ${found}`);
  };
}

/** Reports changed definitions. Call it first: a query would fail on them with a generic error. */
export function checkTables(database: Connection, report: ReportCorruption): void {
  for (const name of database.changedTables(TABLES)) {
    report(`the definition of ${name} is corrupt`);
  }
}

/**
 * Loads all regions and reports any corruption. The result is valid only if nothing was reported.
 */
export function loadRegions(
  database: Connection,
  cacheBytesMax: number,
  report: ReportCorruption,
): LoadedRegion[] {
  const regions = new Map<number, LoadingRegion>();
  const corruptedSlots = new Set<number>();
  for (const row of database.prepare(`SELECT ${REGION_COLUMNS} FROM raft_state`).all()) {
    const region = checkRegion(row, report);
    if (region === undefined) corruptedSlots.add(row[0] as number);
    else regions.set(region.slot, region);
  }
  for (const row of new RowPager(database).rows([SLOT_MIN, 0], [SLOT_MAX, INDEX_MAX])) {
    const [index, slot] = [row[0] as number, row[6] as number];
    const region = regions.get(slot);
    if (region !== undefined) checkRow(region, index, row, cacheBytesMax, report);
    else if (!corruptedSlots.has(slot)) {
      report(`raft_log has a row of index ${index} for the unknown slot ${slot}`);
    }
  }
  for (const region of regions.values()) {
    const { snapshot } = region.state;
    if (snapshot !== undefined) readSnapshotData(database, region, snapshot.index, report);
    checkEnd(region, report);
  }
  return [...regions.values()];
}

/**
 * Loads the tombstones: the peer ID of the last destroyed replica, by region ID.
 *
 * @throws StorageError `STORAGE_CORRUPT`, naming the first invalid row.
 */
export function loadTombstones(database: Connection, path: string): Map<number, PeerId> {
  const rows = database.prepare("SELECT region_id, peer_id, checksum FROM raft_tombstone").all();
  return new Map(rows.map(([regionId, peerId, checksum]) => {
    if (checksum === tombstoneChecksum(regionId, peerId)) {
      return [regionId, peerId] as [number, PeerId];
    }
    throw corruptError(
      `in ${path}, the row of region ${regionId} in raft_tombstone fails its checksum`,
    );
  }));
}

/** Describes a row of `raft_state` that `decodeRegion` rejects. */
export function corruptRegion(row: SqlValue[]): string {
  return `the row of region ${row[1]} (slot ${row[0]}) in raft_state fails its checksum`;
}

function checkRegion(row: SqlValue[], report: ReportCorruption): LoadingRegion | undefined {
  const decoded = decodeRegion(row);
  if (decoded === undefined) return void report(corruptRegion(row));
  const { regionId, state } = decoded;
  checkState(regionId, state, report);
  return {
    ...decoded,
    cache: new LogCache(state.truncatedIndex + 1),
    lastIndex: state.truncatedIndex,
    lastTerm: state.truncatedTerm,
  };
}

function checkState(regionId: number, state: RegionState, report: ReportCorruption): void {
  const { hardState: { commitIndex }, truncatedIndex, lastIndex, confStateIndex } = state;
  const within = (name: string, index: number, low: number): void => {
    if (index >= low && index <= lastIndex) return;
    report(
      `region ${regionId} has a ${name} of ${index}, which must be between ${low} and its last ` +
        `index ${lastIndex}`,
    );
  };
  within("truncated index", truncatedIndex, 0);
  within("commit index", commitIndex, truncatedIndex);
  within("configuration index", confStateIndex, 0);
  if (state.snapshot !== undefined) {
    within("snapshot index", state.snapshot.index, truncatedIndex);
  }
}

function checkRow(
  region: LoadingRegion,
  index: number,
  row: SqlValue[],
  cacheBytesMax: number,
  report: ReportCorruption,
): void {
  // Rows are deleted some time after a compaction or snapshot. One that remains would be reported
  // as a gap in the log.
  if (index <= region.state.truncatedIndex) return;
  const { regionId, lastIndex, lastTerm } = region;
  if (index !== lastIndex + 1) {
    report(
      `the log of region ${regionId} has a gap: index ${index} follows ${lastIndex} in raft_log`,
    );
  }
  region.lastIndex = index;
  const entry = decodeEntry(regionId, row);
  if (entry === undefined) {
    return report(`the row of region ${regionId}, index ${index} in raft_log fails its checksum`);
  }
  if (entry.term < lastTerm) {
    report(
      `the log of region ${regionId} has term ${entry.term} at index ${index} after term ` +
        `${lastTerm}: terms never decrease`,
    );
  }
  region.cache.push(entry);
  region.cache.evict(cacheBytesMax, index);
  region.lastTerm = entry.term;
}

/** Returns the data of a region's snapshot at `index`, which is valid if nothing is reported. */
export function readSnapshotData(
  database: Connection,
  { slot, regionId }: RegionKey,
  index: number,
  report: ReportCorruption,
): Uint8Array {
  const sql = 'SELECT data, checksum FROM raft_snapshot WHERE slot = ? AND "index" = ?';
  const row = database.prepare(sql).first(slot, index);
  const data = row?.[0] as Uint8Array;
  const name = `the snapshot of region ${regionId}, index ${index},`;
  if (row === undefined) report(`${name} is missing`);
  else if (snapshotChecksum(regionId, index, data) !== row[1]) report(`${name} fails its checksum`);
  return data;
}

function checkEnd(region: LoadingRegion, report: ReportCorruption): void {
  const { regionId, state, lastIndex, lastTerm } = region;
  if (lastIndex !== state.lastIndex || lastTerm !== state.lastTerm) {
    report(
      `the log of region ${regionId} ends at index ${lastIndex} of term ${lastTerm} in raft_log, ` +
        `but was written up to index ${state.lastIndex} of term ${state.lastTerm}`,
    );
  }
}
