/**
 * The store's thin layer over `node:sqlite`: opening with the right pragmas, transactions, and
 * checkpoints. Nothing else in this room imports a database.
 *
 * @module
 */

import { RaftError } from "../../raft/mod.ts";
import {
  changedTables,
  checkJournal,
  connect,
  type Connection,
  failureOf,
  journalSql,
  PAGE_BYTES,
  RowWriter,
  type SqlParameter,
  type Statement,
  writeSettings,
} from "../../base/sqlite.ts";
import { checkRow, type ColumnType, type Row } from "./columns.ts";
import { KvCorruptError, KvStorageError } from "../model/errors.ts";

export type { RowWriter, Statement } from "../../base/sqlite.ts";

/** A prepared query. Rows are arrays of the selected columns in order, each checked for its type. */
export interface Query<Types extends readonly ColumnType[]> {
  /** The first row, if any. */
  first(...values: SqlParameter[]): Row<Types> | undefined;
  /** Every row. */
  all(...values: SqlParameter[]): Row<Types>[];
  /** Rows one by one; the query must not be used again before the iteration ends. */
  iterate(...values: SqlParameter[]): IterableIterator<Row<Types>>;
}

/** How a connection is set up. */
export interface DatabaseOptions {
  /** Memory of the page cache, in bytes. */
  readonly cacheBytes: number;
  /** Whether what is written is synced by checkpoints (`normal`), or by nobody here (`off`). */
  readonly synchronous: "normal" | "off";
  /**
   * Where changes go first: to a write-ahead log, which is the default; or straight into the file, while
   * what was there before is kept in memory.
   */
  readonly journal?: "wal" | "memory";
  /** Beyond so many bytes writes fail, as on a full disk. Rounded down to pages of 4096 bytes. */
  readonly bytesMax?: number;
  /** Reads only, and leaves the write-ahead log as it is when it is closed. Default false. */
  readonly readOnly?: boolean;
}

function useJournal(connection: Connection, mode: "wal" | "memory"): void {
  // To the end: the change is committed after the row, and its failure would not be told otherwise.
  checkJournal(connection.prepare(journalSql(mode)).all(), mode);
}

/** One connection to a database file. */
export class Database {
  /** The file. */
  readonly path: string;
  readonly #connection: Connection;
  #inTransaction = false;
  #open = true;
  readonly #rowWriters: RowWriter[] = [];

  /** @throws KvStorageError when the file cannot be opened, KvCorruptError when it is no database */
  constructor(path: string | URL, options: DatabaseOptions) {
    this.path = String(path);
    let connection: Connection | undefined;
    try {
      const { readOnly = false, journal = "wal" } = options;
      connection = connect(path, { busyTimeoutMs: 5_000, readOnly });
      if (!readOnly) {
        connection.run(`PRAGMA page_size = ${PAGE_BYTES}`);
        // Only then can free pages be given back a few at a time. It holds from the first table on.
        connection.run("PRAGMA auto_vacuum = INCREMENTAL");
        useJournal(connection, journal);
      }
      for (const sql of writeSettings(options)) connection.run(sql);
      connection.run("PRAGMA cell_size_check = ON");
    } catch (cause) {
      connection?.close();
      if (isDamage(cause)) throw new KvCorruptError(this.path, reasonOf(cause));
      throw new KvStorageError(`Cannot open ${path}: ${reasonOf(cause)}`, { cause });
    }
    this.#connection = connection;
  }

  /** Prepares a statement that writes. */
  prepare(sql: string): Statement {
    return this.#connection.prepare(sql);
  }

