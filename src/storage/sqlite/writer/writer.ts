/**
 * The seam between what is to be written and who writes it: operations are plain data, a
 * {@linkcode LogWriter} carries a list of them out in one durable transaction. Here through a
 * connection of the calling thread, which costs least on a fast disk.
 *
 * @module
 */

import { closeSync, fdatasync, openSync } from "node:fs";
import type { Connection, Statement } from "../../../base/sqlite.ts";
import type { WriteOperation } from "./operations.ts";
import { Transaction } from "./transaction.ts";

/** How large a database is, in pages of 4096 bytes. */
export interface DatabaseSpace {
  readonly pages: number;
  /** Of these, how many hold nothing. */
  readonly freePages: number;
}

/** Writes transactions, one at a time. */
export interface LogWriter {
  /** Carries out all operations, in order, in one transaction; durable when it returns or resolves. */
  commit(operations: readonly WriteOperation[]): void | Promise<void>;
  /** Moves what was committed from the write-ahead log into the database, so that the former starts anew. */
  checkpoint(): void | Promise<void>;
  /** How much of the database is in use. */
  space(): DatabaseSpace | Promise<DatabaseSpace>;
  /** Closes what it opened. Called once, last. */
  close(): void | Promise<void>;
}

/** Moves the write-ahead log into the database, as far as nobody reads from it. */
export const CHECKPOINT_SQL = "PRAGMA wal_checkpoint(PASSIVE)";

/** The two numbers of {@linkcode DatabaseSpace}. */
export const SPACE_SQL: readonly [pages: string, freePages: string] = [
  "PRAGMA page_count",
  "PRAGMA freelist_count",
];

/**
 * Writes in the calling thread, through one connection that it closes in the end. A transaction is in the
 * write-ahead log when SQLite has committed it; the runtime's threads sync that, while the event loop goes
 * on. With three members on two cores that is 7 to 18 % more puts than to have SQLite sync it.
 */
export class DirectWriter implements LogWriter {
  readonly #database: Connection;
  readonly #transaction: Transaction;
  readonly #checkpoint: Statement;
  readonly #space: readonly Statement[];
  /** SQLite locks the database alone, so that others may open and close its write-ahead log. */
  readonly #log: number;

  /** @param path where the database is. */
  constructor(database: Connection, path: string) {
    this.#database = database;
    // It still syncs the log before a checkpoint, and the database after it.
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
