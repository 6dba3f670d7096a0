/**
 * The one driver of SQLite (`node:sqlite`, which Node, Deno and Bun share): opening, settings, statements,
 * and what its errors mean. A thread that writes has the driver's module to itself, see
 * `src/storage/sqlite/writer/log_writer_thread.ts`.
 *
 * @module
 */

import { DatabaseSync, type StatementSync } from "node:sqlite";
import { createPrivateDatabase } from "./files.ts";

/** A value as it is read from a row. Integers are at most 2^53-1. */
export type SqlValue = number | string | Uint8Array | null;

/** A value as it is bound to a statement; a bigint has at most 64 bits. */
export type SqlParameter = SqlValue | bigint;

/**
 * A prepared statement. Rows are arrays of the selected columns in order. Both throw the driver's errors,
 * see {@linkcode failureOf}.
 */
export interface Statement {
  /** Runs to the end. */
  run(...parameters: SqlParameter[]): void;
  /** Runs to the end. @throws MissingRowError unless exactly one row changes, `row` */
  runOne(row: string, ...parameters: SqlParameter[]): void;
  /** The first row, or undefined. */
  first(...parameters: SqlParameter[]): SqlValue[] | undefined;
  /** All rows. */
  all(...parameters: SqlParameter[]): SqlValue[][];
  /** Rows one at a time. On Deno (2.9.3) that ends silently where a read fails. */
  iterate(...parameters: SqlParameter[]): IterableIterator<SqlValue[]>;
}

/** A connection. Not shared between threads. */
export interface Connection {
  /** Prepares a statement for many runs. @throws the driver's error */
  prepare(sql: string): Statement;
  /** Prepares and runs one statement; the errors of statements carry codes on all runtimes. */
  run(sql: string): void;
  /**
   * Has the write-ahead log left as it is when the connection is closed. Where a sync of the log failed,
   * that of another checkpoint would say nothing, and frames that are in memory alone would be copied.
   */
  keepLog(): void;
  /** The last one to be closed checkpoints. Idempotent. */
  close(): void;
}

/** How to open a database. */
export interface ConnectionOptions {
  /** Reject to write, and create nothing. Default false. */
  readonly readOnly?: boolean;
  /** How long to wait for a lock of another connection, in milliseconds. Default 0: fail at once. */
  readonly busyTimeoutMs?: number;
}

/** Opens the database at `path`, which is created unless `readOnly`. @throws the driver's error */
export function connect(path: string | URL, options: ConnectionOptions = {}): Connection {
  const { readOnly = false, busyTimeoutMs: timeout = 0 } = options;
  if (!readOnly) createPrivateDatabase(path);
  const connection = new DatabaseSync(path, { readOnly });
  // Deno 2.9.3 ignores the `timeout` option and always waits 5 seconds.
  connection.exec(`PRAGMA busy_timeout = ${timeout}`);
  let open = true;
  let keepsLog = false;
  return {
    prepare: (sql) => prepare(connection, sql),
    run: (sql) => void connection.prepare(sql).all(),
    keepLog: () => void (keepsLog = true),
    close: () => {
      if (!open) return;
      open = false;
      if (keepsLog) closeBeforeReader(connection, path);
      else connection.close();
    },
  };
}

/** Opens a database for as long as `use` needs it. */
export function whileConnected<T>(
  location: string | URL,
  options: ConnectionOptions,
  use: (database: Connection) => T,
): T {
  const database = connect(location, options);
  try {
    return use(database);
  } finally {
    database.close();
  }
}

const DEFINITIONS_SQL = "SELECT name, type || ' ' || tbl_name || ' ' || ifnull(sql, '') " +
  "FROM sqlite_schema ORDER BY name";

/** The names of tables, indices and views of `database` that are not what these statements create. */
export function changedTables(database: Connection, created: readonly string[]): string[] {
  const definitions = (from: Connection) =>
    new Map(from.prepare(DEFINITIONS_SQL).all() as [SqlValue, SqlValue][]);
  return whileConnected(":memory:", {}, (pristine) => {
    for (const sql of created) pristine.run(sql);
    const [expected, found] = [definitions(pristine), definitions(database)];
    const names = new Set([...expected.keys(), ...found.keys()]);
    return [...names].filter((name) => expected.get(name) !== found.get(name)).map(String);
  });
}

/** Connections that stay open until the process ends. */
const abandoned: DatabaseSync[] = [];

/**
 * Closes a connection, but not as the last one: a reader outlasts it, as no reader checkpoints. Where none
 * can be opened, the connection stays until the process ends.
 */
