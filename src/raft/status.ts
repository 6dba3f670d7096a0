/**
 * Replica status, for dashboards, metrics and tests.
 *
 * @module
 */

import type { Raft } from "./raft.ts";
import type { ReplicationMode, ReplicationState } from "./replication/replication_state.ts";
import type { ConfState, HardState, PeerId, SoftState } from "./types.ts";

/** Replica status without the configuration or per-peer progress. */
export interface BasicStatus {
  /** Replica ID. */
  readonly id: PeerId;
  /** Current term, vote and commit index. */
  readonly hardState: HardState;
  /** Current role and leader. */
  readonly softState: SoftState;
  /** The highest index known to be applied. */
  readonly applied: number;
  /** Target of the leadership transfer in progress, or 0. */
  readonly leadTransferee: PeerId;
  /** First log index that has not been compacted. */
  readonly firstIndex: number;
  /** The last index of the log, durable or not. */
  readonly lastIndex: number;
}

/**
 * The leader's view of one peer.
 * @ignore
 */
export interface ReplicationStatus {
  /** The highest index known to be stored on the peer. */
  readonly matchIndex: number;
  /** The next index to send. */
  readonly nextIndex: number;
  /** Current replication mode. */
  readonly state: ReplicationMode;
  /** Index of the in-flight snapshot, or 0. */
  readonly pendingSnapshot: number;
  /** Minimum index of the snapshot that the peer requested, or 0. */
  readonly pendingRequestSnapshot: number;
  /** Whether the peer responded since the last quorum check. */
  readonly recentActive: boolean;
  /** Whether replication to the peer is paused. */
  readonly paused: boolean;
  /** Whether the peer is a learner. */
  readonly learner: boolean;
  /** Number of in-flight appends. */
  readonly inflight: number;
  /** In-flight command bytes. */
  readonly inflightBytes: number;
  /** Whether the in-flight window is full. */
  readonly inflightFull: boolean;
  /** The peer's commit group, or 0 if unassigned. */
  readonly commitGroup: number;
}

/** The whole status of a replica. */
export interface Status extends BasicStatus {
  /** The active configuration. */
  readonly confState: ConfState;
  /** On the leader, the peers in ascending order of id; undefined elsewhere. */
  readonly progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined;
}

/** Returns the replica's status without per-peer progress. */
export function basicStatus(raft: Raft): BasicStatus {
  return {
    id: raft.id,
    hardState: raft.hardState(),
    softState: { leader: raft.leader, role: raft.role },
    applied: raft.log.applied,
    leadTransferee: raft.leadTransferee,
    firstIndex: raft.log.firstIndex(),
    lastIndex: raft.log.lastIndex(),
  };
}

/** Returns the replica's full status, with a copy of each peer's progress. */
export function status(raft: Raft): Status {
  return {
    ...basicStatus(raft),
    confState: raft.tracker.confState,
    progress: raft.role === "leader"
      ? new Map(raft.tracker.peers.map((peer) => [peer.id, replicationStatus(peer)]))
      : undefined,
  };
}

function replicationStatus(peer: ReplicationState): ReplicationStatus {
  return {
    matchIndex: peer.matchIndex,
    nextIndex: peer.nextIndex,
    state: peer.state,
    pendingSnapshot: peer.pendingSnapshot,
    pendingRequestSnapshot: peer.pendingRequestSnapshot,
    recentActive: peer.recentActive,
    paused: peer.isPaused(),
    learner: peer.isLearner,
    inflight: peer.inflights.count,
    inflightBytes: peer.inflights.bytes,
    inflightFull: peer.inflights.isFull(),
    commitGroup: peer.commitGroup,
  };
}
