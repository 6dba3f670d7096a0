/**
 * Names of the targeted faults.
 *
 * @module
 */

/** Targeted faults: scripted scenarios that wait for specific cluster states. */
export const TARGETED_KINDS = [
  "split-majorities",
  "truncate-leader-log",
  "stall-disk-at-new-term",
  "slow-disks",
  "delay-heartbeat-responses",
  "reelect-during-read",
  "wipe-voter",
  "crash-during-install",
] as const;

/** Name of a targeted fault. */
export type TargetedKind = (typeof TARGETED_KINDS)[number];
