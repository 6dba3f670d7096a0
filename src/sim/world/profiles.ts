/**
 * Worlds with a theme: fast and otherwise quiet clusters in which one kind of steered fault strikes
 * again and again, so that what needs several things in one order happens in a share of all runs.
 *
 * @module
 */

import type { Chance } from "./random.ts";
import type { Environment, FaultKind } from "./environment.ts";

/** What makes a theme. */
export interface Theme {
  /** Weights of the kinds that exist. */
  readonly weights: Partial<Readonly<Record<FaultKind, number>>>;
  /** What its world has that others need not have. */
  readonly settings: Partial<Environment>;
}

const STEADY: Partial<Environment> = {
  compaction: { entriesMax: 1, keepEntries: 0, laggingEntriesMax: 1 },
  checkpointPerMille: 900,
};

/** The themes, all as likely. */
export const THEMES: readonly Theme[] = [
  {
    weights: { "split-majorities": 10, "crash": 1 },
    settings: {},
  },
  { weights: { "shorten-tail": 10, "crash": 1 }, settings: {} },
  { weights: { "hang-at-new-term": 10, "replay": 1 }, settings: {} },
  { weights: { "keep-snapshot-back": 10, "reset": 1 }, settings: STEADY },
  { weights: { "crash-installing": 10, "reset": 1 }, settings: { ...STEADY, inMemory: false } },
  { weights: { "delay-echoes": 10, "replay": 1 }, settings: {} },
  { weights: { "lead-again": 10, "crash": 1 }, settings: {} },
  {
    weights: { "forget-voter": 10, "add-learner": 2, "promote": 2 },
    settings: {},
  },
  {
    weights: { "forget": 6, "crash": 3, "partition": 1 },
    settings: { startsWithinUs: 150_000, faultIntervalUs: 15_000 },
  },
];

/** The world of a theme, from one that was drawn. */
export function themedEnvironment(
  drawn: Environment,
  { settings }: Theme,
  chance: Chance,
): Environment {
  return {
    ...drawn,
    electionTick: chance.between(7, 10),
    heartbeatTick: 1,
    limits: {},
    delayMaxUs: drawn.delayMinUs + 1_500,
    lossPerMille: Math.min(drawn.lossPerMille, 5),
    diskMaxUs: drawn.diskMinUs + 1_500,
    transactionWritesMax: chance.hits(500) ? 1 : Infinity,
    applyMaxUs: Math.min(drawn.applyMaxUs, 5_000),
    thinkMaxUs: chance.between(4_000, 15_000),
    faultIntervalUs: 30_000,
    ...settings,
  };
}
