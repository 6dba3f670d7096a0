/**
 * Public types of the replicated SQL database.
 *
 * @module
 */

/** Value of a parameter. Safe integers, bigints and booleans are bound as INTEGER. */
export type SqlArgument = number | bigint | string | boolean | Uint8Array | null;

/**
 * The values of a statement's parameters: one each for `?`, or one object for `:name`, `@name` and
 * `$name`. Its keys may omit the prefix.
 * @ignore
 */
export type SqlArguments = SqlArgument[] | [named: Readonly<Record<string, SqlArgument>>];

/** A row, by column name. An INTEGER is a number if it is a safe integer, otherwise a bigint. */
export type SqlRow = Record<string, number | bigint | string | Uint8Array | null>;

/** A statement with its arguments. */
export interface SqlStatement {
  /** One SQL statement. */
  readonly sql: string;
  /**
   * The values of its parameters, by position or by name.
   * @default []
   */
  readonly args?: readonly SqlArgument[] | Readonly<Record<string, SqlArgument>> | undefined;
  /**
   * The number of rows that it must change. Otherwise its batch is rolled back, and fails with the
   * `SqlError` code `UNEXPECTED_CHANGES`.
   * @default any number
   */
  readonly changes?: number | undefined;
}

/**
 * The result of a statement. Inside a transaction, reading `changes` or `lastInsertRowid` makes the
 * commit depend on that value, so read them only if you need them.
 *
 * If the member caught up by snapshot while the write was in flight, the write has committed, but
 * each property throws a `SessionError` with the code `RESULT_FORGOTTEN`.
 */
export interface SqlResult {
  /** The rows of a query or of `RETURNING`. Throws `TypeError` if two columns have the same name. */
  readonly rows: SqlRow[];
  /** The column names, which may repeat. */
  readonly columns: readonly string[];
  /** The rows as arrays, in the order of `columns`. */
  readonly values: SqlRow[string][][];
  /** Rows that the statement inserted, updated or deleted, apart from triggers and foreign keys. */
  readonly changes: number;
  /** For a write, the rowid of the latest insert in its batch or transaction. Otherwise 0. */
  readonly lastInsertRowid: number | bigint;
}

/** The methods that a `Database` and a transaction share. A failed statement throws `SqlError`. */
export interface SqlClient {
  /** Runs one statement. */
  run(sql: string | SqlStatement, ...args: SqlArguments): Promise<SqlResult>;
  /** Runs one statement, and returns its rows. */
  all<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row[]>;
  /** Runs one statement to completion, and returns its first row, if any. */
  get<Row = SqlRow>(sql: string | SqlStatement, ...args: SqlArguments): Promise<Row | undefined>;
  /** Runs statements atomically: if one fails, none has an effect. Returns one result for each. */
  batch(statements: readonly (string | SqlStatement)[]): Promise<SqlResult[]>;
  /**
   * Runs a function as a transaction, which rolls back if it throws. Inside a transaction, starts a
   * nested one. See `Database.transaction`.
   */
  transaction<Value>(run: (tx: SqlClient) => Value | Promise<Value>): Promise<Value>;
}

/** Options for the calls of a `Database`. See `Database.with`. */
export interface SqlOptions {
  /**
   * Deadline of each call in milliseconds, including all retries. May be `Infinity`.
   * @default 30000, and `Infinity` for `migrate`
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels calls with `CancelledError`. A write that was already sent may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /**
   * A `linearizable` read sees every write that was acknowledged before it, and needs a quorum. A
   * `local` one sees this member's copy, which may be stale, and contacts no other member.
   * @default "linearizable"
   */
  readonly consistency?: "linearizable" | "local" | undefined;
  /**
   * Runs statements on a worker thread, so that a long one does not block the event loop. Costs a
   * few milliseconds per call. Schema changes always run there.
   * @default false
   */
  readonly background?: boolean | undefined;
  /**
   * Rejects writes with the `SqlError` code `SQLITE_READONLY`. A transaction then reads one fixed
   * state, and does not conflict with writes.
   * @default false
   */
  readonly readOnly?: boolean | undefined;
  /**
   * Allows recursive common table expressions in writes, and in transactions that write. A statement
   * cannot be interrupted, so one that never ends stalls every member.
   * @default false, and true for `migrate`
   */
  readonly recursiveWrites?: boolean | undefined;
  /**
   * The `term` of a leader task, as a fencing token. After a change of leader, writes fail with the
   * `SqlError` code `FENCED`.
   * @default no fencing
   */
  readonly term?: number | undefined;
  /**
   * Whether `transaction` runs its function again after a conflict. Otherwise it throws
   * `ConflictError`.
   * @default true
   */
  readonly retry?: boolean | undefined;
}

/** A step in the history of a schema. */
export interface Migration {
  /** Unique name, under which the table `_flaredb_migrations` records it. */
  readonly name: string;
  /** Statements, separated by semicolons. */
  readonly sql: string;
}

/** An event of `Database.changes`. */
export type SqlChange =
  | {
    readonly type: "write";
    /** Log index of the write, equal on all members. Increases, with gaps. */
    readonly index: number;
    /** The tables whose rows changed, sorted by name. `sqlite_schema` stands for a schema change. */
    readonly tables: readonly string[];
  }
  | {
    /** Writes were skipped, so any table may have changed. */
    readonly type: "reload";
    /** Log index of the member's copy. The following events are the writes after it. */
    readonly index: number;
    /** `snapshot`: a snapshot replaced the state. `overflow`: the reader fell behind. */
    readonly reason: "snapshot" | "overflow";
  };
