/**
 * Node errors. Request errors state whether the request may still take effect, so that the caller
 * knows whether a retry is safe.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { type PeerId, RaftError } from "../../raft/mod.ts";

/** Base class of errors that fail a proposal, read or membership change. */
export class RequestError<Code extends string = string> extends RaftError {
  static {
    this.brand("RequestError");
  }

  /**
   * Whether the command may have been applied or may still be. If false, retrying is safe. Always
   * false for reads.
   */
  readonly mayHaveTakenEffect: boolean;

  /** Creates a request error with a machine-readable code. */
  constructor(
    code: Code,
    message: string,
    mayHaveTakenEffect: boolean,
    options?: { cause?: unknown },
  ) {
    super(code, message, options);
    this.mayHaveTakenEffect = mayHaveTakenEffect;
  }
}

/**
 * A membership change was sent to a member that is not the leader. `Node` forwards changes to the
 * leader automatically; code that drives a `Peer` directly must do so itself.
 */
export class NotLeaderError extends RequestError {
  static {
    this.brand("NotLeaderError");
  }

  /** Peer ID of the leader, or 0 if unknown. */
  readonly leaderPeerId: PeerId;
  /** Node ID of the leader, or 0 if unknown. */
  readonly leaderNodeId: number;

  /** Creates the error with a leader hint. Both IDs are 0 if the leader is unknown. */
  constructor(leaderPeerId: PeerId, leaderNodeId: number) {
    const hint = leaderPeerId === 0
      ? "no leader is known"
      : `the leader is peer ${leaderPeerId} on node ${leaderNodeId}`;
    super("NOT_LEADER", `this member is not the leader: ${hint}`, false);
    this.leaderPeerId = leaderPeerId;
    this.leaderNodeId = leaderNodeId;
  }
}

/** The member has too many pending requests. Retry later or on another member. */
export class OverloadedError extends RequestError {
  static {
    this.brand("OverloadedError");
  }

  /** Creates the error from the exhausted resource, its limit and its current usage. */
  constructor(resource: string, limit: number, current: number) {
    super(
      "OVERLOADED",
      `too many ${resource} are pending: the limit is ${limit}, there are ${current}`,
      false,
    );
  }
}

/** The command exceeds `commandBytesMax` and was not proposed. */
export class CommandTooLargeError extends RequestError {
  static {
    this.brand("CommandTooLargeError");
  }

  /** Creates the error from the limit and the command size, in bytes. */
  constructor(limit: number, bytes: number) {
    super(
      "COMMAND_TOO_LARGE",
      `the command must be at most ${limit} bytes: it has ${bytes}`,
      false,
    );
  }
}

/**
 * The cluster has not reached the version that a proposal requires, or this member is
 * too old for the cluster's version and has stopped.
 */
export class VersionError extends RequestError {
  static {
    this.brand("VersionError");
  }

  /** Creates an error with code `VERSION_UNSUPPORTED`. */
  constructor(message: string) {
    super("VERSION_UNSUPPORTED", message, false);
  }
}

/** The command codec rejected the command, which was not proposed. `cause` is the codec's error. */
export class InvalidCommandError extends RequestError {
  static {
    this.brand("InvalidCommandError");
  }

  /** Creates the error from what the codec threw. */
  constructor(cause: unknown) {
    const message = `the command codec rejected the command: ${errorMessage(cause)}`;
    super("INVALID_COMMAND", message, false, { cause });
  }
}

/**
 * The request deadline passed. A command's outcome is unknown unless it was still waiting for a
 * leader, in which case `mayHaveTakenEffect` is false.
 */
export class TimedOutError extends RequestError {
  static {
    this.brand("TimedOutError");
  }

  /** Creates the error for an operation, with the reason for the delay if known. */
  constructor(operation: string, mayHaveTakenEffect: boolean, reason?: string) {
    super(
      "TIMED_OUT",
      `the ${operation} did not complete within its deadline` +
        (mayHaveTakenEffect ? ": its outcome is unknown" : " and has no effect") +
        (reason === undefined ? "" : `: ${reason}`),
      mayHaveTakenEffect,
    );
  }
}

