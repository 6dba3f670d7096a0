import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeResponse } from "../../../../src/server/etcd/protocol/codec.ts";
import { EtcdStatus } from "../../../../src/server/etcd/protocol/statuses.ts";
import { withTxnLimit } from "../../../../src/server/etcd/services/validation.ts";
import { METHODS, REQUEST_ELEMENTS_MAX } from "../../../../src/server/etcd/protocol/methods.ts";
import type {
  ResponseHeader,
  ResponseOperation,
  TxnResponse,
} from "../../../../src/server/etcd/mod.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { keyValues } from "../../kv/arbitraries.ts";
import { checkCodec, record, someIds, someNumbers } from "../../kv/model/reflection.ts";

const NO_HEADER = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

function encodeAll(operation: ResponseOperation) {
  const encoding = encodeResponse(operation);
  for (let steps = 1;; steps++) {
    const step = encoding.next();
    if (step.done) return { chunks: step.value, steps };
  }
}

const headers: fc.Arbitrary<ResponseHeader> = record({
  clusterId: someIds,
  memberId: someIds,
  revision: someNumbers,
  raftTerm: someNumbers,
});
const pairs = fc.array(keyValues, { maxLength: 4 });

const rangeResponses = record({
  header: headers,
  kvs: pairs,
  more: fc.boolean(),
  count: someNumbers,
});
const putResponses = fc.oneof(
  record({ header: headers }),
  record({ header: headers, prevKv: keyValues }),
);
const deleteRangeResponses = record({
  header: headers,
  deleted: someNumbers,
  prevKvs: pairs,
});
test("RangeResponse encoding matches the .proto", () =>
  checkCodec({
    name: "etcdserverpb.RangeResponse",
    arbitrary: rangeResponses,
    codec: {
      encode: (response) => Buffer.concat(encodeAll({ kind: "range", response }).chunks),
      decode: (bytes) => pb.RangeResponse.decode(bytes),
    },
  }));

test("a large response is encoded in small chunks that concatenate to the same bytes", () => {
  const pair = (i: number) => ({
    key: new TextEncoder().encode(`key-${i}`),
    value: new Uint8Array(i % 10 === 0 ? 100_000 : 10).fill(i),
    createRevision: 2,
    modRevision: i + 2,
    version: i + 1,
    lease: 0n,
  });
  const kvs = Array.from({ length: 2_000 }, (_, i) => pair(i));
  const response = { header: NO_HEADER, kvs, more: false, count: kvs.length };
  const nested = { kind: "range", response } as const;
  const deletion = { header: NO_HEADER, deleted: kvs.length, prevKvs: kvs };
  const inner: TxnResponse = {
    header: NO_HEADER,
    succeeded: false,
    responses: [{ kind: "none" }, { kind: "delete-range", response: deletion }],
  };
  const txn: TxnResponse = {
    header: NO_HEADER,
    succeeded: true,
    responses: [nested, { kind: "txn", response: inner }],
  };
  const { chunks, steps } = encodeAll({ kind: "txn", response: txn });
  assert.ok(chunks.every((chunk) => chunk.length < 400_000), "no chunk grows with the response");
  assert.ok(steps >= chunks.filter((chunk) => chunk.length > 1_000).length, "it yields per chunk");
  const joined = Buffer.concat(chunks);
  assert.ok(joined.equals(METHODS.txn.response.encode(txn)));
  assert.deepEqual(METHODS.txn.response.decode(joined), txn);
});

test("PutResponse encoding matches the .proto", () =>
  checkCodec({
    name: "etcdserverpb.PutResponse",
    arbitrary: putResponses,
    codec: {
      encode: (response) => Buffer.concat(encodeAll({ kind: "put", response }).chunks),
      decode: (bytes) => pb.PutResponse.decode(bytes),
    },
  }));

