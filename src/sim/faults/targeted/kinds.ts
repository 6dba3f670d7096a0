/**
 * Names of the targeted faults.
 *
 * @module
 */

/** Targeted faults: scripted scenarios that wait for specific cluster states. */
export const TARGETED_KINDS = [
  "split-majorities",
  "shorten-tail",
  "hang-at-new-term",
  "keep-snapshot-back",
  "delay-echoes",
  "lead-again",
  "forget-voter",
  "crash-installing",
] as const;

/** Name of a targeted fault. */
export type TargetedKind = (typeof TARGETED_KINDS)[number];
