/**
 * Encodes a transaction's statements into one buffer that is transferred to the writer thread. This
 * is much cheaper than cloning each value. See `log_writer_thread.ts` for the format.
 *
 * @module
 */

import { MissingRowError, type SqlValue } from "../../../base/sqlite.ts";
import type { TransactionStatement, TransactionTarget } from "./transaction.ts";
import { RUN, VALUE } from "./log_writer_thread.ts";

const WORD_BYTES = 4;
const NUMBER_BYTES = 8;

/** Buffer sizes are rounded up to a multiple of this value, to reduce reallocation. */
const GROWTH_BYTES = 64 * 1024;

/** A buffer beyond this size is not kept for the next batch. */
const KEPT_BUFFER_BYTES_MAX = 1024 * 1024;

const UTF8_ENCODER = new TextEncoder();

/** Records statement executions until {@linkcode StatementBatch.take} is called. */
export class StatementBatch implements TransactionTarget {
  #buffer = new ArrayBuffer(0);
  #view = new DataView(this.#buffer);
  #bytes = new Uint8Array(this.#buffer);
  #at = WORD_BYTES;
  #runs = 0;
  /** Descriptions of the rows that single-row updates must change, for error messages. */
  #rows: string[] = [];
  readonly #statements = new Map<string, TransactionStatement>();
  /** Number of distinct statements sent to the writer thread. */
  #statementCount = 0;

  /** Returns the statement for `sql`, cached by SQL text. */
  prepare(sql: string): TransactionStatement {
    const known = this.#statements.get(sql);
    if (known !== undefined) return known;
    let number = -1;
    const run = (mode: number, parameters: SqlValue[]): void => {
      const isNew = number < 0;
      if (isNew) number = this.#statementCount++;
      this.#reserve(WORD_BYTES);
      this.#word(number);
      if (isNew) this.#text(sql);
      this.#run(mode, parameters);
    };
    const statement: TransactionStatement = {
      run: (...parameters) => run(RUN.unchecked, parameters),
      runOne: (row, ...parameters) => {
        this.#rows.push(row);
        run(RUN.singleRow, parameters);
      },
    };
    this.#statements.set(sql, statement);
    return statement;
  }

  /** Returns the encoded batch and starts a new one. */
  take(): ArrayBuffer {
    this.#reserve(0);
    const buffer = this.#buffer;
    this.#view.setUint32(0, this.#runs);
    this.#use(new ArrayBuffer(0));
    this.#runs = 0;
    this.#at = WORD_BYTES;
    return buffer;
  }

  /** Recycles the buffer of a completed batch. */
  reuse(buffer: ArrayBuffer): void {
    this.#rows = [];
    if (buffer.byteLength <= KEPT_BUFFER_BYTES_MAX) this.#use(buffer);
  }

  /** Creates the error for a single-row update that failed after `rowsFound` successful ones. */
  missingRow(rowsFound: number): MissingRowError {
    return new MissingRowError(this.#rows[rowsFound]!);
  }

  #run(mode: number, parameters: SqlValue[]): void {
    this.#runs++;
    this.#reserve(2 * WORD_BYTES);
    this.#word(mode);
    this.#word(parameters.length);
    for (let i = 0; i < parameters.length; i++) this.#value(parameters[i]);
  }

  #value(value: SqlValue): void {
    this.#reserve(WORD_BYTES + NUMBER_BYTES);
    if (typeof value === "number") {
      this.#word(VALUE.number);
      this.#view.setFloat64(this.#at, value);
      this.#at += NUMBER_BYTES;
    } else if (value === null) {
      this.#word(VALUE.none);
    } else if (typeof value === "string") {
      this.#word(VALUE.text);
      this.#text(value);
    } else {
      this.#word(VALUE.bytes);
      this.#blob(value);
    }
  }

  #text(text: string): void {
    this.#blob(UTF8_ENCODER.encode(text));
  }

  #blob(bytes: Uint8Array): void {
    this.#reserve(WORD_BYTES + bytes.length);
    this.#word(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Writes a 32-bit integer. The caller must reserve space first. */
  #word(value: number): void {
    this.#view.setUint32(this.#at, value);
    this.#at += WORD_BYTES;
  }

  /** Ensures that the buffer has capacity for `bytes` more bytes. */
  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    const { byteLength } = this.#buffer;
    if (needed <= byteLength) return;
    const before = this.#bytes;
    const grown = Math.ceil(Math.max(needed, 2 * byteLength) / GROWTH_BYTES) * GROWTH_BYTES;
    this.#use(new ArrayBuffer(grown));
    this.#bytes.set(before);
  }

  #use(buffer: ArrayBuffer): void {
    this.#buffer = buffer;
    this.#view = new DataView(buffer);
    this.#bytes = new Uint8Array(buffer);
  }
}