/** The caller's signal was aborted. */
export class CancelledError extends RequestError {
  static {
    this.brand("CancelledError");
  }

  /** Creates the error for the named operation. */
  constructor(operation: string, mayHaveTakenEffect: boolean, options?: { cause?: unknown }) {
    super(
      "CANCELLED",
      `the ${operation} was cancelled by its caller` +
        (mayHaveTakenEffect ? ": its outcome is unknown" : " and has no effect"),
      mayHaveTakenEffect,
      options,
    );
  }
}

/** The node stopped before or during the request. If the node failed, `cause` is the failure. */
export class StoppedError extends RequestError {
  static {
    this.brand("StoppedError");
  }

  /** Creates the error. `options.cause` is the failure that stopped the node, if any. */
  constructor(mayHaveTakenEffect: boolean, options?: { cause?: unknown }) {
    const cause = options?.cause instanceof Error ? `: ${options.cause.message}` : "";
    super("STOPPED", `the node has stopped${cause}`, mayHaveTakenEffect, options);
  }
}

/** A majority has outvoted this member, or it is being rebuilt, so it serves no requests. */
export class DivergedError extends RequestError {
  static {
    this.brand("DivergedError");
  }

  /** Creates the error for a member that differed at log index `index`. */
  constructor(index: number, mayHaveTakenEffect: boolean) {
    const text = `this member has diverged at index ${index}: use another member until this one ` +
      "is rebuilt";
    super("DIVERGED", text, mayHaveTakenEffect);
  }
}

/**
 * The state machine's `apply` threw for this command, as it does on every member. A
 * An in-memory state machine keeps its partial changes.
 * `cause` is the exception. On a session's retry it is a plain `Error` with the same `name`,
 * `message`, `code` and `errcode`, so test `causeCode` instead of its class.
 */
export class ApplyError extends RequestError {
  static {
    this.brand("ApplyError");
  }

  /** The `code` of the exception, if it is a string or a number. The same on a session's retry. */
  readonly causeCode: string | number | undefined;

  /** Creates an error with code `APPLY`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("APPLY", message, true, options);
    const { code } = Object(options?.cause);
    this.causeCode = typeof code === "string" || typeof code === "number" ? code : undefined;
  }
}

/**
 * Reasons why a membership change, leadership transfer or rebuild failed:
 *
 * - `CHANGE_IN_PROGRESS`: another change has not been applied yet. Retry.
 * - `NOT_ACCEPTED`: the leader is not accepting proposals, or the caller is not a member.
 * - `DROPPED`: the change was lost in a leader change.
 * - `ALREADY_MEMBER`: the peer, or another peer on its node, is already a member.
 * - `UNKNOWN_PEER`: the peer is not a member, or the peer to replace is not a voter.
 * - `NOT_A_LEARNER`: the peer to promote is already a voter.
 * - `PEER_ID_USED`: the ID belonged to a removed member.
 * - `NOT_CAUGHT_UP`: the learner is too far behind to be promoted. Retry later.
 * - `OUTCOME_UNKNOWN`: the result of the change was lost. Check the member list before retrying.
 * - `CANNOT_LEAD`: the target of a leadership transfer is a learner, lags or does not respond.
 * - `CANNOT_REBUILD`: the rebuild has no usable source, or has failed. No data was deleted.
 * - `OUTDATED`: a member's finding, or the end of its rebuild, no longer applies. Only logged.
 * - `LAST_VOTER`: no voter would remain.
 * - `QUORUM_AT_RISK`: after the change, too few voters would be active to form a quorum.
 * @ignore
 */
export type MembershipErrorCode =
  | "CHANGE_IN_PROGRESS"
  | "NOT_ACCEPTED"
  | "DROPPED"
  | "ALREADY_MEMBER"
  | "UNKNOWN_PEER"
  | "NOT_A_LEARNER"
  | "PEER_ID_USED"
  | "NOT_CAUGHT_UP"
  | "OUTCOME_UNKNOWN"
  | "CANNOT_LEAD"
  | "CANNOT_REBUILD"
  | "OUTDATED"
  | "LAST_VOTER"
  | "QUORUM_AT_RISK";

/** A membership change failed. `code` gives the reason. */
export class MembershipError extends RequestError<MembershipErrorCode> {
  static {
    this.brand("MembershipError");
  }
}

/** A request or response from another node is malformed or cannot be handled. */
export class NodeRequestError extends RaftError {
  static {
    this.brand("NodeRequestError");
  }

