/**
 * The world of one run: how fast and how bad network and disks are, how the peers are configured, and
 * which faults happen how often.
 *
 * @module
 */

import type { CompactionOptions, PeerLimits, SessionLimits } from "../../node/mod.ts";
import { STEERED_KINDS, type SteeredKind } from "../faults/targeted/kinds.ts";

/** How often each kind of fault is chosen, relative to the others; steered ones have worlds of their own. */
export const FAULT_WEIGHTS = {
  "partition": 8,
  "isolate-leader": 8,
  "partial-partition": 5,
  "asymmetric-partition": 5,
  "flapping-link": 3,
  "slow-link": 4,
  "loss-burst": 4,
  "replay": 6,
  "reset": 4,
  "cut-snapshots": 4,
  "disk-stall": 5,
  "disk-slow": 3,
  "write-failure": 4,
  "disk-full": 2,
  "bit-flip": 2,
  "wipe": 2,
  "forget": 3,
  "crash": 8,
  "crash-leader": 8,
  "crash-in-turn": 8,
  "crash-all": 3,
  "rolling-restart": 2,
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
} as const;

/** A kind of fault. */
export type FaultKind = keyof typeof FAULT_WEIGHTS | SteeredKind;

/** All kinds, in the order of their weights. */
export const FAULT_KINDS: readonly FaultKind[] = [
  ...Object.keys(FAULT_WEIGHTS) as FaultKind[],
  ...STEERED_KINDS,
];

/** What a run may be told about its faults; whatever is absent is drawn from the seed. */
export interface FaultOptions {
  /** Mean time between faults, in microseconds of virtual time; Infinity for none. */
  readonly intervalUs?: number;
  /** Weights of kinds; those that are absent never happen. */
  readonly weights?: Partial<Readonly<Record<FaultKind, number>>>;
  /** How many of a thousand packets are lost, and sent twice. */
  readonly lossPerMille?: number;
  /** Messages that arrive twice, of a thousand. */
  readonly duplicatePerMille?: number;
  /** Only the faults with these numbers happen; those of a run are numbered from 0. */
  readonly only?: readonly number[];
}

/** The world of one run. Times are microseconds of virtual time. */
export interface Environment {
  /** The length of a tick, in microseconds. */
  readonly tickUs: number;
  /** Ticks without a leader before a campaign. */
  readonly electionTick: number;
  /** Ticks between heartbeats. */
  readonly heartbeatTick: number;
  /** Whether clients propose through sessions, and repeat what is uncertain. */
  readonly usesSessions: boolean;
  /** The limits of sessions; null for those of every node, which no run reaches. */
  readonly sessionLimits: SessionLimits | null;
  /** How often the leader lets the clock of the sessions go on, in milliseconds. */
  readonly sessionClockMs: number;
  /** Whether messages travel as bytes, or as they are. */
  readonly encodesMessages: boolean;
  /** The limits of the replicas. */
  readonly limits: PeerLimits;
  /** The shortest time a message takes, in microseconds. */
  readonly delayMinUs: number;
  /** The longest. */
  readonly delayMaxUs: number;
  /** Messages that are lost, of a thousand. */
  readonly lossPerMille: number;
  /** Messages that arrive twice, of a thousand. */
  readonly duplicatePerMille: number;
  /** Whether packets of a link keep their order. */
  readonly inOrder: boolean;
  /** Whether the messages of a turn for one node travel together. */
  readonly batched: boolean;
  /** The shortest time a write takes, in microseconds. */
  readonly diskMinUs: number;
  /** The longest. */
  readonly diskMaxUs: number;
  /** How many writes share a transaction at most. */
  readonly transactionWritesMax: number;
  /** Whether reads of the storage show a write from the call on, or once it is durable. */
  readonly visibleAtCall: boolean;
  /** The longest time a batch takes to apply, in microseconds. */
  readonly applyMaxUs: number;
  /** How long arrivals may be collected before a turn; 0: no longer than a moment. */
  readonly turnMaxUs: number;
  /** Whether state machines are in memory, so that the nodes keep their snapshots. */
  readonly inMemory: boolean;
  /** How many of a thousand batches the state machine makes durable at once. */
  readonly checkpointPerMille: number;
  /** When logs are compacted. */
  readonly compaction: CompactionOptions;
  /** Pauses of a client between operations. */
  readonly thinkMaxUs: number;
  /** How long a request of a client may take. */
  readonly requestTimeoutMs: number;
  /** Within what time the first nodes are started, in microseconds. */
  readonly startsWithinUs: number;
  /** The time between faults, about, in microseconds. */
  readonly faultIntervalUs: number;
  /** A weight for each of `FAULT_KINDS`. */
  readonly faultWeights: readonly number[];
}
