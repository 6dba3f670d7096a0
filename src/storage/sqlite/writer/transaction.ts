/**
 * Translates write operations into one SQL transaction on `raft.db`.
 *
 * @module
 */

import { type Connection, RowWriter, type Statement } from "../../../base/sqlite.ts";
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

/**
 * Number of leading immutable columns in `raft_state`. Omitting them from updates avoids rewriting
 * a page of the `region_id` index in every transaction.
 */
const FIXED_COLUMNS = 3;

/** Executes each list of operations as one transaction. */
export class Transaction {
  readonly #database: Connection;
  readonly #begin: Statement;
  readonly #commit: Statement;
  readonly #rollback: Statement;
  readonly #entries: RowWriter;
  readonly #delete: Statement;
  readonly #createRegion: Statement;
  readonly #saveRegion: Statement;
  readonly #deleteRegion: Statement;
  readonly #saveTombstone: Statement;
  readonly #saveSnapshot: Statement;
  readonly #deleteSnapshot: Statement;
  readonly #saveBootstrapRecord: Statement;

  constructor(database: Connection) {
    const columns = REGION_COLUMNS.slice(FIXED_COLUMNS);
    this.#database = database;
    this.#begin = database.prepare("BEGIN IMMEDIATE");
    this.#commit = database.prepare("COMMIT");
    this.#rollback = database.prepare("ROLLBACK");
    const row = `(${KEY_SQL}, ?, ?, ?, ?, ?)`;
    // Any failure rolls back the whole transaction, so `OR FAIL` safely avoids SQLite's statement
    // journal, which accounts for 5% of the log's cost on Deno 2.9.3.
    this.#entries = new RowWriter(database, "INSERT OR FAIL INTO raft_log VALUES", row);
    this.#delete = database.prepare(
      `DELETE FROM raft_log WHERE key BETWEEN ${KEY_SQL} AND ${KEY_SQL}`,
    );
    this.#createRegion = database.prepare(
      `INSERT INTO raft_state (${REGION_COLUMNS.join(", ")}) ` +
        `VALUES (${REGION_COLUMNS.map(() => "?").join(", ")})`,
    );
    this.#saveRegion = database.prepare(
      `UPDATE raft_state SET ${columns.map((name) => `${name} = ?`).join(", ")} WHERE slot = ?`,
    );
    this.#deleteRegion = database.prepare("DELETE FROM raft_state WHERE slot = ?");
    this.#saveTombstone = database.prepare("REPLACE INTO raft_tombstone VALUES (?, ?, ?)");
    this.#saveSnapshot = database.prepare("REPLACE INTO raft_snapshot VALUES (?, ?, ?, ?)");
    this.#deleteSnapshot = database.prepare("DELETE FROM raft_snapshot WHERE slot = ?");
    this.#saveBootstrapRecord = database.prepare("REPLACE INTO node_bootstrap VALUES (1, ?, ?)");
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
        const row = `the row of region ${regionId} in raft_state`;
        return void this.#saveRegion.runOne(row, ...values, slot);
      }
      case "destroy-region": {
        const { slot, regionId, peerId } = operation;
        this.#delete.run(slot, 0, slot, INDEX_MAX);
        this.#deleteSnapshot.run(slot);
        this.#deleteRegion.runOne(`the row of region ${regionId} in raft_state`, slot);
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
        return void this.#database.prepare(`PRAGMA incremental_vacuum(${operation.pagesMax})`)
          .run();
      case "reset": {
        // SQLite skips an update that changes nothing.
        const negate = "UPDATE node_identity SET format_version = -format_version";
        this.#database.run(negate);
        return this.#database.run(negate);
      }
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
