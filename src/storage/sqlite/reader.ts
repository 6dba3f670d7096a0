/**
 * Reads uncached entries and snapshot data from disk, verifying each row's checksum.
 *
 * @module
 */

import { entrySize, type RaftLogEntry } from "../../raft/mod.ts";
import { slabAllocator } from "../../base/slab_allocator.ts";
import type { Connection, Statement } from "../../base/sqlite.ts";
import { withStorageErrors } from "./disk_errors.ts";
import { readSnapshotData, throwingReport } from "./load.ts";
import { decodeEntry, type RegionKey } from "./rows.ts";
import { RowPager } from "./row_pager.ts";
import { KEY_INDEX_SQL, KEY_SQL } from "./schema.ts";

/** Size of the buffers that small entries share. */
const SLAB_BYTES = 16 * 1024;

/** Reads rows of committed transactions through one connection. */
export class LogReader {
  readonly #database: Connection;
  readonly #action: string;
  readonly #corrupt: (found: string) => never;
  readonly #pager: RowPager;
  readonly #lowest: Statement;
  readonly #allocate = slabAllocator(SLAB_BYTES);

  /** `path` identifies the database in error messages. */
  constructor(database: Connection, path: string) {
    this.#database = database;
    this.#action = `read ${path}`;
    this.#corrupt = throwingReport(path);
    this.#pager = new RowPager(database);
    this.#lowest = database.prepare(
      `SELECT ${KEY_INDEX_SQL} FROM raft_log WHERE key BETWEEN ${KEY_SQL} AND ${KEY_SQL} ` +
        "ORDER BY key LIMIT 1",
    );
  }

  /**
   * Returns the entries in [low, high) and their total size, limited by `sizeMax` as in
   * `LogStorage.entries`. A missing row is reported as corruption.
   */
  entries(
    { slot, regionId }: RegionKey,
    low: number,
    high: number,
    sizeMax: number,
  ): { entries: RaftLogEntry[]; bytes: number } {
    return withStorageErrors(this.#action, () => {
      const entries: RaftLogEntry[] = [];
      let bytes = 0;
      const nextRow = () =>
        `the row of region ${regionId}, index ${low + entries.length} in raft_log`;
      for (const row of this.#pager.rows([slot, low], [slot, high - 1], sizeMax)) {
        if (row[0] !== low + entries.length) break;
        const entry = decodeEntry(regionId, row) ??
          this.#corrupt(`${nextRow()} fails its checksum`);
        const size = entrySize(entry);
        if (bytes + size > sizeMax && entries.length > 0) return { entries, bytes };
        bytes += size;
        const { command, context } = entry;
        entries.push({
          ...entry,
          command: this.#pack(command),
          context: context && this.#pack(context),
        });
      }
      if (entries.length < high - low) this.#corrupt(`${nextRow()} is missing`);
      return { entries, bytes };
    });
  }

  /** Returns the lowest index from `low` to `high` (inclusive) that has a row, if any. */
  lowestRow(slot: number, low: number, high: number): number | undefined {
    const row = withStorageErrors(this.#action, () => this.#lowest.first(slot, low, slot, high));
    return row?.[0] as number | undefined;
  }

  /** Returns the data of the stored snapshot at `index`. */
  snapshotData(region: RegionKey, index: number): Uint8Array {
    const read = () => readSnapshotData(this.#database, region, index, this.#corrupt);
    return withStorageErrors(this.#action, read);
  }

  /**
   * Moves a small column into a slab. SQLite gives each its own buffer, whose native overhead the
   * garbage collector does not count. Once promoted, such buffers accumulate during a catch-up.
   */
  #pack(bytes: Uint8Array): Uint8Array {
    if (bytes.length > SLAB_BYTES / 8) return bytes;
    const packed = this.#allocate(bytes.length);
    packed.set(bytes);
    return packed;
  }
}
