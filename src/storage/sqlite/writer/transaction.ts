/**
 * Translates write operations into one SQL transaction on `raft.db`. The target is either a local
 * connection or a statement batch for the writer thread.
 *
 * @module
 */

import { RowWriter, type SqlValue } from "../../../base/sqlite.ts";
import {
  bootstrapChecksum,
  encodeRegion,
  entryChecksum,
  entryTypeNumber,
  REGION_COLUMNS,
  snapshotChecksum,
  tombstoneChecksum,
} from "../rows.ts";
import { INDEX_MAX, KEY_SQL } from "../schema.ts";
import type { AppendOperation, WriteOperation } from "./operations.ts";

/** A prepared statement. Execution may be deferred, so results are not available. */
export interface TransactionStatement {
  /** Executes the statement without checking how many rows it changes. */
  run(...parameters: SqlValue[]): unknown;
  /**
   * Executes the statement and fails the transaction unless exactly one row changes. `row`
   * describes the row in the error message.
   */
  runOne(row: string, ...parameters: SqlValue[]): unknown;
}

/** A connection or statement batch that executes transactions. */
export interface TransactionTarget {
  /** Prepares a reusable statement. */
  prepare(sql: string): TransactionStatement;
}

/**
 * Number of leading immutable columns in `raft_state`. Omitting them from updates avoids rewriting
 * a page of the `region_id` index in every transaction.
 */
const FIXED_COLUMNS = 3;

/** Executes each list of operations as one transaction on `target`. */
export class Transaction {
  readonly #target: TransactionTarget;
  readonly #begin: TransactionStatement;
  readonly #commit: TransactionStatement;
  readonly #rollback: TransactionStatement;
  readonly #entries: RowWriter<SqlValue>;
  readonly #delete: TransactionStatement;
  readonly #createRegion: TransactionStatement;
  readonly #saveRegion: TransactionStatement;
  readonly #deleteRegion: TransactionStatement;
  readonly #saveTombstone: TransactionStatement;
  readonly #saveSnapshot: TransactionStatement;
  readonly #deleteSnapshot: TransactionStatement;
  readonly #saveBootstrapRecord: TransactionStatement;

  constructor(target: TransactionTarget) {
    const columns = REGION_COLUMNS.slice(FIXED_COLUMNS);
    this.#target = target;
    this.#begin = target.prepare("BEGIN IMMEDIATE");
    this.#commit = target.prepare("COMMIT");
    this.#rollback = target.prepare("ROLLBACK");
    const row = `(${KEY_SQL}, ?, ?, ?, ?, ?)`;
    // Any failure rolls back the whole transaction, so `OR FAIL` safely avoids SQLite's statement
    // journal, which accounts for 5% of the log's cost on Deno 2.9.3.
    this.#entries = new RowWriter(target, "INSERT OR FAIL INTO raft_log VALUES", row);
    this.#delete = target.prepare(
      `DELETE FROM raft_log WHERE key BETWEEN ${KEY_SQL} AND ${KEY_SQL}`,
    );
    this.#createRegion = target.prepare(
      `INSERT INTO raft_state (${REGION_COLUMNS.join(", ")}) ` +
        `VALUES (${REGION_COLUMNS.map(() => "?").join(", ")})`,
    );
    this.#saveRegion = target.prepare(
      `UPDATE raft_state SET ${columns.map((name) => `${name} = ?`).join(", ")} WHERE slot = ?`,
    );
    this.#deleteRegion = target.prepare("DELETE FROM raft_state WHERE slot = ?");
    this.#saveTombstone = target.prepare("REPLACE INTO raft_tombstone VALUES (?, ?, ?)");
    this.#saveSnapshot = target.prepare("REPLACE INTO raft_snapshot VALUES (?, ?, ?, ?)");
    this.#deleteSnapshot = target.prepare("DELETE FROM raft_snapshot WHERE slot = ?");
    this.#saveBootstrapRecord = target.prepare("REPLACE INTO node_bootstrap VALUES (1, ?, ?)");
  }

  /** Executes the operations in order. On error, rolls back and rethrows. */
  run(operations: readonly WriteOperation[]): void {
    this.#begin.run();
    try {
      for (const operation of operations) this.#perform(operation);
      this.#commit.run();
    } catch (error) {
      this.#undo();
      throw error;
    }
  }

  #undo(): void {
    try {
      this.#rollback.run();
    } catch {
      // SQLite already rolled back, as it does after most failures. Report the original error.
    }
  }

  #perform(operation: WriteOperation): void {
    switch (operation.kind) {
      case "append":
        return this.#append(operation);
      case "delete": {
        const { slot, low, high } = operation;
        return void this.#delete.run(slot, low, slot, high);
      }
      case "create-region": {
        const { slot, regionId, peerId, state } = operation;
        return void this.#createRegion.run(...encodeRegion(slot, regionId, peerId, state));
      }
      case "save-region": {
        const { slot, regionId, peerId, state } = operation;
        const values = encodeRegion(slot, regionId, peerId, state).slice(FIXED_COLUMNS);
        const row = `The row of region ${regionId} in raft_state`;
        return void this.#saveRegion.runOne(row, ...values, slot);
      }
      case "destroy-region": {
        const { slot, regionId, peerId } = operation;
        this.#delete.run(slot, 0, slot, INDEX_MAX);
        this.#deleteSnapshot.run(slot);
        this.#deleteRegion.runOne(`The row of region ${regionId} in raft_state`, slot);
        return void this.#saveTombstone.run(regionId, peerId, tombstoneChecksum(regionId, peerId));
      }
      case "save-snapshot": {
        const { slot, regionId, index, data } = operation;
        if (data === undefined) return void this.#deleteSnapshot.run(slot);
        const checksum = snapshotChecksum(regionId, index, data);
        return void this.#saveSnapshot.run(slot, index, data, checksum);
      }
      case "save-bootstrap": {
        const { record } = operation;
        return void this.#saveBootstrapRecord.run(record, bootstrapChecksum(record));
      }
      case "vacuum":
        return void this.#target.prepare(`PRAGMA incremental_vacuum(${operation.pagesMax})`).run();
    }
  }

  #append({ slot, regionId, entries }: AppendOperation): void {
    for (const { index, term, type, command, context } of entries) {
      const number = entryTypeNumber(type);
      const checksum = entryChecksum(regionId, index, term, number, command, context);
      this.#entries.add(slot, index, term, number, command, context ?? null, checksum);
    }
    this.#entries.flush();
  }
}
