/**
 * Reads uncached entries, terms and snapshot data from disk, verifying each row's checksum.
 *
 * @module
 */

import { entrySize, type RaftLogEntry } from "../../raft/mod.ts";
import { slabAllocator } from "../../base/slab_allocator.ts";
import type { Connection, SqlValue, Statement } from "../../base/sqlite.ts";
import { corruptError, withStorageErrors } from "./disk_errors.ts";
import { decodeEntry, snapshotChecksum } from "./rows.ts";
import { RowPager } from "./row_pager.ts";

/** Size of the buffers that small entries share. */
const SLAB_BYTES = 16 * 1024;

interface RegionRef {
  readonly regionId: number;
}

/** Reads rows of committed transactions through one connection. */
export class LogReader {
  readonly #path: string;
  readonly #pager: RowPager;
  readonly #snapshot: Statement;
  readonly #allocate = slabAllocator(SLAB_BYTES);

  /** `path` identifies the database in error messages. */
  constructor(database: Connection, path: string) {
    this.#path = path;
    this.#pager = new RowPager(database);
    this.#snapshot = database.prepare(
      'SELECT data, checksum FROM raft_snapshot WHERE slot = ? AND "index" = ?',
    );
  }

  /**
   * Returns the entries in [low, high) and their total size, limited by `sizeMax` as in
   * `LogStorage.entries`. A missing row is reported as corruption.
   */
  entries(
    region: RegionRef,
    slot: number,
    low: number,
    high: number,
    sizeMax: number,
  ): { entries: RaftLogEntry[]; bytes: number } {
    return this.#read(() => {
      const entries: RaftLogEntry[] = [];
      let bytes = 0;
      for (let next = low; next < high; next = low + entries.length) {
        const page = this.#pager.page([slot, next], [slot, high - 1], sizeMax - bytes);
        if (page.length === 0) this.#missing(region, next);
        for (const row of page) {
          const entry = this.#decode(region, low + entries.length, row);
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
      }
      return { entries, bytes };
    });
  }

  /** Returns the term at `index`, which must be in the log. */
  term(region: RegionRef, slot: number, index: number): number {
    return this.#read(() => {
      const [row] = this.#pager.page([slot, index], [slot, index], 0);
      if (row === undefined) this.#missing(region, index);
      return this.#decode(region, index, row).term;
    });
  }

  /** Returns the data of the stored snapshot at `index`. */
  snapshotData(region: RegionRef, slot: number, index: number): Uint8Array {
    return this.#read(() => {
      const row = this.#snapshot.first(slot, index);
      const data = row?.[0] as Uint8Array | undefined;
      if (
        row === undefined || data === undefined ||
        snapshotChecksum(region.regionId, index, data) !== row[1]
      ) {
        this.#corrupt(`the snapshot of region ${region.regionId}, index ${index}, is corrupt`);
      }
      return data;
    });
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

  #decode(region: RegionRef, index: number, row: SqlValue[]): RaftLogEntry {
    if (row[0] !== index) this.#missing(region, index);
    const entry = decodeEntry(region.regionId, row);
    if (entry === undefined) {
      this.#corrupt(
        `the row of region ${region.regionId}, index ${index} in raft_log fails its checksum`,
      );
    }
    return entry;
  }

  #missing(region: RegionRef, index: number): never {
    this.#corrupt(`the row of region ${region.regionId}, index ${index} in raft_log is missing`);
  }

  #corrupt(found: string): never {
    throw corruptError(`in ${this.#path}, ${found}`);
  }

  #read<T>(work: () => T): T {
    return withStorageErrors(`read ${this.#path}`, work);
  }
}
