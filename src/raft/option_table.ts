/**
 * Option tables. An options type has one table, which gives each option's name, default and bounds.
 * Code that needs a default reads it from the table, as in `CONFIG_OPTIONS.electionTick.default`.
 *
 * @module
 */

import { ConfigError } from "./errors.ts";

/** The default and bounds of one option. */
export interface OptionRow<Value = unknown> {
  /** The value of an option that is undefined or null. */
  readonly default?: Value;
  /** Lowest value. An option with this bound must be a safe integer. */
  readonly min?: number;
  /** Highest value. Needs `min`. */
  readonly max?: number;
  /** Whether omitting the option is an error. Needs `min`. */
  readonly required?: true;
}

/**
 * A row for each option; `true` stands for one without a constant default or bounds. Declare a table
 * with `satisfies`, so that the compiler rejects a missing or extra name. `Columns` adds fields to
 * the rows.
 */
export type OptionTable<Options, Columns = unknown> = {
  readonly [Name in keyof Required<Options>]: (OptionRow<Options[Name]> & Columns) | true;
};

/** The options that have a default in `Table`. */
export type Defaulted<Options, Table> = {
  [Name in keyof Table & keyof Options as Table[Name] extends { default: unknown } ? Name : never]:
    NonNullable<Options[Name]>;
};

/**
 * Checks `options` against the bounds of `table`. Names that the table lacks are ignored.
 *
 * @param path Name of the enclosing option, if `options` is nested.
 * @returns The given or default value of each option that has a default.
 * @throws ConfigError if an option is out of bounds.
 */
export function applyOptionTable<
  Options extends object,
  Table extends Readonly<Record<string, object | true>>,
>(options: Options, table: Table, path?: string): Defaulted<Options, Table> {
  const values: [string, unknown][] = [];
  for (const [name, row] of Object.entries<OptionRow | true>(table)) {
    if (row === true) continue;
    let value: unknown = options[name as keyof Options];
    if (row.default !== undefined) {
      value ??= row.default;
      values.push([name, value]);
    }
    if (row.min !== undefined && (value !== undefined || row.required)) {
      checkInteger(
        path === undefined ? name : `${path}.${name}`,
        value as number,
        row.min,
        row.max,
      );
    }
  }
  return Object.fromEntries(values) as Defaulted<Options, Table>;
}

/**
 * Validates an integer option.
 *
 * @throws ConfigError if `value` is not an integer from `min` to `max`.
 */
export function checkInteger(
  name: string,
  value: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `>= ${min}` : `from ${min} to ${max}`;
  throw new ConfigError(`${name} must be an integer ${range}: current value is ${String(value)}`);
}