  /** Creates an error with code `NODE_REQUEST`. */
  constructor(message: string) {
    super("NODE_REQUEST", message);
  }
}

/**
 * Reasons why a client session request failed:
 *
 * - `SESSION_EXPIRED`: the session expired, was evicted or closed, or never existed. The outcome of
 *   earlier attempts is unknown. Open a new session.
 * - `SEQUENCE_PASSED`: a late attempt; the client already acknowledged this sequence number.
 * - `SEQUENCE_AHEAD`: the sequence number is too far above the acknowledged one. The command was
 *   not applied.
 * - `RESULT_FORGOTTEN`: the command was applied once, but its result was too large to cache or
 *   cannot be decoded.
 * - `SESSIONS_UNSUPPORTED`: the state machine has no `resultCodec`.
 * @ignore
 */
export type SessionErrorCode =
  | "SESSION_EXPIRED"
  | "SEQUENCE_PASSED"
  | "SEQUENCE_AHEAD"
  | "RESULT_FORGOTTEN"
  | "SESSIONS_UNSUPPORTED";

/**
 * A client session request was rejected, and this attempt had no effect. `mayHaveTakenEffect`
 * refers to earlier attempts with the same sequence number.
 */
export class SessionError extends RequestError<SessionErrorCode> {
  static {
    this.brand("SessionError");
  }
}

/** The requested region is not hosted by this node, or was destroyed during the request. */
export class UnknownRegionError extends RequestError {
  static {
    this.brand("UnknownRegionError");
  }

  /** Creates an error with code `UNKNOWN_REGION`. */
  constructor(regionId: number | undefined, mayHaveTakenEffect = false) {
    const text = regionId === undefined
      ? "this node has no default region: set regionId"
      : `region ${regionId} is not hosted by this node`;
    super("UNKNOWN_REGION", text, mayHaveTakenEffect);
  }
}

/**
 * The state machine failed or broke its contract, and the node has stopped. See `cause`. Throw it
 * from `apply` to stop this member instead of rejecting the command.
 */
export class StateMachineError extends RaftError {
  static {
    this.brand("StateMachineError");
  }

  /** Creates an error with code `STATE_MACHINE`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("STATE_MACHINE", message, options);
  }
}

/** Creates the error for a state machine that returned the wrong number of results. */
export function resultCountError(expected: number, found: number): StateMachineError {
  return new StateMachineError(
    `the state machine must return one result per command: expected ${expected}, found ${found}`,
  );
}

/** The storage threw something other than a `RaftError`, and the node stopped. See `cause`. */
export class StorageFailedError extends RaftError {
  static {
    this.brand("StorageFailedError");
  }

  /** Creates an error with code `STORAGE_FAILED`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("STORAGE_FAILED", message, options);
  }
}

/**
 * Returns the error of a failed storage call as a `RaftError`.
 * @internal
 */
export function storageFailure(cause: unknown): RaftError {
  if (cause instanceof RaftError) return cause;
  return new StorageFailedError(`the storage failed: ${errorMessage(cause)}`, { cause });
}

/** An unexpected exception stopped the node. This indicates a bug. See `cause`. */
export class InternalError extends RaftError {
  static {
    this.brand("InternalError");
  }

  /** Creates an error with code `INTERNAL`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("INTERNAL", message, options);
  }
}

/** The node cannot start because its stored data is inconsistent or conflicts with its options. */
export class RecoveryError extends RaftError {
  static {
    this.brand("RecoveryError");
  }

