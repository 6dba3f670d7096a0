/**
 * Draws the world of a run from its seed, so that a sweep meets quiet and wild worlds, and such in which
 * only few kinds of faults exist: those find what a mixture of all hides.
 *
 * @module
 */

import type { PeerLimits, SessionLimits } from "../../node/mod.ts";
import type { Chance } from "./random.ts";
import {
  type Environment,
  FAULT_KINDS,
  FAULT_WEIGHTS,
  type FaultKind,
  type FaultOptions,
} from "./environment.ts";
import { themedEnvironment, THEMES } from "./profiles.ts";

const WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = FAULT_WEIGHTS;

/**
 * A world of stalling disks and changing leaders in an otherwise fast cluster: writes are under way
 * while another leader replaces what they write.
 */
const STALLING_WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = {
  "isolate-leader": 5,
  "transfer": 3,
  "campaign": 3,
  "disk-stall": 9,
  "crash-leader": 3,
  "loss-burst": 2,
};

/** The same while members come and go, and the new ones need snapshots. */
const STALLING_MEMBERS_WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = {
  "disk-stall": 8,
  "wipe": 2,
  "add-learner": 3,
  "promote": 2,
  "remove": 1,
  "replace": 4,
};

const SMALL_LIMITS: PeerLimits = {
  pendingProposalsMax: 2,
  proposalEntriesMax: 2,
  appendBytesMax: 700,
  inflightMessagesMax: 2,
  inflightBytesMax: 1_400,
  uncommittedBytesMax: 1_200,
  applyBytesMax: 900,
  pendingReadsMax: 2,
};

const SMALL_SESSION_LIMITS: SessionLimits = {
  sessionsMax: 3,
  sessionResultBytesMax: 250,
  resultBytesMax: 500,
};

/** How many of a thousand worlds have a theme. */
const THEMES_PER_MILLE = 180;

/** Draws a world. */
export function drawEnvironment(chance: Chance, faults: FaultOptions): Environment {
  const delayMinUs = chance.between(50, 800);
  const diskMinUs = chance.between(20, 500);
  const quiet = chance.hits(100);
  // How many of a thousand kinds of faults exist: all, half of them, or few.
  const kindsPerMille = chance.pick([1000, 550, 550, 200]);
  const stalling = chance.hits(150);
  const stallingWeights = chance.hits(300) ? STALLING_MEMBERS_WEIGHTS : STALLING_WEIGHTS;
  const weights = faults.weights ?? (stalling ? stallingWeights : undefined);
  const drawn: Environment = {
    tickUs: 10_000,
    electionTick: chance.between(4, 10),
    heartbeatTick: chance.hits(800) ? 1 : 2,
    usesSessions: chance.hits(600),
    sessionLimits: chance.hits(350) ? SMALL_SESSION_LIMITS : null,
    sessionClockMs: chance.skewed(20, 500),
    encodesMessages: chance.hits(350),
    limits: chance.hits(300) ? SMALL_LIMITS : {},
    delayMinUs,
    delayMaxUs: delayMinUs + chance.skewed(100, 12_000),
    lossPerMille: faults.lossPerMille ?? (quiet ? 0 : chance.skewed(0, 80)),
    duplicatePerMille: faults.duplicatePerMille ?? (quiet ? 0 : chance.skewed(0, 80)),
    inOrder: chance.hits(400),
    batched: chance.hits(700),
    diskMinUs,
    diskMaxUs: diskMinUs + chance.skewed(100, chance.hits(300) ? 80_000 : 10_000),
    transactionWritesMax: Infinity,
    visibleAtCall: chance.hits(600),
    applyMaxUs: chance.skewed(50, 60_000),
    turnMaxUs: chance.hits(500) ? 0 : chance.skewed(50, 2_000),
    inMemory: chance.hits(400),
    checkpointPerMille: chance.between(20, 500),
    compaction: chance.hits(750)
      ? {
        entriesMax: chance.skewed(1, 30),
        keepEntries: chance.skewed(0, 15),
        laggingEntriesMax: chance.skewed(1, 60),
      }
      : {},
    thinkMaxUs: chance.skewed(2_000, 40_000),
    requestTimeoutMs: chance.between(100, 600),
    startsWithinUs: chance.hits(400) ? chance.skewed(2_000, 100_000) : 1,
    faultIntervalUs: faults.intervalUs ?? chance.between(10_000, 90_000),
    faultWeights: FAULT_KINDS.map((kind) => {
      const drawn = chance.hits(kindsPerMille) ? WEIGHTS[kind] ?? 0 : 0;
      return weights === undefined ? drawn : weights[kind] ?? 0;
    }),
  };
  // Drawn after all else, so that the worlds without a theme are as they would be without themes.
  const isDrawn = faults.weights === undefined && faults.intervalUs === undefined;
  if (chance.hits(THEMES_PER_MILLE) && isDrawn) {
    const theme = chance.pick(THEMES);
    const themed = themedEnvironment(drawn, theme, chance);
    return {
      ...themed,
      lossPerMille: faults.lossPerMille ?? themed.lossPerMille,
      faultWeights: FAULT_KINDS.map((kind) => theme.weights[kind] ?? 0),
    };
  }
  if (!stalling) return drawn;
  const { intervalUs = 25_000 } = faults;
  return {
    ...drawn,
    electionTick: 5,
    delayMaxUs: drawn.delayMinUs + 3_000,
    diskMaxUs: drawn.diskMinUs + 3_000,
    thinkMaxUs: 3_000,
    faultIntervalUs: intervalUs,
  };
}
