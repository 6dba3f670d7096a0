/**
 * gRPC error statuses of the server, using etcd's codes and messages where they exist.
 *
 * @module
 */

import { GrpcStatus, type GrpcStatusName, type StatusError } from "../../base/grpc_status.ts";

/** Error statuses that the server can return, by name. */
export const EtcdStatus = statusesOf({
  INVALID_ARGUMENT: {
    keyNotProvided: "etcdserver: key is not provided",
    keyNotFound: "etcdserver: key not found",
    valueProvided: "etcdserver: value is provided",
    leaseProvided: "etcdserver: lease is provided",
    tooManyOperations: "etcdserver: too many operations in txn request",
    duplicateKey: "etcdserver: duplicate key given in txn request",
    invalidSortOption: "etcdserver: invalid sort option",
    requestTooLarge: "etcdserver: request is too large",
    wrongDowngradeVersion: "etcdserver: wrong downgrade target version format",
    invalidDowngradeVersion: "etcdserver: invalid downgrade target version",
    memberBadUrls: "etcdserver: given member URLs are invalid",
  },
  RESOURCE_EXHAUSTED: {
    tooMuchKept: "flaredb: the transaction rewrites too much data with ignore_value: split it, " +
      "or raise --max-ignore-value-bytes (ignoreValueBytesMax)",
    tooMuchCompared: "flaredb: the transaction compares too much data: compare fewer keys, or " +
      "revisions instead of values",
    tooManyLeases: "flaredb: too many leases: revoke unused ones, or attach several keys to one",
    tooManyAlarms: "flaredb: too many alarms: disarm some first",
    authFull: "flaredb: too many users, roles and permissions: delete unused ones",
    responseTooLarge: "flaredb: the response is too large: use limit, or raise " +
      "--max-response-bytes (responseBytesMax); any writes in the request were applied",
    noSpace: "etcdserver: mvcc: database space exceeded",
    tooManyRequests: "etcdserver: too many requests",
  },
  NOT_FOUND: {
    leaseNotFound: "etcdserver: requested lease not found",
    memberNotFound: "etcdserver: member not found",
  },
  FAILED_PRECONDITION: {
    leaseExists: "etcdserver: lease already exists",
    memberIdExists: "etcdserver: member ID already exist",
    peerUrlExists: "etcdserver: Peer URLs already exists",
    memberNotLearner: "etcdserver: can only promote a learner member",
    learnerNotReady: "etcdserver: can only promote a learner member which is in sync with leader",
    notEnoughStarted: "etcdserver: re-configuration failed due to not enough started members",
    badLeaderTransferee: "etcdserver: bad leader transferee",
    sessionExpired: "flaredb: client session not found: it expired, was closed, or never existed",
    sessionPassed: "flaredb: the client session has acknowledged this sequence number",
    sessionAhead: "flaredb: the sequence number is too far ahead of the last acknowledged write",
    resultForgotten:
      "flaredb: the write took effect, but its response is too large or no longer available",
  },
  OUT_OF_RANGE: {
    leaseTtlTooLarge: "etcdserver: too large lease TTL",
    compacted: "etcdserver: mvcc: required revision has been compacted",
    futureRevision: "etcdserver: mvcc: required revision is a future revision",
  },
  DATA_LOSS: { corruptCluster: "etcdserver: corrupt cluster" },
  UNAVAILABLE: {
    changeInFlight: "etcdserver: another membership change is in progress",
    unhealthy: "etcdserver: unhealthy cluster",
    noLeader: "etcdserver: no leader",
    notLeader: "etcdserver: not leader",
    leaderChanged: "etcdserver: leader changed",
    timedOut: "etcdserver: request timed out",
    stopped: "etcdserver: server stopped",
  },
  UNIMPLEMENTED: { sessionsUnsupported: "flaredb: client sessions are not supported" },
  CANCELLED: { cancelled: "etcdserver: request canceled" },
});

/** Converts messages grouped by gRPC code into statuses keyed by name. */
export function statusesOf<Texts extends Partial<Record<GrpcStatusName, Record<string, string>>>>(
  texts: Texts,
): Readonly<Record<{ [Code in keyof Texts]: keyof Texts[Code] }[keyof Texts], StatusError>> {
  const statuses = Object.entries(texts).flatMap(([code, named]) =>
    Object.entries(named).map(([name, details]) => {
      return [name, { code: GrpcStatus[code as GrpcStatusName], details }];
    })
  );
  return Object.fromEntries(statuses);
}
