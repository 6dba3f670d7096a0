/**
 * Generates a run's environment from its seed. Some runs enable only a few fault kinds, which
 * exposes bugs that a mix of all faults would mask (swarm testing).
 *
 * @module
 */

import type { PeerLimits, SessionLimits } from "../../node/mod.ts";
import type { RandomStream } from "./random.ts";
import {
  type Environment,
  FAULT_KINDS,
  FAULT_WEIGHTS,
  type FaultKind,
  type FaultOptions,
} from "./environment.ts";
import { applyProfile, PROFILES } from "./profiles.ts";

/**
 * Disk stalls and leader changes in an otherwise fast cluster, so that a new leader overwrites
 * entries whose writes are still in flight.
 */
const STALLING_WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = {
  "isolate-leader": 5,
  "transfer": 3,
  "campaign": 3,
  "disk-stall": 9,
  "crash-leader": 3,
  "loss-burst": 2,
};

/** Disk stalls during membership changes, while new members need snapshots. */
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

/** Small limits under which the entry count, not the message count, fills the in-flight window. */
const SMALL_ENTRY_WINDOW: PeerLimits = {
  ...SMALL_LIMITS,
  inflightMessagesMax: 16,
  inflightEntriesMax: 3,
};

const SMALL_SESSION_LIMITS: SessionLimits = {
  sessionsMax: 3,
  sessionResultBytesMax: 250,
  resultBytesMax: 500,
};

/** Per-mille probability that a run uses an environment profile. */
const PROFILE_PER_MILLE = 180;

/** Shares of the faults that are added in runs with automatic membership. */
const CHURN_SHARES: Partial<Readonly<Record<FaultKind, number>>> = {
  "restart-wiped": 0.4,
  "replace": 0.15,
  "add-learner": 0.15,
  "promote": 0.25,
};

/** Adds wiped pods and operator commands to an environment's faults. */
export function withChurn(environment: Environment): Environment {
  const total = environment.faultWeights.reduce((sum, weight) => sum + weight, 0);
  const faultWeights = environment.faultWeights
    .map((weight, at) => weight + Math.ceil(total * (CHURN_SHARES[FAULT_KINDS[at]] ?? 0)));
  return { ...environment, faultWeights };
}

/** Generates a random environment, honoring the overrides in `faults`. */
export function drawEnvironment(random: RandomStream, faults: FaultOptions): Environment {
  const delayMinUs = random.between(50, 800);
  const diskMinUs = random.between(20, 500);
  const quiet = random.hits(100);
  // Per-mille probability that each fault kind is enabled: all, about half, or a few.
  const kindsPerMille = random.pick([1000, 550, 550, 200]);
  const stalling = random.hits(150);
  const stallingWeights = random.hits(300) ? STALLING_MEMBERS_WEIGHTS : STALLING_WEIGHTS;
  const weights = faults.weights ?? (stalling ? stallingWeights : undefined);
  const drawn: Environment = {
    tickUs: 10_000,
    electionTick: random.between(4, 10),
    heartbeatTick: random.hits(800) ? 1 : 2,
    usesSessions: random.hits(600),
    sessionLimits: random.hits(350) ? SMALL_SESSION_LIMITS : null,
    // With an entry in every heartbeat interval, followers would never be level with the leader.
    sessionClockMs: Math.max(30, random.skewed(20, 500)),
    checkIntervalMs: 300,
    encodesMessages: random.hits(350),
    limits: random.hits(300) ? random.pick([SMALL_LIMITS, SMALL_ENTRY_WINDOW]) : {},
    delayMinUs,
    delayMaxUs: delayMinUs + random.skewed(100, 12_000),
    lossPerMille: faults.lossPerMille ?? (quiet ? 0 : random.skewed(0, 80)),
    duplicatePerMille: faults.duplicatePerMille ?? (quiet ? 0 : random.skewed(0, 80)),
    inOrder: random.hits(400),
    batched: random.hits(700),
    diskMinUs,
    diskMaxUs: diskMinUs + random.skewed(100, random.hits(300) ? 80_000 : 10_000),
    transactionWritesMax: Infinity,
    visibleAtCall: random.hits(600),
    applyMaxUs: random.skewed(50, 60_000),
    turnMaxUs: random.hits(500) ? 0 : random.skewed(50, 2_000),
    inMemory: random.hits(400),
    checkpointPerMille: random.between(20, 500),
    compaction: random.hits(750)
      ? {
        entriesMax: random.skewed(1, 30),
        keepEntries: random.skewed(0, 15),
        laggingEntriesMax: random.skewed(1, 60),
      }
      : {},
    thinkMaxUs: random.skewed(2_000, 40_000),
    requestTimeoutMs: random.between(100, 600),
    startsWithinUs: random.hits(400) ? random.skewed(2_000, 100_000) : 1,
    faultIntervalUs: faults.intervalUs ?? random.between(10_000, 90_000),
    faultWeights: FAULT_KINDS.map((kind) => {
      const drawn = random.hits(kindsPerMille) ? FAULT_WEIGHTS[kind] : 0;
      return weights === undefined ? drawn : weights[kind] ?? 0;
    }),
  };
  // Draw the profile last, so that profiles do not affect the other random settings.
  const isDrawn = faults.weights === undefined && faults.intervalUs === undefined;
  if (random.hits(PROFILE_PER_MILLE) && isDrawn) {
    const profile = random.pick(PROFILES);
    const profiled = applyProfile(drawn, profile, random);
    return {
      ...profiled,
      lossPerMille: faults.lossPerMille ?? profiled.lossPerMille,
      faultWeights: FAULT_KINDS.map((kind) => profile.weights[kind] ?? 0),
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
