/**
 * What goes into a `Peer` and what comes out of it. Both are plain data: whoever drives the peer
 * (a `Node`, or a simulator) brings the events in and carries the effects out.
 *
 * @module
 */

import type {
  ConfState,
  MemberList,
  MemberRecord,
  Message,
  PeerId,
  RaftError,
  RaftLogEntry,
  Role,
} from "../../raft/mod.ts";
import type { LogWrite } from "../../storage/contract.ts";
import { type RequestError, StoppedError } from "./errors.ts";
import type { ApplyBatch } from "./state_machine.ts";

/**
 * What a change of the members resolves with: the members it made, or later ones when a snapshot brought
 * those to the replica that was asked before it could answer.
 */
export interface MemberChangeResult {
  /** Where in the log the change is. */
  readonly index: number;
  /** Those with a vote, in ascending order. */
  readonly voters: readonly PeerId[];
  /** Those that receive the log without a vote, in ascending order. */
  readonly learners: readonly PeerId[];
}

/** What a proposal resolves with. */
export interface ProposalResult<Result = unknown> {
  /** Where in the log the command is. */
  readonly index: number;
  /** The term it was appended in. */
  readonly term: number;
  /** What the state machine returned for it. */
  readonly result: Result;
}

/** What a read resolves with. */
export interface ReadResult {
  /**
   * The read index. The local state machine has applied at least this much, which includes
   * everything that was acknowledged anywhere before the read was asked for.
   */
  readonly index: number;
}

/** A caller's promise, and how it stops watching the caller's signal. */
export interface WaitingCaller<Value> {
  /** Tells what the request came to. */
  readonly resolve: (value: Value) => void;
  /** Tells why it ended without success. */
  readonly reject: (error: RequestError) => void;
  /** Called before either. */
  unwatch?: () => void;
}

/** Nobody waits for what becomes of a request. */
const NO_CALLER: WaitingCaller<unknown> = { resolve() {}, reject() {} };

/** A command that a caller wants replicated. */
export class ProposalRequest {
  /** The bytes for the state machine. Must not change any more. */
  readonly command: Uint8Array;
  /** When to give up, on the monotonic clock, in milliseconds. */
  readonly deadline: number;
  /** What it does to client sessions, if anything; see `encodeSessionOperation`. */
  readonly session: Uint8Array | undefined;
  /** Who is told what becomes of it, by whoever drives the peer. */
  readonly caller: WaitingCaller<ProposalResult>;
  /** Its number in the peer's incarnation; set by the peer, 0 until it has taken it. */
  sequence = 0;
  /** The term of the leader it was last handed to; set by the peer, 0 while it waits for one. */
  term = 0;

  /** A command, to be given up at `deadline`. Operations on sessions other than `command` have no bytes. */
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

/** A caller that wants to read linearizably. */
export class ReadRequest {
  /** When to give up, on the monotonic clock, in milliseconds. */
  readonly deadline: number;
  /** Who is told, as for a proposal. */
  readonly caller: WaitingCaller<ReadResult>;
  /** Whether it has been answered or given up; set by the peer. */
  settled = false;

  /** A read, to be given up at `deadline`. */
  constructor(deadline: number, caller: WaitingCaller<ReadResult> = NO_CALLER) {
    this.deadline = deadline;
    this.caller = caller;
  }
}

/** What is to become of a member. */
export type MemberChange =
  | { readonly kind: "add-learner"; readonly member: MemberRecord }
  /** A member lives elsewhere from now on; its voice stays what it is. */
  | { readonly kind: "update"; readonly member: MemberRecord }
  | { readonly kind: "promote"; readonly peerId: PeerId }
  | { readonly kind: "remove"; readonly peerId: PeerId; readonly force: boolean }
  /** A learner takes the place of a voter, in one step. */
  | { readonly kind: "swap"; readonly removed: PeerId; readonly promoted: PeerId };

/** A change that a caller wants. */
export class MemberChangeRequest {
  /** What is asked for. */
  readonly change: MemberChange;
  /** Where the members live, as far as the caller knows: recorded with the change. */
  readonly members: readonly MemberRecord[];
  /** When to give up, on the monotonic clock, in milliseconds. */
  readonly deadline: number;
  /** Who is told, as for a proposal. */
  readonly caller: WaitingCaller<MemberChangeResult>;

