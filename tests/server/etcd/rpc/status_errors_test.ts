/** Mapping of expected node errors to gRPC statuses. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { statusOfError } from "../../../../src/server/etcd/rpc/status_errors.ts";
import { MembershipError, type MembershipErrorCode } from "../../../../src/node/contract/errors.ts";
import { GrpcStatus } from "../../../../src/server/base/grpc_status.ts";

const { FAILED_PRECONDITION, NOT_FOUND, UNAVAILABLE } = GrpcStatus;

/** Exhaustive by type, because an unmapped code would reach clients as an internal error. */
const CODES: Readonly<Record<MembershipErrorCode, number>> = {
  CHANGE_IN_PROGRESS: UNAVAILABLE,
  NOT_ACCEPTED: UNAVAILABLE,
  DROPPED: UNAVAILABLE,
  ALREADY_MEMBER: FAILED_PRECONDITION,
  UNKNOWN_PEER: NOT_FOUND,
  NOT_A_LEARNER: FAILED_PRECONDITION,
  PEER_ID_USED: FAILED_PRECONDITION,
  NOT_CAUGHT_UP: FAILED_PRECONDITION,
  OUTCOME_UNKNOWN: UNAVAILABLE,
  CANNOT_LEAD: FAILED_PRECONDITION,
  LAST_VOTER: FAILED_PRECONDITION,
  QUORUM_AT_RISK: FAILED_PRECONDITION,
  CANNOT_REBUILD: FAILED_PRECONDITION,
  OUTDATED: FAILED_PRECONDITION,
};

test("every membership error maps to a specific gRPC status", () => {
  for (const [code, expected] of Object.entries(CODES)) {
    const error = new MembershipError(code as MembershipErrorCode, "why", false);
    assert.equal(statusOfError(error, () => true)?.code, expected, code);
  }
});
