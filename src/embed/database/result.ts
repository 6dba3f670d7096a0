/**
 * The result of a statement, as its caller sees it.
 *
 * @module
 */

import { SessionError } from "../../node/mod.ts";
import { isFailure, type Outcome, type Rows, toInteger } from "../sqlite_machine/mod.ts";
import type { SqlResult, SqlRow } from "./contract.ts";
import { errorOf } from "./errors.ts";

/**
 * A `SqlResult` that reads its source on demand, so that a transaction notices what was used. Its
 * fields are own properties, because spreading and deep comparisons skip those of a prototype.
 */
export class Result implements SqlResult {
  static readonly #FIELDS = Object.entries({
    rows: (it: Result) => it.#rows ??= toObjects(it.#known),
    columns: (it: Result) => it.#known.columns,
    values: (it: Result) => it.#known.values,
    changes: (it: Result) => it.#known.changes,
    lastInsertRowid: (it: Result) => toInteger(it.#known.rowid),
  }).map(([name, read]) => ({
    name,
    enumerable: true,
    get(this: Result) {
      return read(this);
    },
  }));

  declare readonly rows: SqlRow[];
  declare readonly columns: readonly string[];
  declare readonly values: Rows["values"];
  declare readonly changes: number;
  declare readonly lastInsertRowid: number | bigint;
  readonly #source: Rows | undefined;
  #rows: SqlRow[] | undefined;

  /**
   * @param source Undefined if the write has committed, but this member did not apply it.
   * @param isObserved Whether reading the source can cause a conflict.
   */
  constructor(source: Rows | undefined, isObserved = true) {
    this.#source = source;
    if (isObserved || source === undefined || source.columns.length > 0) {
      for (const field of Result.#FIELDS) Object.defineProperty(this, field.name, field);
      return;
    }
    // Defining getters would slow down plain writes, which have nothing to defer.
    this.rows = [];
    this.columns = source.columns;
    this.values = source.values;
    this.changes = source.changes;
    this.lastInsertRowid = toInteger(source.rowid);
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
  return new Result(outcome, false);
}

/** Returns the error for the result of a write that this member received in a snapshot. */
export function resultUnavailable(): SessionError {
  return new SessionError(
    "RESULT_FORGOTTEN",
    "the write has committed, but its result is unavailable, because this member caught up by " +
      "snapshot, or a reply to a remote client was lost or too large: do not repeat the write, " +
      "and read the rows instead",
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
