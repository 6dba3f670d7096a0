/**
 * Settings of a simulation run: network and disk behavior, peer configuration and fault
 * frequencies.
 *
 * @module
 */

import type { CompactionOptions, PeerLimits, SessionLimits } from "../../node/mod.ts";

/** Relative frequency of each kind of fault. */
export const FAULT_WEIGHTS = {
  "partition": 8,
  "isolate-leader": 8,
  "partial-partition": 5,
  "asymmetric-partition": 5,
  "flapping-link": 3,
  "slow-link": 4,
  "low-bandwidth": 4,
  "loss-burst": 4,
  "replay": 6,
  "reset": 4,
  "cut-snapshots": 4,
  "slow-snapshots": 3,
  "failing-snapshots": 3,
  "damaged-snapshots": 4,
  "dead-snapshot-receiver": 3,
  "disk-stall": 5,
  "disk-slow": 3,
  "write-failure": 4,
  "disk-full": 2,
  "bit-flip": 2,
  "wipe": 2,
  "restart-wiped": 3,
  "older-copy": 6,
  "clone": 4,
  "crash": 8,
  "crash-leader": 8,
  "crash-mid-event": 8,
  "crash-all": 3,
  "rolling-restart": 2,
  "upgrade": 4,
  "rollback": 2,
  "pause": 6,
  "slow-machine": 5,
  "clock-skew": 4,
  "clock-jump": 3,
  "transfer": 8,
  "campaign": 4,
  "add-learner": 5,
  "promote": 5,
  "demote": 3,
  "remove": 4,
  "replace": 4,
  // Targeted faults are scripts that wait for specific cluster states. `profiles.ts` enables them.
  "split-majorities": 0,
  "truncate-leader-log": 0,
  "stall-disk-at-new-term": 0,
  "slow-disks": 0,
  "delay-heartbeat-responses": 0,
  "reelect-during-read": 0,
  "wipe-voter": 0,
  "crash-during-install": 0,
} as const;

/**
 * A kind of fault.
 * @ignore
 */
export type FaultKind = keyof typeof FAULT_WEIGHTS;

/** All fault kinds, in the order used by `Environment.faultWeights`. */
export const FAULT_KINDS: readonly FaultKind[] = Object.keys(FAULT_WEIGHTS) as FaultKind[];

/** Fault settings. Omitted settings are derived from the seed. */
export interface FaultOptions {
  /**
   * Mean time between faults, in microseconds of virtual time; Infinity for none.
   *
   * @default derived from the seed
   */
  readonly intervalUs?: number;
  /**
   * Relative frequency of each fault kind. Omitted kinds are never injected.
   *
   * @default derived from the seed
   */
  readonly weights?: Partial<Readonly<Record<FaultKind, number>>>;
  /** Packet loss rate, per thousand. */
  readonly lossPerMille?: number;
  /** Packet duplication rate, per thousand. */
  readonly duplicatePerMille?: number;
  /**
   * Injects only the faults with these sequence numbers, counted from 0.
   *
   * @default all faults
   */
  readonly only?: readonly number[];
}

/** Settings of one simulation run. All durations are in virtual time. */
export interface Environment {
  /** The length of a tick, in microseconds. */
  readonly tickUs: number;
  /** Ticks without a leader before a campaign. */
  readonly electionTick: number;
  /** Ticks between heartbeats. */
  readonly heartbeatTick: number;
  /** Whether clients use sessions to retry writes with an unknown outcome. */
  readonly usesSessions: boolean;
  /** Client session limits. Null selects the production limits, which no run reaches. */
  readonly sessionLimits: SessionLimits | null;
  /** Interval at which the leader advances the session clock, in milliseconds. */
  readonly sessionClockMs: number;
  /** Interval at which the members compare their digests, in milliseconds. */
  readonly checkIntervalMs: number;
  /** Whether messages are wire-encoded instead of passed as objects. */
  readonly encodesMessages: boolean;
  /** Per-replica queue and size limits. */
  readonly limits: PeerLimits;
  /** Minimum network delay, in microseconds. */
  readonly delayMinUs: number;
  /** Maximum network delay without faults, in microseconds. */
  readonly delayMaxUs: number;
  /** Packet loss rate, per thousand. */
  readonly lossPerMille: number;
  /** Packet duplication rate, per thousand. */
  readonly duplicatePerMille: number;
  /** Whether packets of a link keep their order. */
  readonly inOrder: boolean;
  /** Whether messages to the same node in one event loop turn share a packet. */
  readonly batched: boolean;
  /** Minimum disk write latency, in microseconds. */
  readonly diskMinUs: number;
  /** Maximum disk write latency without faults, in microseconds. */
  readonly diskMaxUs: number;
  /** Maximum writes per disk transaction. */
  readonly transactionWritesMax: number;
  /**
   * Whether storage reads see a write as soon as it is submitted, rather than once it is durable.
   */
  readonly visibleAtCall: boolean;
  /** The longest time a batch takes to apply, in microseconds. */
  readonly applyMaxUs: number;
  /**
   * Maximum delay before a scheduled event loop turn, in microseconds. 0 runs turns immediately.
   */
  readonly turnMaxUs: number;
  /** Whether state machines are in memory, so that the nodes keep their snapshots. */
  readonly inMemory: boolean;
  /** Per-mille probability that the state machine checkpoints after a batch. */
  readonly checkpointPerMille: number;
  /** Log compaction thresholds. */
  readonly compaction: CompactionOptions;
  /** Maximum client think time between operations, in microseconds. */
  readonly thinkMaxUs: number;
  /** Maximum client request timeout, in milliseconds. */
  readonly requestTimeoutMs: number;
  /** Time window in which the initial members start, in microseconds. */
  readonly startsWithinUs: number;
  /** Approximate interval between faults, in microseconds. */
  readonly faultIntervalUs: number;
  /** A weight for each of `FAULT_KINDS`. */
  readonly faultWeights: readonly number[];
}
