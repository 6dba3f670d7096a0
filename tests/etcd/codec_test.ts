import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  DELETE_RANGE_RESPONSE,
  NO_HEADER,
  PUT_RESPONSE,
  RANGE_RESPONSE,
  TXN_RESPONSE,
  writeResponse,
} from "../../src/etcd/codec.ts";
import type { ResponseHeader, ResponseOperation, TxnResponse } from "../../src/etcd/mod.ts";
import { ENUMS, MESSAGES, METHODS } from "../../src/etcd/descriptors.ts";
import { readDescriptors } from "../../scripts/descriptors.ts";
import { decode, ProtoWriter } from "../../src/base/protobuf/mod.ts";
import { keyValues } from "../kv/arbitraries.ts";
import { checkCodec, record, someIds, someNumbers } from "../kv/reflection.ts";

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
const putResponses = record({
  header: headers,
  prevKv: fc.option(keyValues, { nil: undefined }),
});
const deleteRangeResponses = record({
  header: headers,
  deleted: someNumbers,
  prevKvs: pairs,
});
test("RangeResponse is encoded as the .proto says", () =>
  checkCodec({
    name: "etcdserverpb.RangeResponse",
    arbitrary: rangeResponses,
    write: (writer, response) => writeResponse(writer, { kind: "range", response }),
    read: RANGE_RESPONSE.read,
  }));

test("a large response is encoded in pieces that are short, and is the same bytes", () => {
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
  const txn = { header: NO_HEADER, succeeded: true, responses: [nested, nested] };
  const writer = new ProtoWriter();
  let [written, longest] = [0, 0];
  for (const _ of writeResponse(writer, { kind: "txn", response: txn })!) {
    longest = Math.max(longest, writer.written - written);
    written = writer.written;
  }
  assert.ok(longest < 400_000, `a piece has ${longest} bytes`);
  const parts = writer.parts();
  assert.ok(parts.every((part) => part.length < 800_000), "no part grows with the response");
  const joined = writer.finish();
  assert.deepEqual(Buffer.concat(parts), Buffer.from(joined));
  assert.deepEqual(decode(TXN_RESPONSE, joined), txn);
});

test("PutResponse is encoded as the .proto says", () =>
  checkCodec({
    name: "etcdserverpb.PutResponse",
    arbitrary: putResponses,
    write: (writer, response) => writeResponse(writer, { kind: "put", response }),
    read: PUT_RESPONSE.read,
  }));

test("DeleteRangeResponse is encoded as the .proto says", () =>
  checkCodec({
    name: "etcdserverpb.DeleteRangeResponse",
    arbitrary: deleteRangeResponses,
    write: (writer, response) => writeResponse(writer, { kind: "delete-range", response }),
    read: DELETE_RANGE_RESPONSE.read,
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

test("TxnResponse is encoded as the .proto says", () =>
  checkCodec({
    name: "etcdserverpb.TxnResponse",
    arbitrary: txn,
    write: (writer, response) => writeResponse(writer, { kind: "txn", response }),
    read: TXN_RESPONSE.read,
    toProto: txnToProto,
  }));

test("a response without a header reads as one from nobody", () => {
  const header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
  assert.deepEqual(decode(PUT_RESPONSE, new Uint8Array(0)).header, header);
  assert.deepEqual(NO_HEADER, header);
});

test("the descriptors are those of the .proto files", () => {
  assert.deepEqual({ MESSAGES, ENUMS, METHODS }, readDescriptors(), "run: deno task descriptors");
});
