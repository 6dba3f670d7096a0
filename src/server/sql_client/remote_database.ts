/**
 * The public client of a replicated SQL database.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  applyOptionTable,
  batchOfScript,
  checkOptionNames,
  ConfigError,
  decodeResults,
  encodeStatements,
  errorMessage,
  LONGEST_TIMER_MS,
  type OptionTable,
  REMOTE_REQUEST_BYTES_MAX,
} from "../../api/internal.ts";
import {
  Database,
  type SqlArgument,
  SqlError,
  type SqlResult,
  type SqlRow,
  type SqlStatement,
} from "../../api/sqlite.ts";
import { steadyNow } from "../channel/mod.ts";
import { EndpointPool, type EtcdClientTls, TLS_OPTIONS } from "../etcd/client/mod.ts";
import { SqlCalls } from "./calls.ts";

/** Options of {@linkcode RemoteDatabase}. */
export interface RemoteDatabaseOptions {
  /** Admin ports of one cluster's members, as `host:port`. They are tried in order. */
  readonly endpoints: readonly string[];
  /**
   * The CA and the operator's certificate.
   * @default no TLS
   */
  readonly tls?: EtcdClientTls | undefined;
  /** The database's region. Required for nodes of `openMultiRegion`. */
  readonly regionId?: number | undefined;
  /**
   * Rejects writes with the `SqlError` code `SQLITE_READONLY`.
   * @default true
   */
  readonly readOnly?: boolean | undefined;
  /**
   * A `linearizable` query sees every acknowledged write. A `local` one needs no quorum, and sees
   * the member's copy, which may be stale.
   * @default "linearizable"
   */
  readonly consistency?: "linearizable" | "local" | undefined;
  /**
   * Deadline of each call in milliseconds, including all retries.
   * @default 30000
   */
  readonly timeoutMs?: number | undefined;
}

const OPTIONS = {
  endpoints: true,
  tls: true,
  regionId: { min: 1 },
  readOnly: { default: true },
  consistency: { default: "linearizable" },
  timeoutMs: { default: 30_000, min: 1, max: LONGEST_TIMER_MS },
} satisfies OptionTable<RemoteDatabaseOptions>;

/**
 * The values of a statement's parameters: one each for `?`, or one object for named ones.
 * @ignore
 */
export type RemoteArguments = SqlArgument[] | [named: Readonly<Record<string, SqlArgument>>];

/**
 * A replicated SQL database, reached through its members' admin ports. A write is retried after a
 * lost reply, on any endpoint, and never takes effect twice. If the retry finds it committed, the
 * call resolves, but each property of its results throws an error with the code `RESULT_FORGOTTEN`.
 *
 * A failed statement throws `SqlError`, and a failed request `EtcdError`. The `mayHaveTakenEffect`
 * of both tells whether a write may have committed all the same.
 *
 * @example
 * ```ts
 * import { RemoteDatabase } from "flaredb/sql";
 *
 * async function purge() {
 *   const db = new RemoteDatabase({ endpoints: ["127.0.0.1:7101"], readOnly: false });
 *   await db.run("DELETE FROM logins WHERE expires < ?", Date.now()).finally(() => db.close());
 * }
 * ```
 */
export class RemoteDatabase implements AsyncDisposable {
  readonly #calls: SqlCalls;
  readonly #isReadOnly: boolean;
  readonly #isLocal: boolean;
  readonly #timeoutMs: number;

  /**
   * Creates a client, which connects on first use.
   *
   * @throws ConfigError if an option is invalid.
   */
  constructor(options: RemoteDatabaseOptions) {
    checkOptionNames(options, OPTIONS);
    checkOptionNames(options.tls, TLS_OPTIONS, "tls");
    const { readOnly, consistency, timeoutMs } = applyOptionTable(options, OPTIONS);
    const { endpoints, tls, regionId = 0 } = options;
    const check = (isValid: boolean, rule: string, value: unknown): void => {
      if (!isValid) throw new ConfigError(`${rule}: current value is ${String(value)}`);
    };
    check(Array.isArray(endpoints), "endpoints must be an array", endpoints);
    check(typeof readOnly === "boolean", "readOnly must be a boolean", readOnly);
    const isKnown = consistency === "local" || consistency === "linearizable";
    check(isKnown, 'consistency must be "linearizable" or "local"', consistency);
    this.#calls = new SqlCalls(new EndpointPool(endpoints, tls, undefined), regionId);
    this.#isReadOnly = readOnly;
    this.#isLocal = consistency === "local";
    this.#timeoutMs = timeoutMs;
  }

  /** Runs one statement. */
  async run(sql: string, ...args: RemoteArguments): Promise<SqlResult> {
    const isNamed = args.length === 1 &&
      Object.prototype.toString.call(args[0]) === "[object Object]";
    return (await this.batch([{ sql, args: isNamed ? args[0] : args } as SqlStatement]))[0];
  }

  /** Runs one statement, and returns its rows. */
  async all<Row = SqlRow>(sql: string, ...args: RemoteArguments): Promise<Row[]> {
    return (await this.run(sql, ...args)).rows as Row[];
  }

  /** Runs one statement to completion, and returns its first row, if any. */
  async get<Row = SqlRow>(sql: string, ...args: RemoteArguments): Promise<Row | undefined> {
    return (await this.all<Row>(sql, ...args))[0];
  }

  /**
   * Runs statements atomically: if one fails, none has an effect. Returns one result for each.
   *
   * @param options `signal` cancels the call. A write that was already sent may still take effect.
   */
  async batch(
    statements: readonly (string | SqlStatement)[],
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<SqlResult[]> {
    checkOptionNames(options, { signal: true });
    if (!Array.isArray(statements)) {
      throw new SqlError("SQLITE_MISUSE", "a batch must be an array of statements");
    }
    const objects = statements.map((sql) => typeof sql === "string" ? { sql } : sql);
    const text = withCode("SQLITE_MISMATCH", () => encodeStatements(objects));
    if (Buffer.byteLength(text) > REMOTE_REQUEST_BYTES_MAX) {
      throw new SqlError(
        "SQLITE_TOOBIG",
        `the statements and arguments of one call exceed ${REMOTE_REQUEST_BYTES_MAX} bytes: split it`,
      );
    }
    const limits = { deadline: steadyNow() + this.#timeoutMs, signal: options.signal };
    // The member decides what is a write, because its release may differ from this one.
    let response = await this.#calls.query(text, this.#isLocal, limits);
    if (response.errorCode === "SQLITE_READONLY" && !this.#isReadOnly) {
      response = await this.#calls.write(text, limits);
    }
    if (response.errorCode !== "") throw new SqlError(response.errorCode, response.errorMessage);
    const results = response.results === "" ? [] : decodeResults(response.results);
    return objects.map((_, at) => Database.resultOf(results[at]));
  }

  /**
   * Runs statements that are separated by semicolons as one `batch`. One `BEGIN` and `COMMIT` may
   * enclose them, and have no results.
   *
   * @throws SqlError `SQLITE_MISUSE` for any other transaction statement, before anything runs.
   */
  async script(
    sql: string,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<SqlResult[]> {
    return await this.batch(withCode("SQLITE_MISUSE", () => batchOfScript(sql)), options);
  }

  /** Closes the connections. Calls in flight fail. Idempotent. */
  async close(): Promise<void> {
    await this.#calls.close();
  }

  /** Calls `close`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function withCode<Value>(code: string, run: () => Value): Value {
  try {
    return run();
  } catch (error) {
    throw new SqlError(code, errorMessage(error));
  }
}
