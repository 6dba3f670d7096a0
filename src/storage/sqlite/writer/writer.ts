/**
 * The log writer interface, and an implementation that writes on the calling thread, which is the
 * cheapest option on a fast disk.
 *
 * @module
 */

import { closeSync, fdatasync, openSync } from "node:fs";
import type { Connection, Statement } from "../../../base/sqlite.ts";
import type { WriteOperation } from "./operations.ts";
import { Transaction } from "./transaction.ts";

/** Database size, in 4096-byte pages. */
export interface DatabaseSpace {
  readonly pages: number;
  /** Number of unused pages, included in `pages`. */
  readonly freePages: number;
}

/** Writes transactions, one at a time. */
export interface LogWriter {
  /** Executes the operations in order in one transaction, which is durable on completion. */
  commit(operations: readonly WriteOperation[]): void | Promise<void>;
  /** Checkpoints the WAL into the database so that the WAL can be reset. */
  checkpoint(): void | Promise<void>;
  /** Returns the total and free page counts. */
  space(): DatabaseSpace | Promise<DatabaseSpace>;
  /** Releases the writer's resources. Called once, after all other calls. */
  close(): void | Promise<void>;
}

/** Checkpoints as much of the WAL as possible without waiting for readers. */
export const CHECKPOINT_SQL = "PRAGMA wal_checkpoint(PASSIVE)";

/** Queries for the fields of {@linkcode DatabaseSpace}. */
export const SPACE_SQL: readonly [pages: string, freePages: string] = [
  "PRAGMA page_count",
  "PRAGMA freelist_count",
];

/**
 * Writes on the calling thread and owns its connection. After each commit, the WAL is synced on the
 * runtime's thread pool, so the event loop is not blocked. With three members on two cores, this
 * gives 7-18% more put throughput than letting SQLite sync.
 */
export class DirectWriter implements LogWriter {
  readonly #database: Connection;
  readonly #transaction: Transaction;
  readonly #checkpoint: Statement;
  readonly #space: readonly Statement[];
  /** File descriptor of the WAL. Safe to open and close, because SQLite does not lock that file. */
  readonly #log: number;

  constructor(database: Connection, path: string) {
    this.#database = database;
    // In this mode SQLite still syncs the WAL before a checkpoint and the database after it.
    database.run("PRAGMA synchronous = normal");
    this.#transaction = new Transaction(database);
    this.#checkpoint = database.prepare(CHECKPOINT_SQL);
    this.#space = SPACE_SQL.map((sql) => database.prepare(sql));
    this.#log = openSync(`${path}-wal`, "r+");
  }

  commit(operations: readonly WriteOperation[]): Promise<void> {
    this.#transaction.run(operations);
    return new Promise((resolve, reject) =>
      fdatasync(this.#log, (error) => {
        if (!error) return resolve();
        this.#database.keepLog();
        reject(error);
      })
    );
  }

  checkpoint(): void {
    this.#checkpoint.all();
  }

  space(): DatabaseSpace {
    const [pages, freePages] = this.#space.map((statement) => statement.first()?.[0] as number);
    return { pages, freePages };
  }

  close(): void {
    closeSync(this.#log);
    this.#database.close();
  }
}
