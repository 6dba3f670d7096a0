/**
 * What the server answers when it cannot do what was asked: etcd's texts with etcd's codes, from
 * failures of the store and errors of the node.
 *
 * @module
 */

import { GrpcStatus, type StatusError } from "../../grpc/status.ts";
import { KvAccessError, type KvFailure } from "../../kv/mod.ts";
import { type Logger, RaftError } from "../../raft/mod.ts";
import { AUTH_STATUS } from "../api/auth_statuses.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { ReadTimeout } from "./read_scheduler.ts";

/** What a command that the store refused is answered with. */
export function statusOfFailure(failure: KvFailure): StatusError {
  return FAILURES[failure.reason] ??
    { code: GrpcStatus.INTERNAL, details: `etcdserver: ${failure.message}` };
}

/** The statuses by the reasons of the store, except where its own text says more. */
const FAILURES: Readonly<Partial<Record<KvFailure["reason"], StatusError>>> = {
  ...AUTH_STATUS,
  "key-not-provided": EtcdStatus.keyNotProvided,
  "key-not-found": EtcdStatus.keyNotFound,
  "lease-not-found": EtcdStatus.leaseNotFound,
  "lease-exists": EtcdStatus.leaseExists,
  "no-space": EtcdStatus.noSpace,
  "corrupt": EtcdStatus.corruptCluster,
  "compacted": EtcdStatus.compacted,
  "future-revision": EtcdStatus.futureRevision,
  "too-many-compared": EtcdStatus.comparesTooMuch,
};

/**
 * What an error of a proposal, a barrier or a read is answered with; undefined when it is none that a
 * client may know of.
 *
 * @param knowsLeader whether the member knows a leader: without one, that is why it took too long.
 */
export function statusOfError(error: unknown, knowsLeader: () => boolean): StatusError | undefined {
  if (error instanceof ReadTimeout) return EtcdStatus.timedOut;
  if (error instanceof KvAccessError) return AUTH_STATUS[error.reason];
  if (!(error instanceof RaftError)) return undefined;
  const details = error.message;
  switch (error.code) {
    case "KV_READ_INTERRUPTED":
      return { code: GrpcStatus.UNAVAILABLE, details: `etcdserver: ${details}` };
    case "TIMED_OUT":
      return !mayHaveTakenEffect(error) && !knowsLeader()
        ? EtcdStatus.noLeader
        : EtcdStatus.timedOut;
    case "INVALID_CONFIG":
      return { code: GrpcStatus.INVALID_ARGUMENT, details: `flaredb: ${details}` };
    default:
      return ERRORS[error.code];
  }
}

/** The statuses by the codes of errors, where the code says enough. */
const ERRORS: Readonly<Partial<Record<string, StatusError>>> = {
  KV_COMPACTED: EtcdStatus.compacted,
  KV_FUTURE_REVISION: EtcdStatus.futureRevision,
  KV_RESPONSE_TOO_LARGE: EtcdStatus.responseTooLarge,
  NOT_LEADER: EtcdStatus.notLeader,
  DROPPED: EtcdStatus.leaderChanged,
  PROPOSAL_DROPPED: EtcdStatus.leaderChanged,
  UNKNOWN_PEER: EtcdStatus.memberNotFound,
  ALREADY_MEMBER: EtcdStatus.memberIdExists,
  PEER_ID_USED: EtcdStatus.memberIdExists,
  NOT_A_LEARNER: EtcdStatus.memberNotLearner,
  NOT_CAUGHT_UP: EtcdStatus.learnerNotReady,
  LAST_VOTER: EtcdStatus.notEnoughStarted,
  QUORUM_AT_RISK: EtcdStatus.notEnoughStarted,
  CHANGE_UNDER_WAY: EtcdStatus.changeInFlight,
  NOT_TAKEN: EtcdStatus.changeInFlight,
  OUTCOME_UNKNOWN: EtcdStatus.timedOut,
  OVERLOADED: EtcdStatus.tooManyRequests,
  COMMAND_TOO_LARGE: EtcdStatus.requestTooLarge,
  CANCELLED: EtcdStatus.cancelled,
  STOPPED: EtcdStatus.stopped,
  KV_CLOSED: EtcdStatus.stopped,
  SESSION_EXPIRED: EtcdStatus.sessionExpired,
  SEQUENCE_PASSED: EtcdStatus.sessionPassed,
  SEQUENCE_AHEAD: EtcdStatus.sessionAhead,
  RESULT_FORGOTTEN: EtcdStatus.resultForgotten,
  SESSIONS_UNSUPPORTED: EtcdStatus.sessionsUnsupported,
};

function mayHaveTakenEffect(error: RaftError): boolean {
  return (error as { mayHaveTakenEffect?: unknown }).mayHaveTakenEffect !== false;
}

/**
 * Answers for errors that clients are told nothing of, as their texts may hold paths and queries: a number,
 * under which the log has the rest.
 */
export class InternalErrors {
  readonly #logger: Logger;
  #count = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Logs an error, and returns what to answer. */
  status(error: unknown): StatusError {
    const name = `internal error ${++this.#count}`;
    this.#logger.error(`${name}: ${error instanceof Error ? error.stack : error}`);
    const details = `etcdserver: ${name}; the log of this member says more`;
    return { code: GrpcStatus.UNKNOWN, details };
  }
}
