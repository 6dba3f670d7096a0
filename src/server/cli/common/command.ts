/**
 * Value parsers and help formatting shared by the command definitions.
 *
 * @module
 */

import { InvalidArgumentError } from "@commander-js/extra-typings";

/** Sets the exit code of a command that completes without throwing. The default is 0. */
export type SetExitCode = (code: number) => void;

/** Returns the value of a decimal integer from `min` to `max`, or undefined for any other text. */
export function toInteger(text: string, min: number, max: number): number | undefined {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : NaN;
  return Number.isSafeInteger(value) && value >= min && value <= max ? value : undefined;
}

/** Returns a commander parser for a decimal integer from `min` to `max`. */
export function integer(min: number, max = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = toInteger(text, min, max);
    if (value !== undefined) return value;
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
  };
}

/** Commander parser that rejects an empty value, typically an unset shell variable. */
export function nonEmpty(text: string): string {
  if (text === "") throw new InvalidArgumentError("Expected a non-empty value.");
  return text;
}

/** Formats the "Examples" section of a command's help. */
export function examples(...lines: string[]): string {
  return ["\nExamples:", ...lines].join("\n  ");
}
