/**
 * Shared commander settings and option value parsers for the tasks.
 *
 * @module
 */

import process from "node:process";
import { Command, InvalidArgumentError } from "commander";

/** Creates the command for `deno task NAME`. A usage error prints the help and exits with 2. */
export function task(name: string): Command {
  return new Command(`deno task ${name}`)
    .showHelpAfterError()
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2));
}

/** Returns a parser for a decimal integer from `min` to `max`, inclusive. */
export function integer(min: number, max = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    const bounds = max === Number.MAX_SAFE_INTEGER ? `>= ${min}` : `from ${min} to ${max}`;
    throw new InvalidArgumentError(`It must be an integer ${bounds}.`);
  };
}

/** Returns a parser for a comma-separated list. The empty string is the empty list. */
export function list<T>(parse: (text: string) => T): (text: string) => T[] {
  return (text) => text === "" ? [] : text.split(",").map((item) => parse(item));
}

/** Returns a parser for a comma-separated list of at least one of `choices`. */
export function subset<T extends string>(choices: readonly T[]): (text: string) => T[] {
  return (text) => {
    const items = text.split(",") as T[];
    if (items.every((item) => choices.includes(item))) return items;
    throw new InvalidArgumentError(`Allowed choices are ${choices.join(", ")}.`);
  };
}