function closeBeforeReader(connection: DatabaseSync, path: string | URL): void {
  let reader: DatabaseSync | undefined;
  try {
    reader = new DatabaseSync(path, { readOnly: true });
    reader.prepare("SELECT count(*) FROM sqlite_schema").all();
    connection.close();
  } catch {
    // Else it would be closed with the object that holds it.
    abandoned.push(connection);
  } finally {
    reader?.close();
  }
}

/** Rows that are written by one statement; measured, more gains nothing. */
const ROWS_AT_ONCE = 16;

/** Rows with more bytes together do not wait: the size of the database must tell of them. */
const WAITING_BYTES_MAX = 64 * 1024;

/** Inserts rows, many to a statement, which takes a quarter less time. */
export class RowWriter<Value extends SqlParameter = SqlParameter> {
  readonly #one: RowStatement<Value>;
  readonly #many: RowStatement<Value>;
  readonly #columns: number;
  #values: Value[] = [];
  #bytes = 0;

  /**
   * @param insert the statement up to the first row, like `INSERT INTO t VALUES`.
   * @param row one row, like `(?, ?)`.
   */
  constructor(
    target: { prepare(sql: string): RowStatement<Value> },
    insert: string,
    row: string,
  ) {
    this.#one = target.prepare(`${insert} ${row}`);
    this.#many = target.prepare(`${insert} ${Array(ROWS_AT_ONCE).fill(row).join(", ")}`);
    this.#columns = row.split("?").length - 1;
  }

