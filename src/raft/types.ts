/**
 * Data model of the Raft core: entries, messages, and durable and volatile state.
 *
 * All 64-bit quantities are `number` integers from 0 to 2^53-1. Code that reads them from the
 * network, disk or options must validate that range; the core relies on it.
 *
 * @module
 */

/** A replica's ID within its region, from 1 to {@linkcode PEER_ID_MAX}. Never reused. */
export type PeerId = number;

/** The absence of a peer: no leader known, no vote cast. */
export const NO_PEER: PeerId = 0;

/** Pseudo-peer that receives `storage-append` messages (asynchronous storage writes). */
export const APPEND_THREAD: PeerId = Number.MAX_SAFE_INTEGER;

/** Pseudo-peer that receives `storage-apply` messages (asynchronous storage writes). */
export const APPLY_THREAD: PeerId = Number.MAX_SAFE_INTEGER - 1;

/** The largest id a peer may have; the two above it are the storage threads. */
export const PEER_ID_MAX: PeerId = Number.MAX_SAFE_INTEGER - 2;

/** Entry payload type: an application command or a configuration change. */
export type EntryType = "normal" | "conf-change" | "conf-change-v2";

/**
 * One entry of the replicated log (Raft §5.3). Entries are immutable once built: the core, the
 * storage, the transport and the state machine share the same object and the same bytes.
 */
export interface RaftLogEntry {
  /** Position in the log, from 1, without gaps. */
  readonly index: number;
  /** Term of the leader that created the entry; never decreases along the log. */
  readonly term: number;
  /** Type of the payload in {@linkcode RaftLogEntry.command}. */
  readonly type: EntryType;
  /** The payload: bytes of the application, or an encoded configuration change. May be empty. */
  readonly command: Uint8Array;
  /** Opaque bytes stored alongside the command, such as a proposal ID. */
  readonly context: Uint8Array | undefined;
}

/** State that a replica must persist before responding to messages (Raft §5.1, figure 2). */
export interface HardState {
  /** The latest term the replica has seen; 0 at first. */
  readonly currentTerm: number;
  /** The candidate voted for in the current term, or {@linkcode NO_PEER}. */
  readonly votedFor: PeerId;
  /** The highest index known to be committed. */
  readonly commitIndex: number;
}

/** A group's configuration (thesis §4.3). ID lists are sorted and have no duplicates. */
export interface ConfState {
  /** Voters. In a joint configuration, the incoming voters. */
  readonly voters: readonly PeerId[];
  /** Replicas that receive the log without a vote. */
  readonly learners: readonly PeerId[];
  /** Outgoing voters. Empty unless the configuration is joint. */
  readonly votersOutgoing: readonly PeerId[];
  /** Outgoing voters that turn into learners when the joint configuration is left. */
  readonly learnersNext: readonly PeerId[];
  /** Whether the leader leaves the joint configuration automatically once it is applied. */
  readonly autoLeave: boolean;
}

/** The log position and configuration that a snapshot represents. */
export interface SnapshotMetadata {
  /** The last entry the snapshot includes. */
  readonly index: number;
  /** Term of the last included entry. */
  readonly term: number;
  /** Configuration as of the last included entry. */
  readonly confState: ConfState;
  /**
   * The host's encoded member list, such as addresses, which is opaque to the core. Absent if the
   * host keeps none, which differs from empty. `Node`, and this library's storages and transports,
   * require the encoding of `encodeMemberList`.
   */
  readonly members?: Uint8Array;
}

/** A snapshot (Raft §7). `data` is opaque to the core. */
export interface Snapshot {
  /** Index, term and configuration of the snapshot. */
  readonly metadata: SnapshotMetadata;
  /** Host-encoded state machine data. May be empty. */
  readonly data: Uint8Array;
}

/** A replica's role. A `precandidate` is in the pre-vote phase (thesis §9.6). */
export type Role = "follower" | "candidate" | "leader" | "precandidate";

