/**
 * Environment profiles: fast, otherwise healthy clusters that repeatedly inject one targeted fault,
 * so that multi-step scenarios occur regularly.
 *
 * @module
 */

import type { RandomStream } from "./random.ts";
import type { Environment, FaultKind } from "./environment.ts";

/** Fault weights and settings that focus a run on one scenario. */
export interface Profile {
  /** Weights of the enabled fault kinds. */
  readonly weights: Partial<Readonly<Record<FaultKind, number>>>;
  /** Overrides for the randomly generated environment. */
  readonly settings?: Partial<Environment>;
}

const EAGER_COMPACTION: Partial<Environment> = {
  compaction: { entriesMax: 1, keepEntries: 0, laggingEntriesMax: 1 },
  checkpointPerMille: 900,
};

/** All environment profiles. Each is chosen with equal probability. */
export const PROFILES: readonly Profile[] = [
  { weights: { "split-majorities": 10, "crash": 1 } },
  { weights: { "truncate-leader-log": 10, "crash": 1 } },
  { weights: { "stall-disk-at-new-term": 10, "replay": 1 } },
  { weights: { "slow-disks": 10 }, settings: { transactionWritesMax: Infinity } },
  {
    weights: { "crash-during-install": 10, "reset": 1 },
    settings: { ...EAGER_COMPACTION, inMemory: false },
  },
  { weights: { "delay-heartbeat-responses": 10, "replay": 1 } },
  { weights: { "reelect-during-read": 10, "crash": 1 } },
  { weights: { "older-copy": 4, "transfer": 2, "partition": 1, "replay": 2, "replace": 1 } },
  { weights: { "wipe-voter": 10, "add-learner": 2, "promote": 2 } },
  {
    weights: { "upgrade": 6, "rollback": 4, "add-learner": 1, "promote": 1, "partition": 2 },
    settings: { faultIntervalUs: 80_000 },
  },
  {
    weights: { "restart-wiped": 6, "crash": 3, "partition": 1 },
    settings: { startsWithinUs: 150_000, faultIntervalUs: 15_000 },
  },
];

/** Applies a profile to a randomly generated environment. */
export function applyProfile(
  drawn: Environment,
  { settings }: Profile,
  random: RandomStream,
): Environment {
  return {
    ...drawn,
    electionTick: random.between(7, 10),
    heartbeatTick: 1,
    limits: {},
    delayMaxUs: drawn.delayMinUs + 1_500,
    lossPerMille: Math.min(drawn.lossPerMille, 5),
    diskMaxUs: drawn.diskMinUs + 1_500,
    transactionWritesMax: random.hits(500) ? 1 : Infinity,
    applyMaxUs: Math.min(drawn.applyMaxUs, 5_000),
    thinkMaxUs: random.between(4_000, 15_000),
    faultIntervalUs: 30_000,
    ...settings,
  };
}