  /** Adds the values of a row, which may be written only by {@linkcode RowWriter.flush}. */
  add(...values: Value[]): void {
    for (let i = 0; i < values.length; i++) {
      const value: SqlParameter = values[i];
      this.#values.push(values[i]);
      if (typeof value === "object" && value !== null) this.#bytes += value.length;
    }
    if (this.#values.length === ROWS_AT_ONCE * this.#columns) this.#many.run(...this.#take());
    else if (this.#bytes > WAITING_BYTES_MAX) this.flush();
  }

  /** Writes the rows that wait. */
  flush(): void {
    if (this.#values.length === 0) return;
    const rows = this.#take();
    for (let at = 0; at < rows.length; at += this.#columns) {
      this.#one.run(...rows.slice(at, at + this.#columns));
    }
  }

  /** Forgets the rows that wait. */
  discard(): void {
    this.#take();
  }

  #take(): Value[] {
    const rows = this.#values;
    this.#values = [];
    this.#bytes = 0;
    return rows;
  }
}

/** What a {@linkcode RowWriter} runs. */
interface RowStatement<Value> {
  run(...parameters: Value[]): unknown;
}

/** How many rows the last statement that writes has changed. */
const CHANGES_SQL = "SELECT changes() AS changes";

/**
 * Writes go through `all`. The driver's `run` also returns the key of the last row, and where that is
 * 2^53 or more, as keys of the log are, it throws on Node 26 after it has written.
 */
function prepare(connection: DatabaseSync, sql: string): Statement {
  const statement = connection.prepare(sql);
  let changes: StatementSync | undefined;
  statement.setReturnArrays(true);
  const all = (...parameters: SqlParameter[]) =>
    statement.all(...bindable(parameters)) as unknown as SqlValue[][];
  return {
    run: (...parameters) => void all(...parameters),
    runOne: (row, ...parameters) => {
      all(...parameters);
      changes ??= connection.prepare(CHANGES_SQL);
      if (changes.get()?.changes !== 1) throw new MissingRowError(row);
    },
    first: (...parameters) =>
      statement.get(...bindable(parameters)) as unknown as SqlValue[] | undefined,
    all,
    iterate: (...parameters) =>
      statement.iterate(...bindable(parameters)) as unknown as IterableIterator<SqlValue[]>,
  };
}

/** Empty, of a buffer that is not: Node 22 binds an empty view of an empty buffer as NULL. */
const EMPTY_BLOB = new Uint8Array(1).subarray(0, 0);

function bindable(parameters: SqlParameter[]): SqlParameter[] {
  for (let at = 0; at < parameters.length; at++) {
    const value = parameters[at];
    if (value instanceof Uint8Array && value.length === 0) parameters[at] = EMPTY_BLOB;
  }
  return parameters;
}

/** A row that should be there to be changed is not. */
export class MissingRowError extends Error {
  /** @param row its name, like `The row of …` */
  constructor(row: string) {
    super(`${row} is gone`);
  }
}

/** Bytes of a page; a limit of the size is a number of pages. */
export const PAGE_BYTES = 4096;

/**
 * What the file of a write-ahead log keeps for reuse. A snapshot that is read for long makes it grow
 * far beyond, and so much would never be used again.
 */
const LOG_BYTES_KEPT = 64 * 1024 * 1024;

/** How a connection that writes is set up. */
export interface WriteSettings {
  /** `full`: each transaction is synced. `normal`: checkpoints are. `off`: nobody syncs here. */
  readonly synchronous: "full" | "normal" | "off";
  /** Memory of the page cache, in bytes. */
  readonly cacheBytes: number;
  /** Beyond so many bytes writes fail, as on a full disk. Rounded down to pages. Default: no limit. */
  readonly bytesMax?: number;
}

/** The statements that set up a connection that writes. */
export function writeSettings({ synchronous, cacheBytes, bytesMax }: WriteSettings): string[] {
  return [
    `PRAGMA synchronous = ${synchronous}`,
    // Only on macOS are these more than what a sync does anyway.
    "PRAGMA fullfsync = 1",
    "PRAGMA checkpoint_fullfsync = 1",
    // We run checkpoints ourselves, as SQLite ignores the failure of an automatic one.
    "PRAGMA wal_autocheckpoint = 0",
    `PRAGMA journal_size_limit = ${LOG_BYTES_KEPT}`,
    // SQLite copies each page before a statement of many rows changes it. Such copies in a temporary file
    // cost a sixth of a put's processor time, and failed where there is no folder for such files.
    "PRAGMA temp_store = memory",
    `PRAGMA cache_size = -${Math.ceil(cacheBytes / 1024)}`,
    ...(bytesMax === undefined ? [] : [sizeLimit(bytesMax)]),
  ];
}

/** The statement that has writes fail beyond so many bytes. */
export function sizeLimit(bytesMax: number): string {
  return `PRAGMA max_page_count = ${Math.max(1, Math.floor(bytesMax / PAGE_BYTES))}`;
}

/** The statement that sends changes to a write-ahead log first, or keeps in memory what was there before. */
export function journalSql(mode: "wal" | "memory"): string {
  return `PRAGMA journal_mode = ${mode}`;
}

/**
 * Checks what {@linkcode journalSql} has answered: where SQLite cannot do so it says nothing and uses another
 * mode, in which less would be durable than we think.
 */
export function checkJournal(rows: readonly (readonly unknown[])[], mode: "wal" | "memory"): void {
  const found = rows[0]?.[0];
  // A database in memory has no write-ahead log.
  if (found === mode || found === "memory") return;
  throw new Error(
    `SQLite uses journal mode ${found} instead of ${mode}: the file system of the directory lacks ` +
      "shared memory or locks, use a local one",
  );
}

/** What kind of failure an error of the driver, or of the file system, stands for. */
export type Failure = "corrupt" | "full" | "locked" | "read-only" | "io";

/** Primary result codes of SQLite, https://sqlite.org/rescode.html. */
const RESULT_CODES: Readonly<Record<number, Failure>> = {
  3: "read-only", // PERM
  5: "locked", // BUSY
  6: "locked", // LOCKED
  8: "read-only", // READONLY
  11: "corrupt", // CORRUPT
  13: "full", // FULL
  23: "read-only", // AUTH
  26: "corrupt", // NOTADB
};

/** Codes of the runtimes; out of range is a stored integer beyond 2^53-1, which nothing of ours writes. */
const ERROR_CODES: Readonly<Record<string, Failure>> = {
  ERR_OUT_OF_RANGE: "corrupt",
  EACCES: "read-only",
  EPERM: "read-only",
  EROFS: "read-only",
  ENOSPC: "full",
  EDQUOT: "full",
};

/** Deno's errors of opening carry no code, only a text of SQLite or of its own permissions. */
const TEXTS: readonly (readonly [text: RegExp, failure: Failure])[] = [
  [/readonly|Requires (read|write) access/, "read-only"],
  [/database is locked/, "locked"],
  [/disk is full/, "full"],
  [/not a database|malformed|too large to be represented/, "corrupt"],
];

/** Reads what an error means. */
export function failureOf(error: unknown): Failure {
  if (error instanceof MissingRowError) return "corrupt";
  const { code = "", errcode, message = "" } = error as {
    code?: string;
    errcode?: number;
    message?: string;
  };
  if (errcode !== undefined) return RESULT_CODES[errcode & 0xff] ?? "io";
  return ERROR_CODES[code] ?? TEXTS.find(([text]) => text.test(message))?.[1] ?? "io";
}
