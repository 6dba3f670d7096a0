/**
 * The names of the steered faults.
 *
 * @module
 */

/** The kinds of steered faults. */
export const STEERED_KINDS = [
  "split-majorities",
  "shorten-tail",
  "hang-at-new-term",
  "keep-snapshot-back",
  "delay-echoes",
  "lead-again",
  "forget-voter",
  "crash-installing",
] as const;

/** A kind of steered fault. */
export type SteeredKind = (typeof STEERED_KINDS)[number];