  /** Creates an error with code `RECOVERY`. */
  constructor(message: string) {
    super("RECOVERY", message);
  }
}

/**
 * Reasons why a node must not participate in its cluster, or create one:
 *
 * - `DISK_LOST`: the node lost the data that held its votes and acknowledged entries.
 * - `HISTORY_CONFLICT`: the node's committed entries differ from its leader's, because the members'
 *   disks were restored to different points in time. Its data is kept.
 * - `REMOVED`: the node was removed from all its regions.
 * - `NOT_AN_INITIAL_MEMBER`: the cluster was already bootstrapped without this node.
 * - `INITIAL_MEMBERS_DIFFER`: the stored initial members differ from the configured ones.
 * - `INITIAL_STATE_DIFFERS`: the state machine does not match the restored backup, or its state
 *   changed during bootstrap.
 * - `CLUSTER_EXISTS`: `initCluster` found an initial member that knows a cluster.
 * - `INIT_REFUSED`: `initCluster` reached no initial member with `autoJoin`, or lacks the
 *   certificate of one.
 * @ignore
 */
export type BootstrapErrorCode =
  | "DISK_LOST"
  | "HISTORY_CONFLICT"
  | "REMOVED"
  | "NOT_AN_INITIAL_MEMBER"
  | "INITIAL_MEMBERS_DIFFER"
  | "INITIAL_STATE_DIFFERS"
  | "CLUSTER_EXISTS"
  | "INIT_REFUSED";

/** The node must not participate in its cluster, or create one. `code` gives the reason. */
export class BootstrapError extends RaftError<BootstrapErrorCode> {
  static {
    this.brand("BootstrapError");
  }
}

/** A log entry cannot be applied because this version does not support its envelope format. */
export class EnvelopeError extends RaftError {
  static {
    this.brand("EnvelopeError");
  }

  /** Creates an error with code `ENVELOPE`. */
  constructor(message: string) {
    super("ENVELOPE", message);
  }
}

/**
 * Reasons why a message was rejected before reaching the Raft core:
 *
 * - `TERM_MISSING`: the message type requires a term, but none is set.
 * - `SENDER_IS_RECEIVER`: a response from the network names the receiver as its sender.
 * - `NOT_LEADING`: a proposal was forwarded to a member that is not the leader.
 * - `STALE_PROPOSAL`: a forwarded proposal is a duplicate or belongs to another term.
 * - `ENVELOPE_UNKNOWN`: a forwarded proposal has a malformed or unknown envelope.
 * - `PEER_ID_USED`: a forwarded change would reuse the ID of a removed member.
 * - `SNAPSHOT_UNSUPPORTED`: a snapshot arrived as a plain message instead of on a snapshot stream.
 * - `VOTER_WITHOUT_LOG`: other members treat this replica as a voter, but it has no log. New
 *   members start as learners, so it must have lost its data. Remove it and add a new member.
 */
export type MessageRejectionCode =
  | "TERM_MISSING"
  | "SENDER_IS_RECEIVER"
  | "NOT_LEADING"
  | "STALE_PROPOSAL"
  | "ENVELOPE_UNKNOWN"
  | "PEER_ID_USED"
  | "SNAPSHOT_UNSUPPORTED"
  | "VOTER_WITHOUT_LOG";

/** The node rejected a message before it reached the Raft core. No state changed. */
export class PeerMessageError extends RaftError<MessageRejectionCode> {
  static {
    this.brand("PeerMessageError");
  }
}

/** Advice for a member whose state cannot be restored. */
export const REPLACE_ADVICE = "replace this member with a new one that has an empty data directory";

/**
 * `DISK_LOST` for a data directory that the other members have refused for good.
 * @internal
 */
export class SupersededError extends BootstrapError {
  static {
    this.brand("SupersededError");
  }

  constructor(message: string) {
    super("DISK_LOST", message);
  }
}
