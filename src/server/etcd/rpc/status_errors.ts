/**
 * Maps store failures and node errors to etcd's gRPC codes and messages.
 *
 * @module
 */

import { KvAccessError, type KvFailure } from "../../kv/mod.ts";
import { RaftError } from "../../../api/raft.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { ReadTimeout } from "../reads/read_scheduler.ts";
import { GRPC_STATUS_NAMES, GrpcStatus, type StatusError } from "../../base/grpc_status.ts";

/** gRPC status names in Go's spelling, such as `InvalidArgument`. */
export const GO_STATUS_NAMES: readonly string[] = GRPC_STATUS_NAMES.map((name) =>
  name === "OK" ? name : name === "CANCELLED" ? "Canceled" : name.toLowerCase()
    .replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())
);

/** Returns the gRPC status for a command that the store rejected. */
export function statusOfFailure(failure: KvFailure): StatusError {
  return FAILURES[failure.reason] ??
    { code: GrpcStatus.INTERNAL, details: `etcdserver: ${failure.message}` };
}

/** gRPC status for each store failure. Unlisted failures use the store's own message. */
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
  "too-much-kept": EtcdStatus.tooMuchKept,
  "too-much-compared": EtcdStatus.tooMuchCompared,
  "too-many-leases": EtcdStatus.tooManyLeases,
  "too-many-alarms": EtcdStatus.tooManyAlarms,
  "auth-full": EtcdStatus.authFull,
};

/**
 * Returns the gRPC status for a failed proposal, read barrier or read. Returns undefined for
 * internal errors, which must not reach clients.
 *
 * @param knowsLeader whether the member has a leader. If not, a timeout that had no effect is
 * reported as "no leader".
 */
export function statusOfError(error: unknown, knowsLeader: () => boolean): StatusError | undefined {
  if (error instanceof ReadTimeout) return EtcdStatus.timedOut;
  if (error instanceof KvAccessError) return AUTH_STATUS[error.reason];
  if (!(error instanceof RaftError)) return undefined;
  const details = error.message;
  switch (error.code) {
    case "BACKUP_INTERRUPTED":
    case "KV_READ_INTERRUPTED":
      return { code: GrpcStatus.UNAVAILABLE, details: `etcdserver: ${details}` };
    case "TIMED_OUT":
      return !mayHaveTakenEffect(error) && !knowsLeader()
        ? EtcdStatus.noLeader
        : EtcdStatus.timedOut;
    case "DIVERGED":
      return { code: GrpcStatus.UNAVAILABLE, details: `flaredb: ${details}` };
    case "CANNOT_REBUILD":
    case "OUTDATED":
      return { code: GrpcStatus.FAILED_PRECONDITION, details: `flaredb: ${details}` };
    case "INVALID_CONFIG":
      return { code: GrpcStatus.INVALID_ARGUMENT, details: `flaredb: ${details}` };
    default:
      return ERRORS[error.code];
  }
}

/** gRPC status for each error code that needs no further context. */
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
  CANNOT_LEAD: EtcdStatus.badLeaderTransferee,
  LAST_VOTER: EtcdStatus.notEnoughStarted,
  QUORUM_AT_RISK: EtcdStatus.notEnoughStarted,
  CHANGE_IN_PROGRESS: EtcdStatus.changeInFlight,
  NOT_ACCEPTED: EtcdStatus.changeInFlight,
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
