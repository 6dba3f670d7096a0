/**
 * Status and counters of a node and its replicas.
 *
 * @module
 */

import type { BackupStatus } from "./backup_agent.ts";
import type { PeerId, ReplicationStatus, Role } from "../../raft/mod.ts";
import type { Finding, Rebuild } from "../../base/members.ts";
import type { LinkStatus } from "../../transport/contract.ts";

/**
 * Client session counters.
 * @ignore
 */
export class SessionCounters {
  /** Sessions that were opened. */
  sessionsOpened = 0;
  /** Sessions that expired after their idle timeout. */
  sessionsExpired = 0;
  /** Sessions evicted because the session table was full. */
  sessionsEvicted = 0;
  /** Retried commands that were skipped because they were already applied. */
  sessionDuplicates = 0;
  /** Commands rejected for an expired session or an out-of-range sequence number. */
  sessionRejections = 0;
  /** Results too large to cache. */
  sessionResultsForgotten = 0;
}

/** The client sessions of a region. */
export interface SessionStatus {
  /** Number of open sessions. */
  readonly sessions: number;
  /** Total size of cached results, in bytes. */
  readonly sessionResultBytes: number;
  /** Session counters of this replica. */
  readonly counters: Readonly<SessionCounters>;
}

/**
 * Counters of one replica since startup. Their ratios show how well work is batched.
 * @ignore
 */
export class PeerCounters {
  /** Proposals accepted from local callers. */
  proposals = 0;
  /** Proposals retried after being lost in a leader change. */
  proposalsRetried = 0;
  /** Proposal messages passed to the Raft core. Each carries a batch of proposals. */
  proposalMessages = 0;
  /** Total entries in proposal messages. */
  proposalEntries = 0;
  /** Log writes issued to the storage. */
  appends = 0;
  /** Total entries in log writes. */
  appendEntries = 0;
  /** Batches handed to the state machine. */
  applyBatches = 0;
  /** Total commands passed to the state machine. */
  applyCommands = 0;
  /** Reads accepted from local callers. */
  reads = 0;
  /** ReadIndex rounds started. */
  readRounds = 0;
  /** ReadIndex rounds started while an earlier round was in flight, excluding retries. */
  readRoundsPipelined = 0;
  /** ReadIndex rounds retried after a timeout or leader change. */
  readRoundsRetried = 0;
  /** Appends that were merged into an earlier one to the same follower. */
  appendsMerged = 0;
  /** Messages received from other peers. */
  messagesReceived = 0;
  /** Messages to other peers. */
  messagesSent = 0;
  /** Incoming messages rejected. The first of each kind is logged. */
  messagesRejected = 0;
  /** Times a log write was in flight for an election timeout. */
  diskStalls = 0;
}

/**
 * A member that holds back an upgrade that other members are ready for.
 * @ignore
 */
export interface UpgradeBlocker {
  /** ID of the replica within its region. */
  readonly peerId: PeerId;
  /** The member's name, if it has one. */
  readonly name?: string;
  /** The first reason that applies. Only the leader reports `unresponsive`. */
  readonly reason: "unresponsive" | "too-old" | "held";
}

/**
 * A voter whose leader priority is higher than the leader's.
 * @ignore
 */
export interface PreferredLeader {
  /** ID of the replica within its region. */
  readonly peerId: PeerId;
  /** The member's name, if it has one. */
  readonly name?: string | undefined;
  /** Its `leaderPriority`. */
  readonly priority: number;
  /** Why it does not lead yet: the first reason that applies. See `docs/library/leadership.md`. */
  readonly reason:
    | "held"
    | "unresponsive"
    | "unhealthy"
    | "slow-disk"
    | "lagging"
    | "partitioned"
    | "busy"
    | "probation";
}

/** The state of one replica at one moment. */
export interface PeerStatus {
  /** ID of the replica's region. */
  readonly regionId: number;
  /** ID of the replica within its region. */
  readonly peerId: PeerId;
  /** ID of the node that hosts the replica. */
  readonly nodeId: number;
  /** Raft role. Called `state` in the FlareDB data model. */
  readonly role: Role;
  /** Peer ID of the leader, or 0 if unknown. */
  readonly leaderPeerId: PeerId;
  /** Node ID of the leader, or 0 if unknown. */
  readonly leaderNodeId: number;
  /** This member's `leaderPriority`. */
  readonly leaderPriority: number;
  /** Set only on a leader that has heard from a voter with a higher priority: the highest one. */
  readonly preferredLeader: PreferredLeader | undefined;
  /** The current term. */
  readonly term: number;
  /** The highest index known to be committed. */
  readonly commitIndex: number;
  /** The last index the state machine has applied. */
  readonly lastApplied: number;
  /** The first index in the log. */
  readonly firstIndex: number;
  /** The last index in the log, including entries that are not durable yet. */
  readonly lastIndex: number;
  /** The application version that this member supports. `Node.members` has those of the others. */
  readonly version: number;
  /** The region's agreed application version, as far as this member has applied the log. */
  readonly clusterVersion: number;
  /** The agreed `DurableStateMachine.release`. `build` is empty until there is one. */
  readonly machineRelease: { readonly build: string };
  /**
   * The lowest `version` and library version (see `docs/reference/formats.md`) to which this member
   * can be rolled back. They rise before the agreed ones do.
   */
  readonly rollbackLimit: {
    readonly version: number;
    readonly libraryVersion: number;
  };
  /** Voter IDs, ascending. */
  readonly voters: readonly PeerId[];
  /** Learner IDs, ascending. */
  readonly learners: readonly PeerId[];
  /** Voters of the outgoing configuration during joint consensus. Otherwise empty. */
  readonly votersOutgoing: readonly PeerId[];
  /** Replication progress of each peer. Set only on the leader. */
  readonly progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined;
  /** Number of pending local proposals. */
  readonly pendingProposals: number;
  /** Total size of pending local proposals, in bytes. */
  readonly pendingProposalBytes: number;
  /** Number of pending local reads. */
  readonly pendingReads: number;
  /** Number of in-flight log writes. */
  readonly pendingAppends: number;
  /** Whether a log write has been in flight for at least an election timeout. */
  readonly isDiskStalled: boolean;
  /** Whether the replica is idle and has stopped its Raft timers. See `NodeOptions.quiesce`. */
  readonly isQuiesced: boolean;
  /**
   * Describes a fault that needs attention: lost entries or state, divergence, failing snapshots
   * or, on the leader, a wrong clock.
   */
  readonly problem: string | undefined;
  /** Replica counters since startup. */
  readonly counters: Readonly<PeerCounters>;
}

