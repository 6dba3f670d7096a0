/**
 * Statement parameters. The drivers disagree on how to bind named and numbered ones, so the caller
 * rewrites them, and the log holds only `?`.
 *
 * @module
 */

import { StatementError } from "./model.ts";
import { type ParsedStatement, replaceTokens } from "./statements.ts";

/**
 * SQLite's default limit. Some builds allow more, but the drivers take the values as the arguments
 * of one call, which would overflow the stack of some members.
 */
export const PARAMETERS_MAX = 32_766;

const [SQLITE_TOOBIG, SQLITE_RANGE] = [18, 25];

/** A statement whose parameters are all `?`. */
export interface Positional {
  readonly sql: string;
  /** For each `?`, the position of its argument. */
  readonly positions: readonly number[];
  /** For each argument, the name of its parameter with the prefix, if it has one. */
  readonly names: readonly (string | undefined)[];
}

/** Rewrites `?NNN`, `:name`, `@name` and `$name`, and numbers the arguments as SQLite does. */
export function toPositional(statement: ParsedStatement): Positional {
  const positions: number[] = [];
  const names: (string | undefined)[] = [];
  const named = new Map<string, number>();
  const sql = replaceTokens(statement, (token) => {
    if (!isParameter(token)) return token;
    const isNumbered = /^[?$]\d+$/.test(token);
    const position = isNumbered ? Number(token.slice(1)) - 1 : named.get(token) ?? names.length;
    if (position < 0) throw new StatementError("parameter numbers start at 1", SQLITE_RANGE);
    if (isNumbered) checkLimit(position + 1);
    while (names.length <= position) names.push(undefined);
    if (token[0] !== "?") named.set(names[position] = token, position);
    positions.push(position);
    return "?";
  });
  checkLimit(positions.length);
  return { sql, positions, names };
}

/** Returns the number of arguments that a rewritten statement takes. */
export function parameterCount({ tokens }: ParsedStatement): number {
  const parameters = tokens.filter(isParameter);
  const other = parameters.find((token) => token !== "?");
  if (other !== undefined) throw new StatementError(`no value for ${other}`, SQLITE_RANGE);
  checkLimit(parameters.length);
  return parameters.length;
}

/** Rejects missing arguments, which the drivers would bind as NULL, and surplus ones. */
export function checkArgumentCount(expected: number, found: number): void {
  if (found === expected) return;
  const message = `the statement takes ${expected} arguments: found ${found}`;
  throw new StatementError(message, SQLITE_RANGE);
}

function isParameter(token: string): boolean {
  return /^(\?|[$:@#].)/.test(token);
}

function checkLimit(count: number): void {
  if (count <= PARAMETERS_MAX) return;
  throw new StatementError(
    `a statement can have at most ${PARAMETERS_MAX} parameters, but this one has ${count}: ` +
      "split it into several statements, in one batch or transaction if they must be atomic",
    SQLITE_TOOBIG,
  );
}
