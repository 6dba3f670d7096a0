/**
 * Writes to the log database. SQL runs on the event loop and only reaches the page cache. Syncs run
 * on the runtime's thread pool, so a slow disk does not block the event loop.
 *
 * SQLite would sync three times around a checkpoint. This writer keeps their order:
 *
 * 1. The WAL is durable before it is copied, because every commit syncs it.
 * 2. The database file is durable before the WAL is reset.
 * 3. The new WAL header is durable before the old frames are overwritten. Otherwise a power loss
 *    could leave the old header with a prefix of its frames, which recovery would replay.
 *
 * SQLite writes the new header together with the next transaction. That is therefore a *reset
 * transaction*, which has one frame with the same page in every generation of the WAL. It changes
 * only the file's first sector, and so is atomic.
 *
 * @module
 */

import { closeSync, fdatasync, fstatSync, openSync } from "node:fs";
import { type Connection, LOG_BYTES_KEPT, type Statement } from "../../../base/sqlite.ts";
import type { WriteOperation } from "./operations.ts";
import { Transaction } from "./transaction.ts";

/** Database size, in 4096-byte pages. */
export interface DatabaseSpace {
  readonly pages: number;
  /** Number of unused pages, included in `pages`. */
  readonly freePages: number;
}

/** Writes transactions and checkpoints. Calls must not overlap. */
export class LogWriter {
  readonly #database: Connection;
  readonly #transaction: Transaction;
  readonly #space: readonly Statement[];
  /** Closing this descriptor releases SQLite's locks, so it must outlive the connection. */
  readonly #databaseFile: number;
  readonly #walFile: number;
  /** Whether the WAL is known to start with a reset transaction. */
  #wasReset = false;

  /** Takes ownership of `database`, the open connection to `path`. */
  constructor(database: Connection, path: string) {
    this.#database = database;
    // Commits do not sync in this mode, but the checkpoint on close does.
    database.run("PRAGMA synchronous = normal");
    this.#transaction = new Transaction(database);
    this.#space = ["page_count", "freelist_count"].map((name) =>
      database.prepare(`PRAGMA ${name}`)
    );
    this.#walFile = openSync(`${path}-wal`, "r+");
    try {
      this.#databaseFile = openSync(path, "r+");
    } catch (error) {
      closeSync(this.#walFile);
      throw error;
    }
  }

  /** Executes the operations in order in one transaction, which is durable on completion. */
  commit(operations: readonly WriteOperation[]): Promise<void> {
    this.#transaction.run(operations);
    return this.#sync(this.#walFile);
  }

  /** Copies the WAL into the database and resets it. The first call blocks for one sync. */
  async checkpoint(): Promise<void> {
    this.#withoutSyncs(() => this.#database.run("PRAGMA wal_checkpoint(PASSIVE)"));
    await this.#sync(this.#databaseFile);
    // A reset also truncates an oversized WAL, which must not precede the new header.
    const isAtomic = this.#wasReset && fstatSync(this.#walFile).size <= LOG_BYTES_KEPT;
    if (isAtomic) this.#withoutSyncs(() => this.#transaction.run([{ kind: "reset" }]));
    else this.#transaction.run([{ kind: "reset" }]);
    await this.#sync(this.#walFile);
    this.#wasReset = true;
  }

  /** Returns the total and free page counts. */
  space(): DatabaseSpace {
    const [pages, freePages] = this.#space.map((statement) => statement.first()?.[0] as number);
    return { pages, freePages };
  }

  /** Closes the connection, which checkpoints and deletes the WAL. */
  close(): void {
    try {
      this.#database.close();
    } finally {
      closeSync(this.#walFile);
      closeSync(this.#databaseFile);
    }
  }

  #withoutSyncs(work: () => void): void {
    this.#database.run("PRAGMA synchronous = off");
    try {
      work();
    } finally {
      this.#database.run("PRAGMA synchronous = normal");
    }
  }

  #sync(file: number): Promise<void> {
    return new Promise((resolve, reject) =>
      fdatasync(file, (error) => {
        if (!error) return resolve();
        this.#database.keepLog();
        reject(error);
      })
    );
  }
}