  /**
   * Prepares inserting rows, which may wait for others: until the next query or commit at the latest.
   * See {@linkcode RowWriter}.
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
   * @param types what the columns hold; reading a row in which one holds anything else throws a
   *   `KvCorruptError`.
   */
  query<const Types extends readonly ColumnType[]>(sql: string, types: Types): Query<Types> {
    const statement = this.#connection.prepare(sql);
    const check = (row: unknown[]) => checkRow(row, types, sql, this.path);
    const writeRows = () => this.#writeRows();
    return {
      first: (...values) => {
        writeRows();
        const row = statement.first(...values);
        return row === undefined ? undefined : check(row);
      },
      all: (...values) => {
        writeRows();
        const rows = statement.all(...values);
        for (const row of rows) check(row);
        return rows as unknown as Row<Types>[];
      },
      *iterate(...values) {
        writeRows();
        for (const row of statement.iterate(...values)) yield check(row);
      },
    };
  }

  /** The names of tables and indices that are not what these statements create. */
  changedTables(created: readonly string[]): string[] {
    return changedTables(this.#connection, created);
  }

  /** Executes one statement without values. */
  execute(sql: string): void {
    this.#connection.run(sql);
  }

  /** Whether a transaction is open. */
  get inTransaction(): boolean {
    return this.#inTransaction;
  }

  /** Opens a transaction; `immediate` takes the write lock at once. */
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

  /** Gives the open transaction up, if there is one; SQLite may have done so itself. */
  rollback(): void {
    for (const writer of this.#rowWriters) writer.discard();
    if (!this.#inTransaction) return;
    this.#inTransaction = false;
    try {
      this.#connection.run("ROLLBACK");
    } catch {
      // It was rolled back by the error that led here.
    }
  }

  /** From here on changes go to a write-ahead log first, as they do by default. */
  useWriteAheadLog(): void {
    useJournal(this.#connection, "wal");
  }

  /**
   * Moves what is in the write-ahead log into the database file, with syncs before and after.
   * Returns whether all of it went, so that everything committed survives a power cut; a reader of
   * an older state prevents that.
   */
  checkpoint(): boolean {
    const types = ["integer", "integer", "integer"] as const;
    const [[busy, frames, checkpointed]] = this.query("PRAGMA wal_checkpoint(PASSIVE)", types)
      .all();
    return busy === 0 && frames === checkpointed;
  }

  /** Bytes of the database, and bytes of it in use. */
  size(): { bytes: number; inUseBytes: number } {
    const pages = this.#pragma("page_count");
    const free = this.#pragma("freelist_count");
    const pageBytes = this.#pragma("page_size");
    return { bytes: pages * pageBytes, inUseBytes: (pages - free) * pageBytes };
  }

  /** How many pages hold nothing. */
  get freePages(): number {
    return this.#pragma("freelist_count");
  }

  /**
   * Gives at most so many free pages back; the file shrinks with the next checkpoint. Returns how many.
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
   * Closes the connection; an open transaction is rolled back. The last one to be closed checkpoints.
   * Idempotent.
   */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.rollback();
    this.#connection.close();
  }

  /** Closes the connection after a failure, and leaves the write-ahead log as it is. Idempotent. */
  abandon(): void {
    this.#connection.keepLog();
    this.close();
  }
}

/** What an unknown error says. SQLite calls some failures of a full disk, as it opens, I/O errors. */
export function reasonOf(error: unknown): string {
  const reason = error instanceof Error ? error.message : String(error);
  return /I\/O error|is full/.test(reason)
    ? `${reason}; check the disk, and how much of it is free`
    : reason;
}

/** Whether an error is about pages that are damaged, no database at all, or a number we never write. */
export function isDamage(error: unknown): boolean {
  return failureOf(error) === "corrupt";
}

/**
 * The error that a failure of the database or its files stands for, caught while doing `what` to
 * `path`; one of ours stands for itself.
 */
export function databaseError(what: string, path: string, cause: unknown): RaftError {
  if (cause instanceof RaftError) return cause;
  const reason = reasonOf(cause);
  if (isDamage(cause)) return new KvCorruptError(path, `a read fails: ${reason}`);
  return new KvStorageError(`Cannot ${what} in ${path}: ${reason}`, { cause });
}

/** Runs `work`, turning whatever it throws into one of our errors; see {@linkcode databaseError}. */
export function withKvErrors<T>(what: string, path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw databaseError(what, path, cause);
  }
}
