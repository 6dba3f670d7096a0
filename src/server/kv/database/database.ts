/**
 * The store's wrapper around `node:sqlite`: connection setup, typed queries, transactions and
 * checkpoints. All of the store's database access goes through this file.
 *
 * @module
 */

import { RaftError } from "../../../api/raft.ts";
import {
  connect,
  type Connection,
  databaseFilesCheck,
  errorMessage,
  failureOf,
  PAGE_BYTES,
  RowWriter,
  type SqlParameter,
  type Statement,
  type WriteSettings,
  writeSettings,
} from "../../../api/internal.ts";
import { checkRow, type ColumnType, type Row } from "./columns.ts";
import { KvCorruptError, KvStorageError } from "../model/errors.ts";

export type { RowWriter, Statement } from "../../../api/internal.ts";

/** A prepared query. Each row is an array of type-checked columns, in SELECT order. */
export interface Query<Types extends readonly ColumnType[]> {
  /** Returns the first row, if any. */
  first(...values: SqlParameter[]): Row<Types> | undefined;
  /** Returns all rows. */
  all(...values: SqlParameter[]): Row<Types>[];
}

/** SQLite connection settings. */
export interface DatabaseOptions extends WriteSettings {
  /**
   * SQLite journal mode: a write-ahead log, or an in-memory rollback journal.
   *
   * @default {"wal"}
   */
  readonly journal?: "wal" | "memory";
  /**
   * Opens the database read-only. Closing it then leaves the WAL unchanged.
   *
   * @default {false}
   */
  readonly readOnly?: boolean;
}

/** Settings of a read-only connection. It reads each page once, so a small cache suffices. */
export const READER: DatabaseOptions = {
  cacheBytes: 1024 * 1024,
  synchronous: "normal",
  readOnly: true,
};

/** One connection to a database file. */
export class Database {
  readonly path: string;
  readonly #connection: Connection;
  #inTransaction = false;
  #open = true;
  /** Set by the first checkpoint, when the WAL exists. */
  #checkFiles: (() => void) | undefined;
  readonly #rowWriters: RowWriter[] = [];

  /**
   * @throws KvStorageError if the file cannot be opened.
   * @throws KvCorruptError if the file is not a valid database.
   */
  constructor(path: string | URL, options: DatabaseOptions) {
    this.path = String(path);
    let connection: Connection | undefined;
    try {
      const { readOnly = false, journal = "wal" } = options;
      connection = connect(path, { busyTimeoutMs: 5_000, readOnly });
      if (!readOnly) {
        connection.run(`PRAGMA page_size = ${PAGE_BYTES}`);
        // Incremental vacuum lets the file shrink. It must be enabled before creating any table.
        connection.run("PRAGMA auto_vacuum = INCREMENTAL");
        connection.useJournal(journal);
      }
      for (const sql of writeSettings(options)) connection.run(sql);
      connection.run("PRAGMA cell_size_check = ON");
    } catch (cause) {
      // Setting `auto_vacuum` commits, so a sync of the WAL may have failed.
      if (!isCorruption(cause)) connection?.keepLog();
      connection?.close();
      if (isCorruption(cause)) throw new KvCorruptError(this.path, reasonOf(cause));
      throw new KvStorageError(`cannot open ${path}: ${reasonOf(cause)}`, { cause });
    }
    this.#connection = connection;
  }

  /** Prepares a statement that writes. */
  prepare(sql: string): Statement {
    return this.#connection.prepare(sql);
  }