  /** A change, to be given up at `deadline`. */
  constructor(
    change: MemberChange,
    members: readonly MemberRecord[],
    deadline: number,
    caller: WaitingCaller<MemberChangeResult> = NO_CALLER,
  ) {
    this.change = change;
    this.members = members;
    this.deadline = deadline;
    this.caller = caller;
  }
}

/** Something that happened around a peer. */
export type PeerEvent =
  /** Time went on by one tick. */
  | { readonly type: "tick" }
  /** Messages of other peers arrived. */
  | { readonly type: "messages"; readonly messages: readonly Message[] }
  /** Callers want commands replicated. */
  | { readonly type: "proposals"; readonly proposals: readonly ProposalRequest[] }
  /** Callers want to read. */
  | { readonly type: "reads"; readonly reads: readonly ReadRequest[] }
  /** A caller no longer waits. */
  | {
    readonly type: "cancel";
    readonly request: ProposalRequest | ReadRequest;
    readonly reason?: unknown;
  }
  /** A write is durable. Writes complete in the order in which they were handed out. */
  | { readonly type: "appended"; readonly id: number }
  /** The state of a snapshot has arrived whole: its message is handled like any other from now on. */
  | { readonly type: "snapshot-received"; readonly message: Message }
  /** The state machine applied the batch that was handed out. */
  | {
    readonly type: "applied";
    readonly results: readonly unknown[];
    /** For how many milliseconds nothing else could go on meanwhile. Default 0. */
    readonly heldMs?: number;
  }
  /** The configuration that was handed out is durable. */
  | { readonly type: "configuration-saved" }
  /** Messages to a peer were lost, or its node cannot be reached. */
  | { readonly type: "unreachable"; readonly peerId: PeerId }
  /** Proposals for the leader never left this node. */
  | { readonly type: "proposals-unsent"; readonly entries: readonly RaftLogEntry[] }
  /** The transfer of a snapshot to a peer ended. */
  | { readonly type: "snapshot-sent"; readonly peerId: PeerId; readonly ok: boolean }
  /** Leadership shall pass to a peer. */
  | { readonly type: "transfer-leader"; readonly to: PeerId }
  /** A caller wants the members changed. */
  | { readonly type: "change-members"; readonly request: MemberChangeRequest }
  /** Time has passed for client sessions: the leader of `term` appends what `SessionMachine.tick` said. */
  | { readonly type: "session-clock"; readonly term: number; readonly session: Uint8Array }
  /** An election shall start now. */
  | { readonly type: "campaign" }
  /** The peer shall end: every request is rejected, later events do nothing. */
  | { readonly type: "stop"; readonly cause?: RaftError };

/** A write for the storage; answered by an `appended` event with its id once it is durable. */
export interface AppendWork {
  /** Names the write until it is done. */
  readonly id: number;
  /** What to write, in one transaction. */
  readonly write: LogWrite;
}

/**
 * Work for the state machine, one piece at a time. A batch is answered by `applied`; a configuration
 * is stored with `saveConfState` and then answered by `configuration-saved`.
 */
export type ApplyWork =
  | { readonly type: "batch"; readonly batch: ApplyBatch }
  | {
    readonly type: "configuration";
    readonly confState: ConfState;
    readonly members: MemberList;
    readonly index: number;
  };

/** A proposal that took effect. */
export interface AppliedProposal {
  /** What was proposed. */
  readonly proposal: ProposalRequest;
  /** Where in the log it is. */
  readonly index: number;
  /** The term concerned. */
  readonly term: number;
  /** What the state machine returned; a `RequestError` rejects the caller. */
  readonly result: unknown;
}

/** A read that may be answered from the local state machine. */
export interface ConfirmedRead {
  /** What was asked for. */
  readonly read: ReadRequest;
  /** The read index: all that was committed when the read was asked for is at or below it. */
  readonly index: number;
}

/** A request that ended without success. */
export interface RejectedRequest {
  /** What has failed. */
  readonly request: ProposalRequest | ReadRequest | MemberChangeRequest;
  /** Why, and whether it may still take effect. */
  readonly error: RequestError;
}

/** A change of the members that took effect. */
export interface AppliedMemberChange {
  /** The change that was asked for. */
  readonly request: MemberChangeRequest;
  /** Where in the log it is. */
  readonly index: number;
  /** The configuration it made; a later one when a snapshot brought that to the peer before. */
  readonly confState: ConfState;
}

/** Who leads and what this peer is. */
export interface LeaderState {
  /** Who leads, as far as it is known; 0 when it is not. */
  readonly leaderPeerId: PeerId;
  /** This replica's role. */
  readonly role: Role;
  /** The term concerned. */
  readonly term: number;
}

/** What a peer wants done, in this order: send, append, apply, answer. */
export interface PeerEffects {
  /** Messages to other peers, in order. They may leave at once. */
  readonly messages: Message[];
  /** Snapshots to stream to other peers; each is answered by `snapshot-sent`. */
  readonly snapshots: Message[];
  /** Writes, in order. */
  readonly appends: AppendWork[];
  /** The next work for the state machine. */
  apply: ApplyWork | undefined;
  /** The batch that the state machine has just applied. */
  appliedBatch: ApplyBatch | undefined;
  /** Proposals that took effect. */
  readonly applied: AppliedProposal[];
  /** Reads that may be answered. */
  readonly readable: ConfirmedRead[];
  /** Changes of the members that took effect. */
  readonly changed: AppliedMemberChange[];
  /** Requests of all kinds that ended without success. */
  readonly rejected: RejectedRequest[];
  /** Leader, role or term, when one of them changed. */
  leaderState: LeaderState | undefined;
  /**
   * Why the peer has ended by itself: RaftInvariantError (a bug), StateMachineError (a result is
   * missing), EnvelopeError, StorageError (a read failed). It then does nothing any more.
   */
  failure: RaftError | undefined;
  /** Messages that were refused. */
  readonly refused: RaftError[];
}

/** Effects with nothing to do. */
export function createPeerEffects(): PeerEffects {
  return {
    messages: [],
    snapshots: [],
    appends: [],
    apply: undefined,
    appliedBatch: undefined,
    applied: [],
    readable: [],
    changed: [],
    rejected: [],
    leaderState: undefined,
    failure: undefined,
    refused: [],
  };
}

/** Takes everything back but rejections: nothing leaves a failed peer, and successes become doubts. */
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