/** Volatile state: the current leader and this replica's role. */
export interface SoftState {
  /** The leader as far as this replica knows, or {@linkcode NO_PEER}. */
  readonly leader: PeerId;
  /** This replica's role. */
  readonly role: Role;
}

/**
 * A confirmed read request. Once `index` is applied, the state machine can serve all reads issued
 * before the request (thesis §6.4).
 */
export interface ReadState {
  /** The commit index to wait for. */
  readonly index: number;
  /** The context given to `readIndex`, unchanged. */
  readonly context: Uint8Array;
}

/**
 * The kinds of message. Those marked *local* never travel between
 * processes; the `storage-*` kinds travel between the core and its storage only.
 *
 * - `hup` (local): start an election. `beat` (local): send heartbeats. `check-quorum` (local).
 * - `propose`: entries to append; a follower forwards it to the leader.
 * - `append`, `append-response`: AppendEntries (§5.3). `heartbeat`, `heartbeat-response`.
 * - `vote`, `vote-response`: RequestVote (§5.2). `pre-vote`, `pre-vote-response` (thesis §9.6).
 * - `snapshot`: InstallSnapshot (§7). `snapshot-status`, `unreachable` (local): host reports.
 * - `transfer-leader`, `timeout-now`: leadership transfer (thesis §3.10). `forget-leader` (local).
 * - `read-index`, `read-index-response`: linearizable reads (thesis §6.4).
 * - `storage-append`, `storage-append-response`, `storage-apply`, `storage-apply-response`:
 *   asynchronous storage writes.
 */
export type MessageType =
  | "hup"
  | "beat"
  | "propose"
  | "append"
  | "append-response"
  | "vote"
  | "vote-response"
  | "snapshot"
  | "heartbeat"
  | "heartbeat-response"
  | "unreachable"
  | "snapshot-status"
  | "check-quorum"
  | "transfer-leader"
  | "timeout-now"
  | "read-index"
  | "read-index-response"
  | "pre-vote"
  | "pre-vote-response"
  | "storage-append"
  | "storage-append-response"
  | "storage-apply"
  | "storage-apply-response"
  | "forget-leader";

/**
 * A message between replicas. All types share one shape, so JavaScript engines use a single hidden
 * class; unused fields hold their zero value. Build messages with `createMessage`, and do not
 * modify them after sending.
 */
export interface Message {
  /** Message type, which determines the meaning of the other fields. */
  readonly type: MessageType;
  /** The receiver. */
  readonly to: PeerId;
  /** The sender; for a local report (`unreachable`, `snapshot-status`), the peer it is about. */
  readonly from: PeerId;
  /** The sender's term; 0 marks a local or forwarded message, which no term rule applies to. */
  readonly term: number;
  /** The term of the entry at `index`. */
  readonly logTerm: number;
  /** For `append`, the index preceding `entries`. For a response, the index it refers to. */
  readonly index: number;
  /** Log entries, in index order. */
  readonly entries: readonly RaftLogEntry[];
  /** The sender's commit index. Heartbeats cap it at the receiver's match index. */
  readonly commit: number;
  /** For `storage-append`, the vote to persist. */
  readonly vote: PeerId;
  /** The snapshot to install or persist, if any. */
  readonly snapshot: Snapshot | undefined;
  /** Whether this response rejects the request. */
  readonly reject: boolean;
  /** For a rejected `append`, the highest index at which the follower's log may match. */
  readonly rejectHint: number;
  /** Opaque bytes: a read context, a heartbeat's read position, or a campaign type. */
  readonly context: Uint8Array | undefined;
  /** For storage messages, the responses to deliver on completion. Never serialized. */
  readonly responses: readonly Message[] | undefined;
  /** Election priority of the sender (opt-in, as in tikv/raft-rs; may be negative). */
  readonly priority: number;
  /** For a rejected `append`, the minimum index of a snapshot requested by the follower, or 0. */
  readonly requestSnapshot: number;
  /** The term of the entry at `commit` (opt-in, commit-by-vote), or 0. */
  readonly commitTerm: number;
}

