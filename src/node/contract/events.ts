/**
 * Inputs (events) and outputs (effects) of a `Peer`. Both are plain data: the driver, a `Node` or
 * the simulator, delivers the events and executes the effects.
 *
 * @module
 */

import type { ConfState, Message, PeerId, RaftError, RaftLogEntry, Role } from "../../raft/mod.ts";
import type { Finding, MemberList, MemberRecord, Rebuild, Versions } from "../../base/members.ts";
import type { LogWrite } from "../../storage/contract.ts";
import { type RequestError, StoppedError } from "./errors.ts";
import type { ApplyBatch } from "./state_machine.ts";

/**
 * The configuration produced by a membership change. It may be a later configuration if the replica
 * installed a snapshot before it could respond.
 */
export interface MemberChangeResult {
  /** Log index of the change. */
  readonly index: number;
  /** Voter IDs, ascending. */
  readonly voters: readonly PeerId[];
  /** Learner IDs, ascending. */
  readonly learners: readonly PeerId[];
}

/** The result of an applied proposal. */
export interface ProposalResult<Result = unknown> {
  /** Log index of the command. */
  readonly index: number;
  /** Term of the command's log entry. */
  readonly term: number;
  /** The value that the state machine returned for the command. */
  readonly result: Result;
}

/** The result of a linearizable read barrier. */
export interface ReadResult {
  /**
   * The read index. The local state machine has applied at least this index, which covers every
   * write acknowledged by any member before the read began.
   */
  readonly index: number;
}

/** Callbacks that settle a caller's promise. */
export interface WaitingCaller<Value> {
  /** Completes the request. */
  readonly resolve: (value: Value) => void;
  /** Fails the request. */
  readonly reject: (error: RequestError) => void;
  /** Removes the abort listener. Called before `resolve` or `reject`. */
  unwatch?: () => void;
}

/** Placeholder for requests whose outcome is ignored. */
const NO_CALLER: WaitingCaller<unknown> = { resolve() {}, reject() {} };

/** A request to replicate a command. */
export class ProposalRequest {
  /** The encoded command. Must not be modified. */
  readonly command: Uint8Array;
  /** Deadline on the monotonic clock, in milliseconds. */
  deadline: number;
  /** Time up to which a full link postpones the deadline, because the caller would only retry. */
  deadlineMax = 0;
  /** Encoded client session operation, if any. See `encodeSessionEntry`. */
  readonly session: Uint8Array | undefined;
  /** Callbacks through which the driver reports the outcome. */
  readonly caller: WaitingCaller<ProposalResult>;
  /** Sequence number within the peer's epoch. 0 until the peer accepts the proposal. */
  sequence = 0;
  /** Term of the leader that the proposal was last sent to. 0 while waiting for a leader. */
  term = 0;
  /** The cluster version below which the proposal is rejected. */
  requires = 0;
  /** Time of the call on the monotonic clock, in milliseconds. */
  startedAt = 0;

  /** Creates a proposal. `command` is empty for operations that only manage a session. */
  constructor(
    command: Uint8Array,
    deadline: number,
    session?: Uint8Array,
    caller: WaitingCaller<ProposalResult> = NO_CALLER,
  ) {
    this.command = command;
    this.deadline = deadline;
    this.session = session;
    this.caller = caller;
  }
}

/** A request for a linearizable read. */
export class ReadRequest {
  /** Deadline on the monotonic clock, in milliseconds. */
  readonly deadline: number;
  /** Callbacks through which the driver reports the outcome. */
  readonly caller: WaitingCaller<ReadResult>;
  /** See `ReadOptions.waitForApply`. */
  readonly waitForApply: boolean;
  /** Whether the read has completed or failed. Set by the peer. */
  settled = false;

  /** Creates a read that times out at `deadline`. */
  constructor(
    deadline: number,
    caller: WaitingCaller<ReadResult> = NO_CALLER,
    waitForApply = true,
  ) {
    this.waitForApply = waitForApply;
    this.deadline = deadline;
    this.caller = caller;
  }
}

/** A membership change. */
export type MemberChange = MemberChangeKind & {
  /**
   * A condition that must hold on the leader when it proposes the change. Such a change is never
   * forwarded.
   * @internal
   */
  readonly precondition?: () => boolean;
};

/** @ignore */
type MemberChangeKind =
  /** `succeeds` is a learner to remove in the same change. Only the leader's own changes set it. */
  | { readonly kind: "add-learner"; readonly member: MemberRecord; readonly succeeds?: PeerId }
  /** Updates a member's record without changing its voting status. */
  | { readonly kind: "update"; readonly member: MemberRecord }
  /** `isAutomatic` marks the leader's own promotion of a learner with `becomesVoter`. */
  | { readonly kind: "promote"; readonly peerId: PeerId; readonly isAutomatic?: boolean }
  | { readonly kind: "remove"; readonly peerId: PeerId; readonly force: boolean }
  /** Atomically replaces a voter with a learner. */
  | { readonly kind: "swap"; readonly removed: PeerId; readonly promoted: PeerId }
  /**
   * Announces the versions that the members of the configuration at `confStateIndex` have confirmed,
   * or makes them final. Made only by the leader itself.
   */
  | {
    readonly kind: "upgrade";
    readonly versions: Versions;
    readonly isFinal: boolean;
    readonly confStateIndex: number;
  }
  /** Changes the findings or rebuilds. */
  | { readonly kind: "repair"; readonly request: RepairRequest }
  /** Makes a voter the leader. Writes no log entry. */
  | { readonly kind: "transfer"; readonly peerId: PeerId };

