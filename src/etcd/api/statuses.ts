/**
 * The statuses that a server of etcd gives, with its codes and texts; those of sessions are our own.
 *
 * @module
 */

import { GrpcStatus, type GrpcStatusName, type StatusError } from "../../grpc/status.ts";

/** What the statuses of this server say, by their codes. */
export const ETCD_STATUS_TEXTS = {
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
    responseTooLarge: "flaredb: the answer is too large: use limit",
    comparesTooMuch: "flaredb: the comparisons of a transaction that writes cover too many keys",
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
    sessionExpired: "flaredb: client session not found: it expired, was closed, or never was",
    sessionPassed: "flaredb: the client session has acknowledged this sequence number",
    sessionAhead: "flaredb: the sequence number is too far above what is acknowledged",
    resultForgotten: "flaredb: the write took effect, and its answer was too large to be kept",
  },
  OUT_OF_RANGE: {
    leaseTtlTooLarge: "etcdserver: too large lease TTL",
    compacted: "etcdserver: mvcc: required revision has been compacted",
    futureRevision: "etcdserver: mvcc: required revision is a future revision",
  },
  DATA_LOSS: { corruptCluster: "etcdserver: corrupt cluster" },
  UNAVAILABLE: {
    changeInFlight: "etcdserver: another change of the members is under way",
    noLeader: "etcdserver: no leader",
    notLeader: "etcdserver: not leader",
    leaderChanged: "etcdserver: leader changed",
    timedOut: "etcdserver: request timed out",
    stopped: "etcdserver: server stopped",
  },
  UNIMPLEMENTED: { sessionsUnsupported: "flaredb: client sessions are not supported" },
  CANCELLED: { cancelled: "etcdserver: request canceled" },
} as const;

/** Why etcd refuses a request, as far as this server does too. */
export type EtcdStatusName = {
  [Code in keyof typeof ETCD_STATUS_TEXTS]: keyof (typeof ETCD_STATUS_TEXTS)[Code];
}[keyof typeof ETCD_STATUS_TEXTS];

/** The statuses of etcd that this server gives. */
export const EtcdStatus: Readonly<Record<EtcdStatusName, StatusError>> = statusesOf(
  ETCD_STATUS_TEXTS,
);

/** Statuses by their names. @param texts what they say, by their codes. */
export function statusesOf<Name extends string>(
  texts: Readonly<Partial<Record<GrpcStatusName, Readonly<Partial<Record<Name, string>>>>>>,
): Readonly<Record<Name, StatusError>> {
  const statuses = Object.entries(texts).flatMap(([code, named]) =>
    Object.entries(named).map(([name, details]) => {
      return [name, { code: GrpcStatus[code as GrpcStatusName], details }];
    })
  );
  return Object.fromEntries(statuses);
}
