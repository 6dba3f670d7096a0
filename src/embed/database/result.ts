/**
 * The result of a statement, as its caller sees it.
 *
 * @module
 */

import { SessionError } from "../../node/mod.ts";
import { isFailure, type Outcome, type Rows, toInteger } from "../sqlite_machine/mod.ts";
import type { SqlResult, SqlRow } from "./contract.ts";
import { errorOf } from "./errors.ts";

/** A `SqlResult` that reads its source on demand, so that a transaction notices what was used. */
export class Result implements SqlResult {
  readonly #source: Rows | undefined;
  #rows: SqlRow[] | undefined;

  /** @param source Undefined if the write has committed, but this member did not apply it. */
  constructor(source: Rows | undefined) {
    this.#source = source;
  }

  get rows(): SqlRow[] {
    return this.#rows ??= toObjects(this.#known);
  }

  get columns(): readonly string[] {
    return this.#known.columns;
  }

  get values(): Rows["values"] {
    return this.#known.values;
  }

  get changes(): number {
    return this.#known.changes;
  }

  get lastInsertRowid(): number | bigint {
    return toInteger(this.#known.rowid);
  }

  toJSON(): Pick<SqlResult, "rows" | "changes" | "lastInsertRowid"> {
    return { rows: this.rows, changes: this.changes, lastInsertRowid: this.lastInsertRowid };
  }

  [Symbol.for("nodejs.util.inspect.custom")](): object {
    const { columns, values, changes, lastInsertRowid } = this;
    return { columns, values, changes, lastInsertRowid };
  }

  get #known(): Rows {
    if (this.#source === undefined) throw resultUnavailable();
    return this.#source;
  }
}

/** Returns the result of a statement, or throws its error. */
export function resultOf(outcome: Outcome | undefined): SqlResult {
  if (outcome !== undefined && isFailure(outcome)) throw errorOf(outcome);
  return new Result(outcome);
}

/** Returns the error for the result of a write that this member received in a snapshot. */
export function resultUnavailable(): SessionError {
  return new SessionError(
    "RESULT_FORGOTTEN",
    "the write has committed, but its result is unavailable, because this member caught up by " +
      "snapshot: do not repeat the write, and read the rows instead",
    true,
  );
}

function toObjects({ columns, values }: Rows): SqlRow[] {
  const duplicate = columns.find((name, at) => columns.indexOf(name) !== at);
  if (duplicate !== undefined) {
    throw new TypeError(
      `the statement has run, but two result columns are named ${duplicate}: rename one with AS, ` +
        "or use the values of run()",
    );
  }
  return values.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]])));
}
