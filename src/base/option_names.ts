/**
 * Rejection of unknown options, which JavaScript callers would otherwise not notice.
 *
 * @module
 */

import { ConfigError } from "../raft/errors.ts";

/**
 * An `OptionTable` of names only, for a type without defaults or bounds. The compiler rejects a
 * literal that lacks or adds a name.
 */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** Likely guesses that do not resemble the option's name. */
const SYNONYMS = new Map([
  ["deadline", "timeoutMs"],
  ["deadlineMs", "timeoutMs"],
  ["dataDir", "data"],
  ["dir", "data"],
  ["directory", "data"],
  ["nodeId", "id"],
]);

/** Minimum `similarity` of a suggestion. */
const SIMILARITY_MIN = 0.5;

/**
 * Checks that `options` has no keys other than those of `known`. Allocates nothing on success.
 *
 * @param options An options object, or undefined if it was omitted.
 * @param known The table of the options type.
 * @param path Name of the enclosing option, if `options` is nested.
 * @throws ConfigError that suggests the closest known name, or if `options` is not an object.
 */
export function checkOptionNames(options: unknown, known: object, path?: string): void {
  if (options === undefined) return;
  if (typeof options !== "object" || options === null) {
    throw new ConfigError(
      `${path ?? "options"} must be an object: current value is ${String(options)}`,
    );
  }
  for (const name in options) {
    if (Object.hasOwn(known, name) || !Object.hasOwn(options, name)) continue;
    const prefix = path === undefined ? "" : `${path}.`;
    const names = Object.keys(known);
    const closest = closestName(name, names);
    const fix = closest === undefined
      ? `remove it, or use one of ${names.sort().join(", ")}`
      : `did you mean "${prefix}${closest}"?`;
    throw new ConfigError(`unknown option "${prefix}${name}": ${fix}`);
  }
}

/** Returns the properties of `options` that `names` lists. */
export function pickOptions<Options extends object, Name extends string>(
  options: Options,
  names: Readonly<Record<Name, unknown>>,
): Pick<Options, Name & keyof Options> {
  const entries = Object.entries(options).filter(([name]) => Object.hasOwn(names, name));
  return Object.fromEntries(entries) as Pick<Options, Name & keyof Options>;
}

function closestName(name: string, names: readonly string[]): string | undefined {
  const synonym = SYNONYMS.get(name);
  if (synonym !== undefined && names.includes(synonym)) return synonym;
  return names.filter((other) => similarity(name, other) >= SIMILARITY_MIN)
    .sort((a, b) => similarity(name, b) - similarity(name, a))[0];
}

/** Dice coefficient of the bigrams. Unlike edit distance, it tolerates added and reordered words. */
function similarity(a: string, b: string): number {
  const [first, second] = [a, b].map((name) => {
    const text = ` ${name.toLowerCase()} `;
    return new Set(Array.from(text.slice(1), (_, i) => text.slice(i, i + 2)));
  });
  return 2 * [...first].filter((pair) => second.has(pair)).length / (first.size + second.size);
}
