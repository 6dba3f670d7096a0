/**
 * What a list of operations means in SQL: one transaction over the tables of `raft.db`. Its target is
 * a connection of the calling thread, or the list of what a thread of its own is to run.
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
} from "../rows.ts";
import { KEY_SQL } from "../schema.ts";
import type { AppendOperation, WriteOperation } from "./operations.ts";

/** A prepared statement of a transaction. What it returns stays unknown: it may run later. */
export interface TransactionStatement {
  /** Runs it to its end, whatever it changes. */
  run(...parameters: SqlValue[]): unknown;
  /** Runs it; the transaction fails unless it changes exactly one row, which `row` names. */
  runOne(row: string, ...parameters: SqlValue[]): unknown;
}

/** Where a transaction is carried out. */
export interface TransactionTarget {
  /** Prepares a statement for many runs. */
  prepare(sql: string): TransactionStatement;
}

/**
 * The first columns of a region's row, which never change. To leave them out of an update spares the
 * index of `region_id`, a page of every transaction.
 */
const FIXED_COLUMNS = 3;

/** Carries out lists of operations, each in one transaction of `target`. */
export class Transaction {
  readonly #target: TransactionTarget;
  readonly #begin: TransactionStatement;
  readonly #commit: TransactionStatement;
  readonly #rollback: TransactionStatement;
  readonly #entries: RowWriter<SqlValue>;
  readonly #delete: TransactionStatement;
  readonly #createRegion: TransactionStatement;
  readonly #saveRegion: TransactionStatement;
  readonly #saveSnapshot: TransactionStatement;
  readonly #deleteSnapshot: TransactionStatement;
  readonly #saveBootstrap: TransactionStatement;

  constructor(target: TransactionTarget) {
    const columns = REGION_COLUMNS.slice(FIXED_COLUMNS);
    this.#target = target;
    this.#begin = target.prepare("BEGIN IMMEDIATE");
    this.#commit = target.prepare("COMMIT");
    this.#rollback = target.prepare("ROLLBACK");
    const row = `(${KEY_SQL}, ?, ?, ?, ?, ?)`;
    // What fails is rolled back whole. Without `OR FAIL` SQLite could undo the statement alone, and copies
    // pages for that: on Deno (2.9.3) 5 % of what the log costs.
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
    this.#saveSnapshot = target.prepare("REPLACE INTO raft_snapshot VALUES (?, ?, ?, ?)");
    this.#deleteSnapshot = target.prepare("DELETE FROM raft_snapshot WHERE slot = ?");
    this.#saveBootstrap = target.prepare("REPLACE INTO node_bootstrap VALUES (1, ?, ?)");
  }

  /** Carries out all operations, in order. @throws what the target throws; nothing is changed then. */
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
      // SQLite has rolled back by itself, as it does after most failures; the first error counts.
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
      case "save-snapshot": {
        const { slot, regionId, index, data } = operation;
        if (data === undefined) return void this.#deleteSnapshot.run(slot);
        const checksum = snapshotChecksum(regionId, index, data);
        return void this.#saveSnapshot.run(slot, index, data, checksum);
      }
      case "save-bootstrap": {
        const { bootstrap } = operation;
        return void this.#saveBootstrap.run(bootstrap, bootstrapChecksum(bootstrap));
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
