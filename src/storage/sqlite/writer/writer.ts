/**
 * Writes to the log database. Transactions run on the event loop and only reach the page cache. A
 * {@linkcode DiskThread} syncs them and runs the checkpoints, so a slow disk does not block the event
 * loop. One thread suffices, because no transaction runs during a checkpoint.
 *
 * After a checkpoint, the next transaction resets the WAL. SQLite would block to sync the new header
 * before it overwrites old frames, because recovery would replay the old header with a prefix of its
 * frames. Instead, a *reset transaction* follows each checkpoint. It has one frame, with the same
 * page in every generation of the WAL. It thus changes only the file's first sector, which is atomic.
 *
 * @module
 */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { dirname } from "node:path";
import process from "node:process";
import { DiskThread } from "../../../base/disk_thread.ts";
import { afterDirectoryChange, databaseFilesCheck } from "../../../base/files.ts";
import { type Connection, LOG_BYTES_KEPT, type Statement } from "../../../base/sqlite.ts";
import { SETTINGS } from "../files.ts";
import { Transaction, type WriteOperation } from "./transaction.ts";

/** Offset in the WAL of the first frame's header, which starts with its page number. */
const FIRST_FRAME_OFFSET = 32;

/** Database size, in 4096-byte pages. */
export interface DatabaseSpace {
  readonly pages: number;
  /** Number of unused pages that a vacuum can release, included in `pages`. */
  readonly freePages: number;
}

/** Writes transactions and checkpoints. Calls must not overlap. */
export class LogWriter {
  readonly #database: Connection;
  readonly #transaction: Transaction;
  readonly #space: readonly Statement[];
  /** Safe to open and close, because SQLite does not lock that file. */
  readonly #walFile: number;
  /** If it fails, the checkpoint on close saves the frames of a deleted WAL. */
  readonly #checkFiles: () => void;
  /** The same check for every sync, at about a third of the CPU time. */
  readonly #checkFilesIfChanged: () => void;
  readonly #thread: DiskThread;
  /** The page that a reset transaction writes. */
  readonly #resetPage: number;
  /** Whether a reset transaction has been synced since open. */
  #wasReset = false;
  /**
   * In `normal` mode commits do not sync, but the checkpoint on close does. On macOS, only
   * F_FULLFSYNC flushes the drive's cache. Bun's `fdatasync` does not use it, so SQLite must sync.
   */
  readonly #synchronous = process.platform === "darwin" && process.versions.bun ? "full" : "normal";

  /** Takes ownership of `database`, the open connection to `path`. */
  constructor(database: Connection, path: string) {
    this.#database = database;
    database.run(`PRAGMA synchronous = ${this.#synchronous}`);
    this.#transaction = new Transaction(database, path);
    this.#space = ["page_count", "freelist_count", "auto_vacuum"].map((name) =>
      database.prepare(`PRAGMA ${name}`)
    );
    this.#resetPage = database
      .prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'node_identity'")
      .first()?.[0] as number;
    this.#walFile = openSync(`${path}-wal`, "r");
    this.#checkFiles = databaseFilesCheck(path);
    this.#checkFilesIfChanged = afterDirectoryChange(dirname(path), this.#checkFiles);
    this.#thread = new DiskThread(path, SETTINGS);
  }

  /** Executes `operation` as one transaction, which is durable on completion. */
  commit(operation: WriteOperation): Promise<void> {
    this.#transaction.run(operation);
    return this.#sync();
  }

  /** Copies the WAL into the database and resets it. The first call blocks the event loop. */
  async checkpoint(): Promise<void> {
    this.#checkFiles();
    try {
      const isCopied = this.#wasReset && await this.#thread.checkpoint() > 0;
      if (!isCopied) this.#database.run("PRAGMA wal_checkpoint(PASSIVE)");
    } catch (error) {
      this.#database.keepLog();
      throw error;
    }
    if (this.#synchronous === "normal" && this.#isResetAtomic()) {
      this.#database.run("PRAGMA synchronous = off");
    }
    try {
      this.#transaction.run((transaction) => transaction.reset());
    } finally {
      this.#database.run(`PRAGMA synchronous = ${this.#synchronous}`);
    }
    await this.#sync();
    this.#wasReset = true;
  }

  /** Returns the total and free page counts. */
  space(): DatabaseSpace {
    const [pages, free, vacuumMode] = this.#space.map((it) => it.first()?.[0] as number);
    return { pages, freePages: vacuumMode === 0 ? 0 : free };
  }

  /** Closes the connection, which checkpoints and deletes the WAL. */
  close(): void {
    this.#thread.close();
    closeSync(this.#walFile);
    this.#database.close();
  }

  /** Whether a reset transaction would change only the first sector of the WAL. */
  #isResetAtomic(): boolean {
    // A reset also truncates an oversized WAL. If a power failure kept the truncation but not the
    // new header, recovery would replay a prefix of the old frames.
    if (!this.#wasReset || fstatSync(this.#walFile).size > LOG_BYTES_KEPT) return false;
    // After a checkpoint by another process, the WAL starts with an ordinary transaction.
    // Overwriting its first frame with another page would change more than one sector.
    const page = new DataView(new ArrayBuffer(4));
    readSync(this.#walFile, new Uint8Array(page.buffer), 0, page.byteLength, FIRST_FRAME_OFFSET);
    return page.getUint32(0) === this.#resetPage;
  }

  async #sync(): Promise<void> {
    const synced = this.#thread.syncWal().catch((error) => {
      this.#database.keepLog();
      throw error;
    });
    try {
      // The frames are already written, so the check can overlap the sync instead of adding latency.
      this.#checkFilesIfChanged();
    } finally {
      await synced;
    }
  }
}