/**
 * Membership operation: add a voter, remove a peer, update a peer (no-op), or add a learner.
 * @ignore
 */
export type ConfChangeType = "add-node" | "remove-node" | "update-node" | "add-learner";

/** One step of a configuration change. */
export interface ConfChangeSingle {
  /** Membership operation to perform. */
  readonly type: ConfChangeType;
  /** Target peer. 0 makes the change a no-op. */
  readonly peerId: PeerId;
}

/**
 * How joint consensus is used (thesis §4.3). `auto`: only when more than one voter changes, left
 * automatically. `joint-implicit`: always, left automatically. `joint-explicit`: always, left when
 * the application proposes an empty change.
 * @ignore
 */
export type ConfChangeTransition = "auto" | "joint-implicit" | "joint-explicit";

/** A change of a single peer: an entry of type `conf-change`. */
export interface ConfChange {
  /** Membership operation to perform. */
  readonly type: ConfChangeType;
  /** Target peer. */
  readonly peerId: PeerId;
  /** Opaque bytes for the application. */
  readonly context: Uint8Array | undefined;
}

/**
 * A change of any number of peers: an entry of type `conf-change-v2`. Without changes it leaves a
 * joint configuration.
 */
export interface ConfChangeV2 {
  /** Whether the change goes through a joint configuration. */
  readonly transition: ConfChangeTransition;
  /** Changes to apply in order. An empty list leaves the joint configuration. */
  readonly changes: readonly ConfChangeSingle[];
  /** Opaque bytes for the application. */
  readonly context: Uint8Array | undefined;
}

const NO_ENTRIES: readonly RaftLogEntry[] = Object.freeze([]);
const NO_BYTES = new Uint8Array(0);

/** Builds an entry; absent fields are zero, `normal` and empty. */
export function createEntry(fields: Partial<RaftLogEntry>): RaftLogEntry {
  return {
    index: fields.index ?? 0,
    term: fields.term ?? 0,
    type: fields.type ?? "normal",
    command: fields.command ?? NO_BYTES,
    context: fields.context,
  };
}

/** Builds a message. Omitted fields get their zero value. */
export function createMessage(fields: Partial<Message> & { type: MessageType }): Message {
  return {
    type: fields.type,
    to: fields.to ?? NO_PEER,
    from: fields.from ?? NO_PEER,
    term: fields.term ?? 0,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? NO_ENTRIES,
    commit: fields.commit ?? 0,
    vote: fields.vote ?? NO_PEER,
    snapshot: fields.snapshot,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context,
    responses: fields.responses,
    priority: fields.priority ?? 0,
    requestSnapshot: fields.requestSnapshot ?? 0,
    commitTerm: fields.commitTerm ?? 0,
  };
}

/** Builds a configuration; absent lists are empty. The lists are copied and sorted. */
export function createConfState(fields: Partial<ConfState> = {}): ConfState {
  return {
    voters: sorted(fields.voters),
    learners: sorted(fields.learners),
    votersOutgoing: sorted(fields.votersOutgoing),
    learnersNext: sorted(fields.learnersNext),
    autoLeave: fields.autoLeave ?? false,
  };
}

/** The hard state of a replica that has never seen a term. */
export const EMPTY_HARD_STATE: HardState = Object.freeze({
  currentTerm: 0,
  votedFor: NO_PEER,
  commitIndex: 0,
});

/** Whether nothing has ever been recorded in `state`. */
export function isEmptyHardState(state: HardState): boolean {
  return state.currentTerm === 0 && state.votedFor === NO_PEER && state.commitIndex === 0;
}

function sorted(ids: readonly PeerId[] | undefined): readonly PeerId[] {
  return ids === undefined ? [] : [...ids].sort((a, b) => a - b);
}
