/**
 * Wrapper around `node:sqlite` for Node, Deno and Bun: connections, pragmas, statements and error
 * classification.
 *
 * @module
 */

import { DatabaseSync } from "node:sqlite";
import { createPrivateDatabase } from "./files.ts";

/** A column value. Integers are at most 2^53-1. */
export type SqlValue = number | string | Uint8Array | null;

/** A statement parameter. A bigint must fit in 64 bits. */
export type SqlParameter = SqlValue | bigint;

/**
 * A prepared statement that returns rows as arrays of column values. Methods throw driver errors,
 * which {@linkcode failureOf} classifies.
 */
export interface Statement {
  /** Executes the statement and discards any rows. */
  run(...parameters: SqlParameter[]): void;
  /** Returns the first row, if any. */
  first(...parameters: SqlParameter[]): SqlValue[] | undefined;
  /** Returns all rows. */
  all(...parameters: SqlParameter[]): SqlValue[][];
  /** Iterates over the rows. On Deno 2.9.3, a read error silently ends the iteration. */
  iterate(...parameters: SqlParameter[]): IterableIterator<SqlValue[]>;
}

/** A SQLite connection. Must not be shared between threads. */
export interface Connection {
  /** The driver's connection, for the features that this interface lacks. */
  readonly driver: DatabaseSync;
  /**
   * Prepares a reusable statement.
   *
   * @throws The driver's error on failure.
   */
  prepare(sql: string): Statement;
  /** Executes one statement. Unlike the driver's `exec`, reports error codes on all runtimes. */
  run(sql: string, ...parameters: SqlParameter[]): void;
  /**
   * Selects a WAL or an in-memory rollback journal, and verifies the result. SQLite silently falls
   * back from an unsupported journal mode, which would weaken durability.
   */
  useJournal(mode: "wal" | "memory"): void;
  /** Returns the names of schema objects that differ from those defined by the `created` SQL. */
  changedTables(created: readonly string[]): string[];
  /** Runs SQLite's integrity check, and describes the problems that it finds. */
  integrityProblems(): string[];
  /**
   * Prevents the WAL checkpoint on close. After a failed WAL sync, the next sync would falsely
   * succeed, and a checkpoint would copy frames that exist only in the page cache.
   */
  keepLog(): void;
  /** Closes the connection. Closing the last connection checkpoints the WAL. Idempotent. */
  close(): void;
}

/** Options for opening a database. */
export interface ConnectionOptions {
  /**
   * Opens an existing database without write access.
   *
   * @default false
   */
  readonly readOnly?: boolean;
  /**
   * Maximum wait for another connection's lock, in milliseconds. 0 fails immediately.
   *
   * @default 0
   */
  readonly busyTimeoutMs?: number;
  /**
   * Treats a double-quoted name that matches no column as a string.
   *
   * @default false
   */
  readonly doubleQuotedStrings?: boolean | undefined;
}

/**
 * Opens a database, creating it if needed unless `readOnly` is set.
 *
 * @throws The driver's error on failure.
 */
export function connect(path: string | URL, options: ConnectionOptions = {}): Connection {
  const { readOnly = false, busyTimeoutMs: timeout = 0 } = options;
  if (!readOnly) createPrivateDatabase(path);
  const connection = new DatabaseSync(path, {
    readOnly,
    enableDoubleQuotedStringLiterals: options.doubleQuotedStrings ?? false,
  });
  // Deno 2.9.3 ignores the `timeout` option and always waits 5 seconds.
  connection.exec(`PRAGMA busy_timeout = ${timeout}`);
  let open = true;
  let keepsLog = false;
  const database: Connection = {
    driver: connection,
    prepare: (sql) => prepare(connection, sql),
    run: (sql, ...parameters) => prepare(connection, sql).run(...parameters),
    useJournal: (mode) => useJournal(database, mode),
    changedTables: (created) => changedTables(database, created),
    integrityProblems: () => integrityProblems(database),
    keepLog: () => void (keepsLog = true),
    close: () => {
      if (!open) return;
      open = false;
      if (keepsLog) closeBeforeReader(connection, path);
      else connection.close();
    },
  };
  return database;
}

/** Opens a database, calls `use` and closes the database. */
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

