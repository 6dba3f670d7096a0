/**
 * The definition of a mutant.
 *
 * @module
 */

/** A minimal source change that introduces a bug, which the tests must detect. */
export interface Mutant {
  /** Description of the bug. */
  readonly name: string;
  /** Path relative to `src/`. */
  readonly file: string;
  /** The text to replace; must occur in the file exactly once. */
  readonly search: string;
  readonly replace: string;
}

/** Creates the mutants of one file from tuples of name, search text and replacement. */
export function mutantsOf(
  file: string,
  mutants: readonly (readonly [name: string, search: string, replace: string])[],
): Mutant[] {
  return mutants.map(([name, search, replace]) => ({ name, file, search, replace }));
}
