/**
 * Limits on values and results. Every member reads the results of a write, so one that is too large
 * for JavaScript would stop them all.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { StatementError } from "./model.ts";

/** Maximum size of a value or row. In hexadecimal, it still fits a string of V8. */
export const VALUE_BYTES_MAX = 250_000_000;
/** Maximum size of all results of one entry. */
const RESULT_BYTES_MAX = 64 * 1024 * 1024;
/** Size charged for each value of a result, apart from the bytes of a text or blob. */
const VALUE_OVERHEAD_BYTES = 32;

/** The result code for an exceeded limit. */
export const SQLITE_TOOBIG = 18;

/** Lowers SQLite's limit on the size of a value. Returns false if the driver cannot do that. */
export function limitValueSize(connection: DatabaseSync): boolean {
  const { limits } = connection as { limits?: { length: number } };
  if (limits !== undefined) limits.length = VALUE_BYTES_MAX;
  return limits !== undefined;
}

/**
 * Returns an expression for `value` that charges the size of `column` to the connection's
 * `ResultBudget`. Counting in JavaScript would need `iterate`, which hides errors on Deno.
 */
export function metered(column: string, value: string): string {
  const bytes = `iif(typeof(${column}) IN ('text', 'blob'), octet_length(${column}), 0)`;
  return `iif(zeroblob(_flaredb_charge(${bytes})) IS NULL, NULL, ${value})`;
}

/** The size of the current entry's results. */
export class ResultBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(connection: DatabaseSync, bytesMax: number = RESULT_BYTES_MAX) {
    this.#bytesMax = bytesMax;
    connection.function("_flaredb_charge", (bytes) => {
      this.#bytes += Number(bytes) + VALUE_OVERHEAD_BYTES;
      // A blob of this size ends the statement. The drivers disagree on what an exception does.
      return this.#bytes > bytesMax ? 2 ** 32 : 0;
    });
  }

  reset(): void {
    this.#bytes = 0;
  }

  /** Returns an error if the results have exceeded their limit. */
  violation(): StatementError | undefined {
    if (this.#bytes <= this.#bytesMax) return undefined;
    return new StatementError(
      `the results of a write or transaction are limited to ${this.#bytesMax} bytes: return ` +
        "fewer rows, or read them in a query or a readOnly transaction",
      SQLITE_TOOBIG,
    );
  }
}