function changedTables(database: Connection, created: readonly string[]): string[] {
  const definitions = (from: Connection) =>
    new Map(from.prepare(DEFINITIONS_SQL).all() as [SqlValue, SqlValue][]);
  return whileConnected(":memory:", {}, (pristine) => {
    for (const sql of created) pristine.run(sql);
    const [expected, found] = [definitions(pristine), definitions(database)];
    const names = new Set([...expected.keys(), ...found.keys()]);
    return [...names].filter((name) => expected.get(name) !== found.get(name)).map(String);
  });
}

/** Maximum number of errors requested from SQLite's `integrity_check`. */
const PAGE_PROBLEMS_MAX = 20;

function integrityProblems(database: Connection): string[] {
  return database.prepare(`PRAGMA integrity_check(${PAGE_PROBLEMS_MAX})`).all()
    .filter(([found]) => found !== "ok")
    .map(([found]) => `SQLite's integrity check reports: ${String(found).replaceAll("\n", " ")}`);
}

/** Connections that stay open until the process ends. */
const abandoned: DatabaseSync[] = [];

/**
 * Closes a connection without a checkpoint, by letting a read-only connection close last. If that
 * fails, the connection stays open until the process exits.
 */
export function closeBeforeReader(connection: DatabaseSync, path: string | URL): void {
  let reader: DatabaseSync | undefined;
  try {
    reader = new DatabaseSync(path, { readOnly: true });
    reader.prepare("SELECT count(*) FROM sqlite_schema").all();
    connection.close();
  } catch {
    // Keep a reference, or garbage collection would close the connection.
    abandoned.push(connection);
  } finally {
    reader?.close();
  }
}

/** Rows per INSERT statement. Larger batches measured no faster. */
const BATCH_ROWS = 16;

/** Buffered blob bytes that force a flush, so that the reported database size stays accurate. */
const BUFFERED_BYTES_MAX = 64 * 1024;

/** Batches rows into multi-row INSERT statements, which takes about 25% less time. */
export class RowWriter {
  readonly #insertOne: Statement;
  readonly #insertBatch: Statement;
  readonly #columns: number;
  #values: SqlParameter[] = [];
  #bytes = 0;

  /**
   * @param insert Statement prefix, such as `INSERT INTO t VALUES`.
   * @param row Placeholders for one row, such as `(?, ?)`.
   */
  constructor(database: Connection, insert: string, row: string) {
    this.#insertOne = database.prepare(`${insert} ${row}`);
    this.#insertBatch = database.prepare(`${insert} ${Array(BATCH_ROWS).fill(row).join(", ")}`);
    this.#columns = row.split("?").length - 1;
  }

