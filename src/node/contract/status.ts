/**
 * What a node tells about itself: the state of each region's replica, and counters that show where
 * the work goes.
 *
 * @module
 */

import {
  NO_PEER,
  type PeerId,
  type ReplicationStatus,
  type Role,
  type Status,
} from "../../raft/mod.ts";

/** Counts what happens to sessions. */
export class SessionCounters {
  /** Sessions that were opened. */
  sessionsOpened = 0;
  /** Sessions that ended because they were not used. */
  sessionsExpired = 0;
  /** Sessions that ended because there were too many. */
  sessionsEvicted = 0;
  /** Commands that were not applied, as they had been before. */
  sessionDuplicates = 0;
  /** Commands that were not applied, as their session or number was of the past, or too far ahead. */
  sessionRejections = 0;
  /** Results that were too large to be kept. */
  sessionResultsForgotten = 0;
}

/** The client sessions of a region. */
export interface SessionStatus {
  /** How many there are. */
  readonly sessions: number;
  /** Bytes of results that are kept for them. */
  readonly sessionResultBytes: number;
  /** What happened to them on this replica. */
  readonly counters: Readonly<SessionCounters>;
}

/** Counters of one replica since its start. Ratios of them show how well work is batched. */
export class PeerCounters {
  /** Proposals taken from callers on this member. */
  proposals = 0;
  /** Proposals that were lost with their leader and proposed again. */
  proposalsRepeated = 0;
  /** Proposal messages handed to the core; `proposals / proposalMessages` is the batching. */
  proposalMessages = 0;
  /** Entries in those messages. */
  proposalEntries = 0;
  /** Writes handed to the storage. */
  appends = 0;
  /** Entries in those writes. */
  appendEntries = 0;
  /** Batches handed to the state machine. */
  applyBatches = 0;
  /** Commands in those batches. */
  applyCommands = 0;
  /** Reads taken from callers on this member. */
  reads = 0;
  /** ReadIndex rounds begun for them. */
  readRounds = 0;
  /** Rounds begun again because no response came, or the leader changed. */
  readRoundsRepeated = 0;
  /** Messages received from other peers. */
  messagesReceived = 0;
  /** Messages to other peers. */
  messagesSent = 0;
  /** Received messages that were refused; see the log for the first of each kind. */
  messagesRejected = 0;
  /** How often leadership was given up because the disk hung. */
  diskHangs = 0;
}

/** The state of one replica at one moment. */
export interface PeerStatus {
  /** The region. */
  readonly regionId: number;
  /** The replica. */
  readonly peerId: PeerId;
  /** The node it lives on. */
  readonly nodeId: number;
  /** Its role. The data model of FlareDB calls it `state`; the two are the same. */
  readonly role: Role;
  /** The peer that leads as far as this one knows, or 0. */
  readonly leaderPeerId: PeerId;
  /** The node that peer lives on, or 0. */
  readonly leaderNodeId: number;
  /** Its term. */
  readonly term: number;
  /** The highest index it knows to be committed. */
  readonly commitIndex: number;
  /** The last index the state machine has applied. */
  readonly lastApplied: number;
  /** The first index in the log. */
  readonly firstIndex: number;
  /** The last index in the log, what is still being written included. */
  readonly lastIndex: number;
  /** Those with a vote, in ascending order. */
  readonly voters: readonly PeerId[];
  /** Those that receive the log without a vote, in ascending order. */
  readonly learners: readonly PeerId[];
  /** Those that vote as well until a change in two steps is done; empty at all other times. */
  readonly votersOutgoing: readonly PeerId[];
  /** How far each peer is, on the leader only. */
  readonly progress: ReadonlyMap<PeerId, ReplicationStatus> | undefined;
  /** Proposals of callers on this member that are not settled. */
  readonly pendingProposals: number;
  /** Bytes of their commands. */
  readonly pendingProposalBytes: number;
  /** Reads of callers on this member that are not settled. */
  readonly pendingReads: number;
  /** Writes handed to the storage that have not returned. */
  readonly pendingAppends: number;
  /** Whether the oldest of them has been under way for an election timeout or longer. */
  readonly diskHangs: boolean;
  /** Why the replica can never catch up with its leader, and what to do; undefined when it can. */
  readonly problem: string | undefined;
  /** What the replica has counted since it was opened. */
  readonly counters: Readonly<PeerCounters>;
}

/** What a peer's status says of its core. @param nodeOf the node a peer lives on, or 0. */
export function describeCore(status: Status, nodeOf: (peerId: PeerId) => number) {
  const { softState, hardState, confState, firstIndex, lastIndex, progress } = status;
  const { leader, role } = softState;
  return {
    role,
    leaderPeerId: leader,
    leaderNodeId: leader === NO_PEER ? 0 : nodeOf(leader),
    term: hardState.currentTerm,
    commitIndex: hardState.commitIndex,
    firstIndex,
    lastIndex,
    voters: confState.voters,
    learners: confState.learners,
    votersOutgoing: confState.votersOutgoing,
    progress,
  };
}

/** Counters of a node since its start. */
export class NodeCounters {
  /** Ticks of the event loop in which something was handled. */
  eventLoopTicks = 0;
  /** Batches handed to the transport; `messagesSent / transportBatches` is the batching. */
  transportBatches = 0;
  /** Messages in those batches, over all regions. */
  messagesSent = 0;
  /** Messages for a region or a peer that this node does not host. */
  messagesMisrouted = 0;
  /** Messages in the name of a peer that lives elsewhere, was removed, or is not known to be a member. */
  messagesUnauthorized = 0;
  /** Messages dropped because a region had too many waiting. */
  messagesOverflowed = 0;
  /** Messages to peers whose node is not known. */
  messagesUndeliverable = 0;
}

/** A snapshot on its way to another node. */
export interface OutgoingSnapshotStatus {
  /** Who it is for, and the node that peer lives on. */
  readonly peerId: PeerId;
  /** The node it lives on. */
  readonly nodeId: number;
  /** What it stands for. */
  readonly index: number;
  /** Whether it waits for others to end. */
  readonly waiting: boolean;
  /** Bytes of its state that are known to have arrived. */
  readonly storedBytes: number;
  /** How often its connection broke and it went on over another. */
  readonly resumptions: number;
}

/** A snapshot on its way to this node. */
export interface IncomingSnapshotStatus {
  /** The node it comes from. */
  readonly fromNodeId: number;
  /** What it stands for. */
  readonly index: number;
  /** Bytes of its state that have arrived. */
  readonly receivedBytes: number;
}

/** The state of a node's replica of one region, with the counters of the node. */
export interface NodeStatus extends PeerStatus, Omit<SessionStatus, "counters"> {
  /** What the replica has counted since it was opened. */
  readonly counters: Readonly<PeerCounters & SessionCounters>;
  /** Snapshots on their way to other nodes. */
  readonly outgoingSnapshots: readonly OutgoingSnapshotStatus[];
  /** The snapshot on its way to this node. */
  readonly incomingSnapshot: IncomingSnapshotStatus | undefined;
  /** The index of the snapshot that is being installed, or 0. */
  readonly installingSnapshot: number;
  /**
   * Whom the node waits for before it takes part, as a clause: the other founders of a new cluster, or a
   * member of the one it joins. Undefined once it takes part.
   */
  readonly waitsFor: string | undefined;
  /** What the node has counted since it was opened. */
  readonly nodeCounters: Readonly<NodeCounters>;
}