/** A request to change the membership. */
export class MemberChangeRequest {
  /** The requested change. */
  readonly change: MemberChange;
  /** Returns the member records to replicate with the change. Called when it is proposed. */
  readonly members: () => readonly MemberRecord[];
  /** Deadline on the monotonic clock, in milliseconds. */
  readonly deadline: number;
  /** Callbacks through which the driver reports the outcome. */
  readonly caller: WaitingCaller<MemberChangeResult>;
  /** The members as the node knows them. They stand in until the first change records a list. */
  readonly known: readonly MemberRecord[];

  /** Creates a request that times out at `deadline`. */
  constructor(
    change: MemberChange,
    members: () => readonly MemberRecord[],
    deadline: number,
    caller: WaitingCaller<MemberChangeResult> = NO_CALLER,
    known: readonly MemberRecord[] = [],
  ) {
    this.known = known;
    this.change = change;
    this.members = members;
    this.deadline = deadline;
    this.caller = caller;
  }
}

/** An input to a `Peer`. */
export type PeerEvent =
  /** Advances the logical clock by one tick. */
  | { readonly type: "tick" }
  /** The time requested in `PeerEffects.wakeAt` has been reached. */
  | { readonly type: "wake" }
  /** Messages arrived from other peers. */
  | { readonly type: "messages"; readonly messages: readonly Message[] }
  /** A heartbeat or vote request arrived from an unknown peer. It never reaches the core. */
  | { readonly type: "unknown-rival"; readonly message: Message }
  /** Local callers proposed commands. */
  | { readonly type: "proposals"; readonly proposals: readonly ProposalRequest[] }
  /** Local callers requested linearizable reads. */
  | { readonly type: "reads"; readonly reads: readonly ReadRequest[] }
  /** A caller cancelled its request. */
  | {
    readonly type: "cancel";
    readonly request: ProposalRequest | ReadRequest | MemberChangeRequest;
    readonly reason?: unknown;
  }
  /** A log write is durable. Writes complete in the order they were issued. */
  | { readonly type: "appended"; readonly id: number }
  /** A snapshot's data has fully arrived, so its Raft message can be processed. */
  | { readonly type: "snapshot-received"; readonly message: Message }
  /** The state machine applied the outstanding batch. */
  | {
    readonly type: "applied";
    readonly results: readonly unknown[];
    /**
     * Milliseconds for which applying blocked the event loop.
     * @default 0
     */
    readonly blockedMs?: number;
  }
  /** The last snapshot could not be restored. Directly follows its `appended` event, if any. */
  | { readonly type: "state-lost" }
  /** Something other than the log has changed the state, at or before `index`. */
  | { readonly type: "state-damaged"; readonly index: number; readonly cause: string }
  /** The snapshot that `Peer.beginRestore` accepted has been restored. */
  | { readonly type: "state-restored"; readonly index: number }
  /** The outstanding configuration is durable. */
  | { readonly type: "configuration-saved" }
  /** Messages to a peer were lost, or its node cannot be reached. */
  | { readonly type: "unreachable"; readonly peerId: PeerId }
  /** Forwarded proposals are known not to have been sent to the leader. */
  | { readonly type: "proposals-unsent"; readonly entries: readonly RaftLogEntry[] }
  /** The transfer of a snapshot to a peer ended. */
  | { readonly type: "snapshot-sent"; readonly peerId: PeerId; readonly ok: boolean }
  /** Requests a leadership transfer. */
  | { readonly type: "transfer-leader"; readonly to: PeerId }
  /** A caller requested a membership change. */
  | { readonly type: "change-members"; readonly request: MemberChangeRequest }
  /** Proposes the session clock advance from `SessionMachine.tick`, if still leader in `term`. */
  | { readonly type: "session-clock"; readonly term: number; readonly session: Uint8Array }
  /** Makes a quiesced replica tick its core again. */
  | { readonly type: "unquiesce" }
  /** The node of the leader is gone, or that of `Peer.quiescedLeader` went down or restarted. */
  | {
    readonly type: "leader-lost";
    /** The term of that leader. */
    readonly term: number;
    /** Milliseconds between the campaigns of two voters. */
    readonly turnMs: number;
    /** Whether the replica waits for a `campaign` event, unless it has callers. */
    readonly isQueued: boolean;
  }
  /** Starts an election immediately. */
  | { readonly type: "campaign" }
  /** Stops the peer. Pending requests are rejected and later events are ignored. */
  | { readonly type: "stop"; readonly cause?: RaftError };