test("DeleteRangeResponse encoding matches the .proto", () =>
  checkCodec({
    name: "etcdserverpb.DeleteRangeResponse",
    arbitrary: deleteRangeResponses,
    codec: {
      encode: (response) => Buffer.concat(encodeAll({ kind: "delete-range", response }).chunks),
      decode: (bytes) => pb.DeleteRangeResponse.decode(bytes),
    },
  }));

const { txn } = fc.letrec<{ txn: TxnResponse; operation: ResponseOperation }>((tie) => ({
  operation: fc.oneof(
    { maxDepth: 2 },
    fc.constant({ kind: "none" as const }),
    record({ kind: fc.constant("range" as const), response: rangeResponses }),
    record({ kind: fc.constant("put" as const), response: putResponses }),
    record({ kind: fc.constant("delete-range" as const), response: deleteRangeResponses }),
    record({ kind: fc.constant("txn" as const), response: tie("txn") }),
  ) as fc.Arbitrary<ResponseOperation>,
  txn: record({
    header: headers,
    succeeded: fc.boolean(),
    responses: fc.array(tie("operation"), { maxLength: 3 }),
  }),
}));

const OPERATION_FIELDS = {
  range: "responseRange",
  put: "responsePut",
  "delete-range": "responseDeleteRange",
  txn: "responseTxn",
};

function txnToProto(response: TxnResponse): unknown {
  const responses = response.responses.map((operation) => {
    if (operation.kind === "none") return {};
    const { kind } = operation;
    const inner = kind === "txn" ? txnToProto(operation.response) : operation.response;
    return { [OPERATION_FIELDS[kind]]: inner };
  });
  return { ...response, responses };
}

test("TxnResponse encoding matches the .proto", () =>
  checkCodec({
    name: "etcdserverpb.TxnResponse",
    arbitrary: txn,
    codec: {
      encode: (response) => Buffer.concat(encodeAll({ kind: "txn", response }).chunks),
      decode: (bytes) => METHODS.txn.response.decode(bytes),
    },
    toProto: txnToProto,
  }));

test("a missing response header decodes as zeros", () => {
  const header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
  assert.deepEqual(pb.PutResponse.decode(new Uint8Array(0)).header, header);
});

test("decoding a transaction stops at the first excess operation with etcd's error", () => {
  const { request } = withTxnLimit(METHODS.txn, 2);
  const session = withTxnLimit(METHODS.sessionTxn, 2).request;
  const full = { compare: [{}, {}], success: [{}, {}], failure: [{}, {}] };
  assert.equal(request.decode(pb.KVService.Txn.request.encode(full)).failure.length, 2);
  // The operation beyond the limit is malformed, which proves that it is never decoded.
  const excess = { ...full, failure: [{}, { requestTxn: { success: [Uint8Array.of(0xff)] } }] };
  const expected = { status: EtcdStatus.tooManyOperations };
  assert.throws(() => request.decode(pb.KVService.Txn.request.encode(excess)), expected);
  assert.throws(
    () => session.decode(pb.SessionsService.Txn.request.encode({ request: excess })),
    expected,
  );
});

test("the transaction limit can exceed REQUEST_ELEMENTS_MAX", () => {
  const count = REQUEST_ELEMENTS_MAX + 1;
  const bytes = pb.KVService.Txn.request.encode({ success: Array(count).fill({}) });
  assert.equal(withTxnLimit(METHODS.txn, count).request.decode(bytes).success.length, count);
});

test("other requests have at most REQUEST_ELEMENTS_MAX list elements", () => {
  const decode = (count: number) =>
    METHODS.memberAdd.request.decode(
      pb.ClusterService.MemberAdd.request.encode({ peerUrls: Array(count).fill("") }),
    );
  assert.equal(decode(REQUEST_ELEMENTS_MAX).peerUrls.length, REQUEST_ELEMENTS_MAX);
  assert.throws(() => decode(REQUEST_ELEMENTS_MAX + 1), { code: "WIRE_LIMIT" });
});