/**
 * Counters of a node since its start.
 * @ignore
 */
export class NodeCounters {
  /** Times a replica learned of a new leader. */
  leaderChanges = 0;
  /** Messages passed to the transport, across all regions. */
  messagesSent = 0;
  /** Messages for a region or a peer that this node does not host. */
  messagesMisrouted = 0;
  /** Messages whose claimed sender is hosted by another node, was removed, or is unknown. */
  messagesUnauthorized = 0;
  /** Messages dropped because a region's inbox was full. */
  messagesOverflowed = 0;
  /** Messages to peers whose node is not known. */
  messagesUndeliverable = 0;
  /** Local proposals that were committed and then rejected, as when `apply` throws. */
  commandsRejected = 0;
  /** Members whose clock is more than 2 s from the cluster's time. 0 unless this node leads. */
  clocksSkewedNow = 0;
}

/**
 * Progress of a snapshot being sent to another node.
 * @ignore
 */
export interface OutgoingSnapshotStatus {
  /** Peer ID of the recipient. */
  readonly peerId: PeerId;
  /** Node ID of the recipient. */
  readonly nodeId: number;
  /** Last log index included in the snapshot. */
  readonly index: number;
  /** Whether the transfer is queued behind other snapshots. */
  readonly waiting: boolean;
  /** Bytes acknowledged by the recipient. */
  readonly storedBytes: number;
  /** Times the transfer resumed after a broken connection. */
  readonly resumptions: number;
}

/**
 * Progress of a snapshot being received.
 * @ignore
 */
export interface IncomingSnapshotStatus {
  /** Node ID of the sender. */
  readonly fromNodeId: number;
  /** Last log index included in the snapshot. */
  readonly index: number;
  /** Bytes received so far. */
  readonly receivedBytes: number;
}

/** A member whose state differs from that of other members. */
export interface Divergence extends Finding {
  /** The member's name, if it has one. */
  readonly name?: string;
}

/** The result of `Node.checkReplicas`. */
export interface ReplicaCheck {
  /** The log index at which the members were compared. */
  readonly index: number;
  /** The members that differ, including those found earlier. */
  readonly divergences: readonly Divergence[];
  /** Members that are down or lag, or whose digest could not be compared with a majority's. */
  readonly unchecked: readonly PeerId[];
}

/** The state of a node's replica of one region, with the counters of the node. */
export interface NodeStatus extends PeerStatus, Omit<SessionStatus, "counters"> {
  /** This member's name, if it has one. */
  readonly name: string | undefined;
  /** The leader's name, if there is a leader and it has one. */
  readonly leaderName: string | undefined;
  /** Replica counters since startup. */
  readonly counters: Readonly<PeerCounters & SessionCounters>;
  /** The members known to differ, including this one. See `docs/library/divergence.md`. */
  readonly divergences: readonly Divergence[];
  /** The latest rebuild of each member that has had one. At most one is running. */
  readonly rebuilds: readonly Rebuild[];
  /** The members that hold back an upgrade. Empty unless some member supports a higher version. */
  readonly upgradeBlockers: readonly UpgradeBlocker[];
  /** The links to the other nodes, as far as the transport measures them. */
  readonly links: readonly (LinkStatus & { readonly nodeId: number })[];
  /** Snapshots being sent to other nodes. */
  readonly outgoingSnapshots: readonly OutgoingSnapshotStatus[];
  /** The snapshot being received, if any. */
  readonly incomingSnapshot: IncomingSnapshotStatus | undefined;
  /** The index of the snapshot that is being installed, or 0. */
  readonly installingSnapshot: number;
  /**
   * Human-readable reason why bootstrap is waiting, such as an initial member that has not started.
   * Undefined once bootstrap completes.
   */
  readonly waitsFor: string | undefined;
  /** The state of the continuous backup. Absent without the `backup` option. */
  readonly backup?: BackupStatus;
  /** Node counters since startup. */
  readonly nodeCounters: Readonly<NodeCounters>;
}

/** The state of a node across all of its regions. */
export interface NodeSummary {
  /** Number of open replicas. */
  readonly regions: number;
  /** Number of replicas that lead their region. */
  readonly leaders: number;
  /** Number of quiesced replicas. */
  readonly quiesced: number;
  /** Number of replicas that know no leader: their election is running or queued. */
  readonly leaderless: number;
  /** See `NodeStatus.links`. */
  readonly links: NodeStatus["links"];
  /** Stored replicas that failed to open, with the error, by region ID. They keep their data. */
  readonly failures: ReadonlyMap<number, Error>;
  /** The reason why bootstrap is waiting. Absent once it is complete. */
  readonly waitsFor?: string;
  /** Node counters since startup. */
  readonly nodeCounters: Readonly<NodeCounters>;
}