/** A log write. The driver sends an `appended` event with its ID once it is durable. */
export interface AppendWork {
  /** Identifies the write in the `appended` event. */
  readonly id: number;
  /** Data to write in one transaction. */
  readonly write: LogWrite;
}

/**
 * Apply work, issued one item at a time. The driver applies a batch and sends `applied`, or stores
 * a configuration with `saveConfState` and sends `configuration-saved`.
 */
export type ApplyWork =
  | {
    readonly type: "batch";
    readonly batch: ApplyBatch;
    /** Whether the batch ends with a check entry, after which members take a digest. */
    readonly isCheck?: boolean;
  }
  | {
    readonly type: "configuration";
    readonly confState: ConfState;
    readonly members: MemberList;
    readonly index: number;
  };

/** A proposal that took effect. A `RequestError` as its result rejects the caller's promise. */
export interface AppliedProposal extends ProposalResult {
  /** The original proposal. */
  readonly proposal: ProposalRequest;
}

/** A read that can now be served from the local state machine. */
export interface ConfirmedRead extends ReadResult {
  /** The original read request. */
  readonly read: ReadRequest;
}

/** A failed request. */
export interface RejectedRequest {
  /** The original request. */
  readonly request: ProposalRequest | ReadRequest | MemberChangeRequest;
  /** The failure, including whether the request may still take effect. */
  readonly error: RequestError;
}

/** An applied membership change. */
export interface AppliedMemberChange {
  /** The original request. */
  readonly request: MemberChangeRequest;
  /** Log index of the change. */
  readonly index: number;
  /** The resulting configuration, or a later one if a snapshot superseded it. */
  readonly confState: ConfState;
}

/** A peer's current leader, role and term. */
export interface LeaderState {
  /** Peer ID of the leader, or 0 if unknown. */
  readonly leaderPeerId: PeerId;
  /** This replica's role. */
  readonly role: Role;
  /** The current term. */
  readonly term: number;
}

/** The output of a peer. The driver executes it in this order: send, append, apply, respond. */
export interface PeerEffects {
  /** Messages to other peers, in order. Safe to send immediately. */
  readonly messages: Message[];
  /** Snapshots to stream to other peers. The driver reports each with `snapshot-sent`. */
  readonly snapshots: Message[];
  /** Log writes, in order. */
  readonly appends: AppendWork[];
  /** Next batch for the state machine to apply. */
  apply: ApplyWork | undefined;
  /** Proposals that took effect. */
  readonly applied: AppliedProposal[];
  /** Reads that can now be served. */
  readonly readable: ConfirmedRead[];
  /** Applied membership changes. */
  readonly changed: AppliedMemberChange[];
  /** Failed proposals, reads and membership changes. */
  readonly rejected: RejectedRequest[];
  /**
   * Monotonic time in milliseconds at which the driver should send a `wake` event, or `Infinity`.
   * A late or missing event only delays reads, and messages until the next tick.
   */
  wakeAt: number;
  /** Leader, role or term, when one of them changed. */
  leaderState: LeaderState | undefined;
  /**
   * The fatal error that stopped the peer: `RaftInvariantError` (a bug), `StateMachineError` (a
   * missing result), `EnvelopeError`, or `StorageError` (a failed read).
   */
  failure: RaftError | undefined;
  /** One error for each rejected incoming message. */
  readonly messageErrors: RaftError[];
}

/** Creates an empty set of effects. */
export function createPeerEffects(): PeerEffects {
  return {
    messages: [],
    snapshots: [],
    appends: [],
    apply: undefined,
    applied: [],
    readable: [],
    changed: [],
    rejected: [],
    wakeAt: Infinity,
    leaderState: undefined,
    failure: undefined,
    messageErrors: [],
  };
}

/**
 * Discards the outgoing work of a failed peer and turns its successful results into
 * `StoppedError`s. Existing rejections are kept.
 */
export function turnIntoFailure(effects: PeerEffects, failure: RaftError): void {
  effects.failure = failure;
  effects.messages.length = 0;
  effects.snapshots.length = 0;
  effects.appends.length = 0;
  effects.apply = undefined;
  const reject = (request: RejectedRequest["request"], mayHaveTakenEffect: boolean): void => {
    const error = new StoppedError(mayHaveTakenEffect, { cause: failure });
    effects.rejected.push({ request, error });
  };
  for (const { proposal } of effects.applied.splice(0)) reject(proposal, true);
  for (const { request } of effects.changed.splice(0)) reject(request, true);
  for (const { read } of effects.readable.splice(0)) reject(read, false);
}

/** A request to change the findings or rebuilds. Exactly one field is set. */
export interface RepairRequest {
  /** A member's finding about itself. Without `differsFrom`, it withdraws its dispute. */
  readonly report?: Omit<Finding, "recordedAt"> | undefined;
  /** Begins a rebuild. A `source` of 0 selects a member of the majority that stopped the target. */
  readonly start?: Pick<Rebuild, "peerId" | "source"> | undefined;
  /** Ends the rebuild that began at `index`. */
  readonly end?: Pick<Rebuild, "index" | "failure" | "keptAt"> | undefined;
}
