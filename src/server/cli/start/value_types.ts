/**
 * Value types of the settings of `flaredb start`, in etcd's syntax.
 *
 * @module
 */

import { parseDuration } from "../common/duration.ts";
import { UsageError } from "../common/errors.ts";

/** Syntax of a setting's value. */
export interface ValueType<Value> {
  /** Name of the value in the help, such as `<file>`. Square brackets mark it as optional. */
  readonly placeholder: string;
  /**
   * Parses a value.
   *
   * @param source The flag, variable or file key, for error messages.
   * @throws UsageError if the value is invalid.
   */
  parse(text: string, source: string): Value;
}

/** Non-empty text. An empty value is typically an unset shell variable. */
export function text(name: string): ValueType<string> {
  return {
    placeholder: `<${name}>`,
    parse(value, source) {
      if (value === "") throw new UsageError(`${source} must have a non-empty value`);
      return value;
    },
  };
}

/** Text for which, as in etcd, an empty value means the default. */
export function optionalText(name: string): ValueType<string | undefined> {
  return { placeholder: `<${name}>`, parse: (value) => value || undefined };
}

/** Comma-separated list. An empty list means the default. */
export function list(name: string): ValueType<string[] | undefined> {
  return {
    placeholder: `<${name}>`,
    parse(value) {
      const items = value.split(",").map((item) => item.trim()).filter(Boolean);
      return items.length === 0 ? undefined : [...new Set(items)];
    },
  };
}

/** Decimal or hexadecimal integer. */
export function integer(name: string, min: number, max = Number.MAX_SAFE_INTEGER) {
  return {
    placeholder: `<${name}>`,
    parse(text: string, source: string): number {
      const value = /^(-?\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : NaN;
      if (value >= min && value <= max) return value;
      throw new UsageError(`${source} must be an integer from ${min} to ${max}: got "${text}"`);
    },
  };
}

/** One of a fixed set of words. */
export function choice<const Word extends string>(name: string, ...words: Word[]): ValueType<Word> {
  return {
    placeholder: `<${name}>`,
    parse(value, source) {
      if (words.includes(value as Word)) return value as Word;
      const expected = words.filter(Boolean).join(", ");
      throw new UsageError(`${source} must be one of ${expected}: got "${value}"`);
    },
  };
}

/** Boolean in the spellings of Go and YAML 1.1. A flag without a value is true. */
export const BOOLEAN: ValueType<boolean> = {
  placeholder: "[bool]",
  parse(value, source) {
    if (/^(1|t|true|y|yes|on)$/i.test(value)) return true;
    if (/^(0|f|false|n|no|off)$/i.test(value)) return false;
    throw new UsageError(`${source} must be true or false: got "${value}"`);
  },
};

/** Duration with a unit, parsed into milliseconds. */
export const DURATION: ValueType<number> = {
  placeholder: "<duration>",
  parse: (value, source) => parseDuration(source, value),
};