  /** Adds a row, which may stay buffered until {@linkcode RowWriter.flush}. */
  add(...values: SqlParameter[]): void {
    for (let i = 0; i < values.length; i++) {
      const value = values[i];
      this.#values.push(value);
      if (typeof value === "object" && value !== null) this.#bytes += value.length;
    }
    if (this.#values.length === BATCH_ROWS * this.#columns) this.#insertBatch.run(...this.#take());
    else if (this.#bytes > BUFFERED_BYTES_MAX) this.flush();
  }

  /** Writes the buffered rows. */
  flush(): void {
    if (this.#values.length === 0) return;
    const rows = this.#take();
    for (let at = 0; at < rows.length; at += this.#columns) {
      this.#insertOne.run(...rows.slice(at, at + this.#columns));
    }
  }

  /** Discards the buffered rows. */
  discard(): void {
    this.#take();
  }

  #take(): SqlParameter[] {
    const rows = this.#values;
    this.#values = [];
    this.#bytes = 0;
    return rows;
  }
}

/**
 * Prepares a statement. Writes use the driver's `all` instead of `run`: on Node 26, `run` throws
 * after writing if the last rowid is 2^53 or more, as Raft log rowids are.
 */
function prepare(connection: DatabaseSync, sql: string): Statement {
  const statement = connection.prepare(sql);
  statement.setReturnArrays(true);
  const all = (...parameters: SqlParameter[]) =>
    statement.all(...bindable(parameters)) as unknown as SqlValue[][];
  return {
    run: (...parameters) => void all(...parameters),
    first: (...parameters) =>
      statement.get(...bindable(parameters)) as unknown as SqlValue[] | undefined,
    all,
    iterate: (...parameters) =>
      statement.iterate(...bindable(parameters)) as unknown as IterableIterator<SqlValue[]>,
  };
}

/** An empty view of a non-empty buffer. Node 22 binds a view of an empty buffer as NULL. */
export const EMPTY_BLOB: Uint8Array = new Uint8Array(1).subarray(0, 0);

function bindable(parameters: SqlParameter[]): SqlParameter[] {
  for (let at = 0; at < parameters.length; at++) {
    const value = parameters[at];
    if (value instanceof Uint8Array && value.length === 0) parameters[at] = EMPTY_BLOB;
  }
  return parameters;
}

/** SQLite page size in bytes. */
export const PAGE_BYTES = 4096;

/**
 * Size to which the WAL file is truncated on reset. A long snapshot read can grow the WAL far
 * beyond its normal size.
 */
export const LOG_BYTES_KEPT: number = 64 * 1024 * 1024;

/** Settings for a writable connection. */
export interface WriteSettings {
  /** Sync mode: `full` syncs every transaction, `normal` only checkpoints, `off` never. */
  readonly synchronous: "full" | "normal" | "off";
  /** Page cache size in bytes. */
  readonly cacheBytes: number;
  /**
   * Maximum database size in bytes, rounded down to whole pages. Writes beyond it fail as on a full
   * disk.
   *
   * @default unlimited
   */
  readonly bytesMax?: number;
}

/** Returns the pragmas that configure a writable connection. */
export function writeSettings({ synchronous, cacheBytes, bytesMax }: WriteSettings): string[] {
  return [
    `PRAGMA synchronous = ${synchronous}`,
    // Use F_FULLFSYNC on macOS. These two pragmas have no effect elsewhere.
    "PRAGMA fullfsync = 1",
    "PRAGMA checkpoint_fullfsync = 1",
    // Checkpoint explicitly, because SQLite ignores errors in automatic checkpoints.
    "PRAGMA wal_autocheckpoint = 0",
    `PRAGMA journal_size_limit = ${LOG_BYTES_KEPT}`,
    // Keep statement journals in memory. As temporary files they took a sixth of a put's CPU time,
    // and failed on systems without a temporary directory.
    "PRAGMA temp_store = memory",
    `PRAGMA cache_size = -${Math.ceil(cacheBytes / 1024)}`,
    ...(bytesMax === undefined ? [] : [sizeLimit(bytesMax)]),
  ];
}

/** Returns the pragma that limits the database size. */
export function sizeLimit(bytesMax: number): string {
  return `PRAGMA max_page_count = ${Math.max(1, Math.floor(bytesMax / PAGE_BYTES))}`;
}

function useJournal(database: Connection, mode: "wal" | "memory"): void {
  // Read all rows: SQLite commits the journal mode change after returning the first row, so
  // stopping there would hide a failure.
  const found = database.prepare(`PRAGMA journal_mode = ${mode}`).all()[0]?.[0];
  // An in-memory database has no WAL.
  if (found === mode || found === "memory") return;
  throw new Error(
    `SQLite uses journal mode ${found} instead of ${mode}: the file system lacks ` +
      "shared memory or locking; use a local file system",
  );
}

/** Category of a SQLite or file system error. */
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

/**
 * Runtime error codes. `ERR_OUT_OF_RANGE` means that a stored integer exceeds 2^53-1, which only
 * corruption can cause.
 */
const ERROR_CODES: Readonly<Record<string, Failure>> = {
  ERR_OUT_OF_RANGE: "corrupt",
  EACCES: "read-only",
  EPERM: "read-only",
  EROFS: "read-only",
  ENOSPC: "full",
  EDQUOT: "full",
};

/** Message patterns for Deno, whose errors have no code when opening a database fails. */
const MESSAGE_PATTERNS: readonly (readonly [text: RegExp, failure: Failure])[] = [
  [/readonly|Requires (read|write) access/, "read-only"],
  [/database is locked/, "locked"],
  [/disk is full/, "full"],
  [/not a database|malformed|too large to be represented/, "corrupt"],
];

/** Classifies a SQLite or file system error. */
export function failureOf(error: unknown): Failure {
  const { code = "", errcode, message = "" } = error as {
    code?: string;
    errcode?: number;
    message?: string;
  };
  if (errcode !== undefined) return RESULT_CODES[errcode & 0xff] ?? "io";
  return ERROR_CODES[code] ?? MESSAGE_PATTERNS.find(([text]) => text.test(message))?.[1] ?? "io";
}
