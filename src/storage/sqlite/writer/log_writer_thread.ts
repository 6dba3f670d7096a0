/**
 * Worker thread that executes the SQL sent by {@linkcode WorkerWriter} on its own connection, one
 * request at a time. The thread runs the compiled copy in `log_writer_script.ts`: after a change,
 * run `deno task generate workers`.
 *
 * Batch format (32-bit integers unless noted): the number of runs, then for each run a statement
 * ID, a {@link RUN mode}, a parameter count and the parameters. A parameter is a {@link VALUE type
 * tag} followed by a float64, by length-prefixed bytes, or by nothing for NULL. The first run of a
 * statement uses the next free ID, followed by its SQL. Batches never leave the process, so the
 * format is unversioned.
 *
 * @module
 */

import { DatabaseSync, type StatementSync } from "node:sqlite";
import type { MessagePort } from "node:worker_threads";

/** Startup options of the writer thread. */
export interface WorkerOptions {
  /** The path of the database. */
  readonly path: string;
  /** SQLite busy timeout, in milliseconds. */
  readonly busyTimeoutMs: number;
}

/** A request to the writer thread: an encoded transaction, a list of queries, or `"close"`. */
export type WorkerRequest = ArrayBuffer | readonly string[] | "close";

/**
 * The writer thread's response: the batch buffer, query results, an acknowledgement or an error.
 */
export type WorkerReply =
  | ArrayBuffer
  | readonly (readonly unknown[][])[]
  | "done"
  | { readonly failure: WorkerFailure };

/** An error from the writer thread. Any open transaction has been rolled back. */
export interface WorkerFailure {
  readonly message: string;
  /** The runtime's error code. `errcode` is the SQLite result code. */
  readonly code: string | undefined;
  readonly errcode: number | undefined;
  /**
   * If a single-row update missed its row, the number of such updates that preceded it in the
   * batch.
   */
  readonly rowsFound: number | undefined;
}

/** Statement execution modes: unchecked, or required to change exactly one row. */
export const RUN = { unchecked: 0, singleRow: 1 } as const;

/** Query for the number of rows changed by the last write statement. */
export const CHANGES_SQL = "SELECT changes() AS changes";

/** Type tags of encoded SQL parameters. */
export const VALUE = { none: 0, number: 1, bytes: 2, text: 3 } as const;

const WORD_BYTES = 4;
const NUMBER_BYTES = 8;
const UTF8_DECODER = new TextDecoder();

/** Decodes a statement batch. Returned byte arrays are views of the batch buffer. */
export class BatchReader {
  readonly #view: DataView;
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(buffer: ArrayBuffer) {
    this.#view = new DataView(buffer);
    this.#bytes = new Uint8Array(buffer);
  }

  /** Reads an unsigned 32-bit integer. */
  word(): number {
    const value = this.#view.getUint32(this.#at);
    this.#at += WORD_BYTES;
    return value;
  }

  /** Reads a length-prefixed UTF-8 string. */
  text(): string {
    return UTF8_DECODER.decode(this.#blob());
  }

  /** Reads the parameters of one statement. */
  values(): (number | string | Uint8Array | null)[] {
    const values = new Array(this.word());
    for (let i = 0; i < values.length; i++) values[i] = this.#value();
    return values;
  }

  #value(): number | string | Uint8Array | null {
    switch (this.word()) {
      case VALUE.none:
        return null;
      case VALUE.number: {
        const value = this.#view.getFloat64(this.#at);
        this.#at += NUMBER_BYTES;
        return value;
      }
      case VALUE.bytes:
        return this.#blob();
      default:
        return this.text();
    }
  }

  #blob(): Uint8Array {
    const length = this.word();
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

/** Thrown when a single-row update does not change exactly one row. */
class MissingRow {
  readonly rowsFound: number;

  constructor(rowsFound: number) {
    this.rowsFound = rowsFound;
  }
}

/** The writer thread's connection and prepared statement cache. */
class StatementRunner {
  readonly #connection: DatabaseSync;
  #changes: StatementSync | undefined;
  readonly #statements: StatementSync[] = [];

  constructor({ path, busyTimeoutMs }: WorkerOptions) {
    this.#connection = new DatabaseSync(path);
    // Deno 2.9.3 ignores the `timeout` option.
    this.#connection.exec(`PRAGMA busy_timeout = ${busyTimeoutMs}`);
  }

  /** Executes a batch, rolling it back on error. */
  run(buffer: ArrayBuffer): void {
    const reader = new BatchReader(buffer);
    try {
      let rowsFound = 0;
      for (let left = reader.word(); left > 0; left--) {
        const statement = this.#statementOf(reader);
        const mode = reader.word();
        // Uses `all` instead of `run`; see `src/base/sqlite.ts` for the reason.
        statement.all(...reader.values());
        if (mode !== RUN.singleRow) continue;
        this.#changes ??= this.#connection.prepare(CHANGES_SQL);
        if (this.#changes.get()?.changes !== 1) throw new MissingRow(rowsFound);
        rowsFound++;
      }
    } catch (error) {
      this.#rollBack();
      throw error;
    }
  }

  /** Runs a query and returns its rows. */
  rows(sql: string): unknown[][] {
    const statement = this.#connection.prepare(sql);
    statement.setReturnArrays(true);
    return statement.all() as unknown as unknown[][];
  }

  close(): void {
    this.#connection.close();
  }

  #statementOf(reader: BatchReader): StatementSync {
    const number = reader.word();
    if (number === this.#statements.length) {
      this.#statements.push(this.#connection.prepare(reader.text()));
    }
    return this.#statements[number];
  }

  #rollBack(): void {
    try {
      this.#connection.prepare("ROLLBACK").all();
    } catch {
      // SQLite already rolled back, as it does after most failures. Report the original error.
    }
  }
}

/** Opens the connection and serves requests from the main thread. */
export function serve(port: MessagePort, options: WorkerOptions): void {
  const reply = (message: WorkerReply, transfer: ArrayBuffer[] = []): void =>
    port.postMessage(message, transfer);
  const attempt = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      reply({ failure: failureOf(error) });
    }
  };
  attempt(() => {
    const runner = new StatementRunner(options);
    port.on("message", (request: WorkerRequest) =>
      attempt(() => {
        if (request instanceof ArrayBuffer) {
          runner.run(request);
          return reply(request, [request]);
        }
        if (request !== "close") return reply(request.map((sql) => runner.rows(sql)));
        runner.close();
        reply("done");
      }));
    reply("done");
  });
}

/** Extracts the error fields to send to the main thread. */
function failureOf(error: unknown): WorkerFailure {
  const rowsFound = error instanceof MissingRow ? error.rowsFound : undefined;
  const { message = String(error), code, errcode } = error as Partial<WorkerFailure>;
  return { message, code, errcode, rowsFound };
}
