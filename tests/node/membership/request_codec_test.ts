/** Encoding of membership and bootstrap RPCs. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  MembershipError,
  NodeRequestError,
  NotLeaderError,
  RequestError,
  TimedOutError,
} from "../../../src/node/mod.ts";
import {
  decodeChangeOutcome,
  decodeStatus,
  encodeChangeOutcome,
  encodeChangeRequest,
  readChangeRequest,
  ROLES,
} from "../../../src/node/membership/request_codec.ts";
import type { MemberChange } from "../../../src/node/mod.ts";
import { bootstrapMessage, readBootstrapReport } from "../../../src/node/bootstrap/codec.ts";
import { decodeChangeContext } from "../../../src/node/common/member_list.ts";
import { decodePayload } from "../../../src/node/common/payloads.ts";
import * as pb from "../../../src/proto/generated/raft.ts";

const decodeChangeRequest = (bytes: Uint8Array) =>
  readChangeRequest(decodePayload(pb.PeerRequest, bytes).memberChange!);

test("membership requests round-trip", () => {
  const member = { peerId: 4, nodeId: 40, address: "a:1", becomesVoter: true, replaces: 2 };
  const changes: MemberChange[] = [
    { kind: "add-learner", member },
    { kind: "update", member: { peerId: 4, nodeId: 4, clientAddress: "c:2" } },
    { kind: "promote", peerId: 4 },
    { kind: "remove", peerId: 4, force: true },
    { kind: "swap", removed: 2, promoted: 4 },
  ];
  for (const change of changes) {
    const request = { regionId: 7, change, timeoutMs: 9 };
    assert.deepEqual(decodeChangeRequest(encodeChangeRequest(request)), request);
  }
});

test("status responses round-trip", () => {
  for (const [number, role] of ROLES.entries()) {
    const members = [{ peerId: 1, nodeId: 10, address: "a:1", name: "a" }];
    const status = decodeStatus(pb.MemberStatusResponse.encode({ role: number, members }));
    assert.deepEqual([status.role, status.members], [role, members]);
  }
});

test("membership change results and errors round-trip", () => {
  const result = { index: 8, voters: [1, 2], learners: [4] };
  assert.deepEqual(decodeChangeOutcome(encodeChangeOutcome(result)), result);
  const errors: RequestError[] = [
    new MembershipError("QUORUM_AT_RISK", "too few", false),
    new NotLeaderError(2, 20),
    new TimedOutError("membership change", true),
  ];
  for (const error of errors) {
    assert.throws(
      () => decodeChangeOutcome(encodeChangeOutcome(error)),
      (found) =>
        found instanceof RequestError && found.constructor === error.constructor &&
        found.code === error.code && found.message === error.message &&
        found.mayHaveTakenEffect === error.mayHaveTakenEffect,
    );
  }
  assert.throws(() => decodeChangeOutcome(encodeChangeOutcome(errors[1])), { leaderNodeId: 20 });
});

test("an oversized address is dropped from responses and rejected in requests", () => {
  const address = `${"a".repeat(70_000)}:1`;
  const members = [{ peerId: 1, nodeId: 1, address }, { peerId: 2, nodeId: 2, address: "b:1" }];
  const decoded = decodeStatus(pb.MemberStatusResponse.encode({ members }));
  assert.deepEqual(decoded.members, [{ peerId: 1, nodeId: 1 }, members[1]]);
  const change = { kind: "update", member: members[0] } as const;
  const request = encodeChangeRequest({ regionId: 1, timeoutMs: 1, change });
  assert.throws(() => decodeChangeRequest(request), /addresses must be host:port/);
});

test("malformed requests and responses throw NodeRequestError", () => {
  const change = { regionId: 1, timeoutMs: 1 };
  const unsafeTimeout = Uint8Array.of(0x08, 1, 0x10, ...Array(7).fill(0x80), 0x10);
  for (
    const request of [
      { memberChange: unsafeTimeout },
      { memberChange: change },
      { memberChange: { ...change, promote: {} } },
      { memberChange: { ...change, remove: { force: true } } },
      { memberChange: { ...change, swap: { removed: 1 } } },
      { memberChange: { ...change, addLearner: { peerId: 1, nodeId: 0 } } },
      { memberChange: { regionId: 1, promote: { peerId: 1 } } },
    ]
  ) {
    const bytes = pb.PeerRequest.encode(request);
    assert.throws(() => decodeChangeRequest(bytes), NodeRequestError, JSON.stringify(request));
  }
  for (const response of [{ role: 9 }, { role: 1, members: [{}] }]) {
    assert.throws(() => decodeStatus(pb.MemberStatusResponse.encode(response)), NodeRequestError);
  }
  for (const response of [{}, { result: { index: 1 } }, { result: { voters: [1] } }]) {
    const bytes = pb.MemberChangeResponse.encode(response);
    assert.throws(() => decodeChangeOutcome(bytes), NodeRequestError);
  }
  for (const decode of [decodeChangeRequest, decodeStatus, decodeChangeOutcome]) {
    assert.throws(() => decode(Uint8Array.of(0xff)), NodeRequestError);
  }
});

test("a change error without no_effect may have taken effect", () => {
  const bytes = pb.MemberChangeResponse.encode({ error: { code: "TIMED_OUT" } });
  assert.throws(() => decodeChangeOutcome(bytes), { mayHaveTakenEffect: true });
});

test("bootstrap reports round-trip, and invalid ones are rejected", () => {
  const disk = "a".repeat(32);
  const report = {
    disk,
    origin: "backup",
    initialNodes: [1],
    disks: [[1, disk]],
    isBootstrapped: true,
    states: [{ regionId: 1, digest: "d" }],
    isCallerRemoved: false,
  } as const;
  const sent = (report: Parameters<typeof bootstrapMessage>[0]) =>
    readBootstrapReport(
      pb.BootstrapReport.decode(pb.BootstrapReport.encode(bootstrapMessage(report))),
    );
  for (const response of [report, { ...report, disks: [], isCallerRemoved: true }]) {
    assert.deepEqual(sent(response), response);
  }
  for (
    const invalid of [{ disk: "A".repeat(32) }, { initialNodes: [0] }, {
      disks: [[0, disk]],
    }, { disks: [[1, "x"]] }] as const
  ) {
    assert.throws(() => sent({ ...report, ...invalid }), NodeRequestError);
  }
});

test("change contexts round-trip, and malformed ones are ignored", () => {
  const context = {
    proposer: 1,
    epoch: 2 ** 48 - 1,
    sequence: 3,
    isFinal: false,
    members: [{ peerId: 4, nodeId: 5, address: "a:1" }],
  } as const;
  const bytes = pb.ConfChangeContext.encode(context);
  assert.deepEqual(decodeChangeContext(bytes), context);
  assert.equal(decodeChangeContext(bytes.subarray(0, -1)), undefined);
  assert.equal(decodeChangeContext(pb.ConfChangeContext.encode({ members: [{}] })), undefined);
});