  /**
   * Creates a {@linkcode RowWriter} that batches inserts. It is flushed before each query and
   * commit.
   */
  rowWriter(insert: string, row: string): RowWriter {
    const writer = new RowWriter(this.#connection, insert, row);
    this.#rowWriters.push(writer);
    return writer;
  }

  #writeRows(): void {
    for (const writer of this.#rowWriters) writer.flush();
  }

  /**
   * Prepares a query.
   *
   * @param types Expected column types. Reading a mismatched row throws `KvCorruptError`.
   */
  query<const Types extends readonly ColumnType[]>(sql: string, types: Types): Query<Types> {
    const statement = this.#connection.prepare(sql);
    const check = (row: unknown[]) => checkRow(row, types, sql, this.path);
    return {
      first: (...values) => {
        this.#writeRows();
        const row = statement.first(...values);
        return row === undefined ? undefined : check(row);
      },
      all: (...values) => {
        this.#writeRows();
        const rows = statement.all(...values);
        for (const row of rows) check(row);
        return rows as unknown as Row<Types>[];
      },
    };
  }

  /** Returns the tables and indexes whose definitions differ from the given CREATE statements. */
  changedTables(created: readonly string[]): string[] {
    return this.#connection.changedTables(created);
  }

  /** Runs SQLite's integrity check, and describes the problems that it finds. */
  integrityProblems(): string[] {
    return this.#connection.integrityProblems();
  }

  /** Executes a statement that has no parameters. */
  execute(sql: string): void {
    this.#connection.run(sql);
  }

  /** Whether a transaction is open. */
  get inTransaction(): boolean {
    return this.#inTransaction;
  }

  /** Begins a transaction. `immediate` acquires the write lock up front. */
  begin(kind: "deferred" | "immediate" = "deferred"): void {
    this.#connection.run(kind === "immediate" ? "BEGIN IMMEDIATE" : "BEGIN");
    this.#inTransaction = true;
  }

  /** Commits the open transaction. */
  commit(): void {
    this.#writeRows();
    this.#connection.run("COMMIT");
    this.#inTransaction = false;
  }

  /** Rolls back the open transaction, if any, and discards buffered rows. */
  rollback(): void {
    for (const writer of this.#rowWriters) writer.discard();
    if (!this.#inTransaction) return;
    this.#inTransaction = false;
    try {
      this.#connection.run("ROLLBACK");
    } catch {
      // SQLite already rolled back because of the original error.
    }
  }

  /** Switches the journal mode to WAL. */
  useWriteAheadLog(): void {
    this.#connection.useJournal("wal");
  }

  /**
   * Checkpoints the WAL, syncing before and after. Returns true if the checkpoint completed, so
   * that all commits survive a power failure. An open reader of an older state prevents completion.
   */
  checkpoint(): boolean {
    this.#checkFiles?.();
    const types = ["integer", "integer", "integer"] as const;
    const [[busy, frames, checkpointed]] = this.query("PRAGMA wal_checkpoint(PASSIVE)", types)
      .all();
    this.#checkFiles ??= databaseFilesCheck(this.path);
    return busy === 0 && frames === checkpointed;
  }

  /** Returns the total and in-use size of the database, in bytes. */
  size(): { bytes: number; inUseBytes: number } {
    const pages = this.#pragma("page_count");
    const free = this.#pragma("freelist_count");
    const pageBytes = this.#pragma("page_size");
    return { bytes: pages * pageBytes, inUseBytes: (pages - free) * pageBytes };
  }

  /** Number of unused pages. */
  get freePages(): number {
    return this.#pragma("freelist_count");
  }

  /**
   * Releases up to `count` free pages and returns the number released. The file shrinks at the next
   * checkpoint.
   */
  releasePages(count: number): number {
    const before = this.freePages;
    this.#connection.run(`PRAGMA incremental_vacuum(${count})`);
    return before - this.freePages;
  }

  #pragma(name: string): number {
    const sql = `PRAGMA ${name}`;
    return checkRow(this.#connection.prepare(sql).first()!, ["integer"], sql, this.path)[0];
  }

  /**
   * Rolls back any open transaction and closes the connection. Closing the last connection
   * checkpoints the WAL. Idempotent.
   */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.rollback();
    this.#connection.close();
  }

  /** Closes the connection after a failure, without checkpointing the WAL. Idempotent. */
  abandon(): void {
    this.#connection.keepLog();
    this.close();
  }
}

/**
 * Returns an error's message. Adds disk space advice to I/O errors too, because SQLite sometimes
 * reports a full disk that way.
 */
export function reasonOf(error: unknown): string {
  const reason = errorMessage(error);
  return /I\/O error|is full/.test(reason)
    ? `${reason}; check the disk and its free space`
    : reason;
}

/** Whether an error indicates corrupt pages, a non-database file or an out-of-range integer. */
export function isCorruption(error: unknown): boolean {
  return failureOf(error) === "corrupt";
}

/**
 * Converts an error raised during `action` on `path` to a `KvCorruptError` or `KvStorageError`. A
 * `RaftError` is returned unchanged.
 */
export function databaseError(action: string, path: string, cause: unknown): RaftError {
  if (cause instanceof RaftError) return cause;
  const reason = reasonOf(cause);
  if (isCorruption(cause)) return new KvCorruptError(path, `a read failed: ${reason}`);
  return new KvStorageError(`cannot ${action} in ${path}: ${reason}`, { cause });
}

/** Runs `work` and converts any error with {@linkcode databaseError}. */
export function withKvErrors<T>(action: string, path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw databaseError(action, path, cause);
  }
}
