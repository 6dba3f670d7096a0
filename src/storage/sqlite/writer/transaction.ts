/**
 * The writes to `raft.db`, and the SQL transaction that contains them.
 *
 * @module
 */

import { type Connection, RowWriter, type Statement } from "../../../base/sqlite.ts";
import type { RaftLogEntry } from "../../../raft/mod.ts";
import type { RegionState } from "../../region_state.ts";
import { throwingReport } from "../load.ts";
import {
  bootstrapChecksum,
  encodeRegion,
  entryChecksum,
  entryTypeNumber,
  REGION_COLUMNS,
  type RegionIds,
  type RegionKey,
  snapshotChecksum,
  tombstoneChecksum,
} from "../rows.ts";
import { INDEX_MAX, KEY_SQL } from "../schema.ts";

/**
 * Number of leading immutable columns in `raft_state`. Omitting them from updates avoids rewriting
 * a page of the `region_id` index in every transaction.
 */
const FIXED_COLUMNS = 3;

/** Writes that run later, within a transaction. */
export type WriteOperation = (transaction: Transaction) => void;

/** Runs transactions. Only the operation passed to `run` may call the other methods. */
export class Transaction {
  readonly #database: Connection;
  readonly #path: string;
  readonly #changes: Statement;
  readonly #begin: Statement;
  readonly #commit: Statement;
  readonly #entries: RowWriter;
  readonly #delete: Statement;
  readonly #saveRegion: Statement;
  readonly #saveSnapshot: Statement;
  readonly #deleteSnapshot: Statement;

  constructor(database: Connection, path: string) {
    const columns = REGION_COLUMNS.slice(FIXED_COLUMNS);
    this.#database = database;
    this.#path = path;
    this.#changes = database.prepare("SELECT changes()");
    this.#begin = database.prepare("BEGIN IMMEDIATE");
    this.#commit = database.prepare("COMMIT");
    const row = `(${KEY_SQL}, ?, ?, ?, ?, ?)`;
    // Any failure rolls back the whole transaction, so `OR FAIL` safely avoids SQLite's statement
    // journal, which accounts for 5% of the log's cost on Deno 2.9.3.
    this.#entries = new RowWriter(database, "INSERT OR FAIL INTO raft_log VALUES", row);
    this.#delete = database.prepare(
      `DELETE FROM raft_log WHERE key BETWEEN ${KEY_SQL} AND ${KEY_SQL}`,
    );
    this.#saveRegion = database.prepare(
      `UPDATE raft_state SET ${columns.map((name) => `${name} = ?`).join(", ")} WHERE slot = ?`,
    );
    this.#saveSnapshot = database.prepare("REPLACE INTO raft_snapshot VALUES (?, ?, ?, ?)");
    this.#deleteSnapshot = database.prepare("DELETE FROM raft_snapshot WHERE slot = ?");
  }

  /** Executes `operation` as one transaction. On error, rolls back and rethrows. */
  run(operation: WriteOperation): void {
    this.#begin.run();
    try {
      operation(this);
      this.#commit.run();
    } catch (error) {
      this.#undo();
      throw error;
    }
  }

  #undo(): void {
    try {
      this.#database.run("ROLLBACK");
    } catch {
      // SQLite already rolled back, as it does after most failures. Report the original error.
    }
  }

  /** Deletes a region's log rows from `low` to `high` (inclusive). */
  delete(slot: number, low: number, high: number): void {
    this.#delete.run(slot, low, slot, high);
  }

  createRegion(ids: RegionIds, state: RegionState): void {
    const values = REGION_COLUMNS.map(() => "?");
    const sql = `INSERT INTO raft_state (${REGION_COLUMNS}) VALUES (${values})`;
    this.#database.run(sql, ...encodeRegion(ids, state));
  }

  /** Updates the row of an existing region. */
  saveRegion(ids: RegionIds, state: RegionState): void {
    this.#saveRegion.run(...encodeRegion(ids, state).slice(FIXED_COLUMNS), ids.slot);
    this.#checkFound(ids.regionId);
  }

  /** Deletes all rows of a region and stores its tombstone. */
  destroyRegion({ slot, regionId, peerId }: RegionIds): void {
    this.delete(slot, 0, INDEX_MAX);
    this.#deleteSnapshot.run(slot);
    this.#database.run("DELETE FROM raft_state WHERE slot = ?", slot);
    this.#checkFound(regionId);
    const checksum = tombstoneChecksum(regionId, peerId);
    this.#database.run("REPLACE INTO raft_tombstone VALUES (?, ?, ?)", regionId, peerId, checksum);
  }

  /** Throws unless the last statement changed the row of a region. */
  #checkFound(regionId: number): void {
    if (this.#changes.first()?.[0] === 1) return;
    throwingReport(this.#path)(`the row of region ${regionId} in raft_state is missing`);
  }

  /** Replaces a region's snapshot, or deletes it if `data` is undefined. */
  saveSnapshot({ slot, regionId }: RegionKey, index: number, data: Uint8Array | undefined): void {
    if (data === undefined) this.#deleteSnapshot.run(slot);
    else this.#saveSnapshot.run(slot, index, data, snapshotChecksum(regionId, index, data));
  }

  saveBootstrapRecord(record: string): void {
    const sql = "REPLACE INTO node_bootstrap VALUES (1, ?, ?)";
    this.#database.run(sql, record, bootstrapChecksum(record));
  }

  /** Releases up to `pagesMax` free pages from the database file. */
  vacuum(pagesMax: number): void {
    this.#database.run(`PRAGMA incremental_vacuum(${pagesMax})`);
  }

  /** Rewrites one page unchanged, as the first transaction of a WAL. See `writer.ts`. */
  reset(): void {
    // SQLite skips an update that changes nothing, and would write no frame. Negating twice dirties
    // the page.
    const negate = "UPDATE node_identity SET format_version = -format_version";
    this.#database.run(negate);
    this.#database.run(negate);
  }

  /** Appends entries that follow the last row of the region. */
  append({ slot, regionId }: RegionKey, entries: readonly RaftLogEntry[]): void {
    for (const { index, term, type, command, context } of entries) {
      const number = entryTypeNumber(type);
      const checksum = entryChecksum(regionId, index, term, number, command, context);
      this.#entries.add(slot, index, term, number, command, context ?? null, checksum);
    }
    this.#entries.flush();
  }
}
