import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { WireError } from "../../../../src/proto/mod.ts";
import {
  type Compare,
  decodeCommand,
  encodeCommand,
  type OutcomeSuccess,
  putRequest,
  rangeRequest,
  TXN_DEPTH_MAX,
  type TxnOperation,
  type TxnRequest,
} from "../../../../src/server/kv/mod.ts";
import { RESULT_CODEC } from "../../../../src/server/kv/model/result_codec.ts";
import {
  compares,
  deleteRangeRequests,
  keyValues,
  putRequests,
  rangeRequests,
  txnRequests,
} from "../arbitraries.ts";
import { checkCodec, fieldCodec, normalize, reflect } from "./reflection.ts";
import { bytes } from "../support.ts";

test("KeyValue encoding matches the .proto schema", () =>
  checkCodec({
    name: "mvccpb.KeyValue",
    arbitrary: keyValues,
    codec: pb.KeyValue,
  }));

test("RangeRequest encoding matches the .proto schema", () =>
  checkCodec({
    name: "etcdserverpb.RangeRequest",
    arbitrary: rangeRequests,
    codec: pb.RangeRequest,
  }));

test("PutRequest encoding matches the .proto schema", () =>
  checkCodec({
    name: "etcdserverpb.PutRequest",
    arbitrary: putRequests,
    codec: pb.KVService.Put.request,
  }));

test("DeleteRangeRequest encoding matches the .proto schema", () =>
  checkCodec({
    name: "etcdserverpb.DeleteRangeRequest",
    arbitrary: deleteRangeRequests,
    codec: pb.KVService.DeleteRange.request,
  }));

const OPERAND_FIELDS = ["version", "createRevision", "modRevision", "value", "lease"];

const COMPARE = {
  encode: (compare: Compare) =>
    fieldCodec(pb.KVService.Txn.request, "compare").encode(
      pb.KVService.Txn.request.decode(
        METHODS.txn.request.encode({ compare: [compare], success: [], failure: [] }),
      ).compare[0],
    ),
  decode: (encoded: Uint8Array) =>
    METHODS.txn.request.decode(pb.KVService.Txn.request.encode({ compare: [encoded] })).compare[0],
};

function compareToProto({ operand, ...rest }: Compare): unknown {
  return { ...rest, [OPERAND_FIELDS[rest.target]!]: operand };
}

const OPERATION_FIELDS = {
  range: "requestRange",
  put: "requestPut",
  "delete-range": "requestDeleteRange",
  txn: "requestTxn",
};

function operationToProto(operation: TxnOperation): unknown {
  if (operation.kind === "none") return {};
  const request = operation.kind === "txn" ? txnToProto(operation.request) : operation.request;
  return { [OPERATION_FIELDS[operation.kind]]: request };
}

function txnToProto(request: TxnRequest): unknown {
  return {
    compare: request.compare.map(compareToProto),
    success: request.success.map(operationToProto),
    failure: request.failure.map(operationToProto),
  };
}

test("Compare encoding matches the .proto schema", () =>
  checkCodec({
    name: "etcdserverpb.Compare",
    arbitrary: compares,
    codec: COMPARE,
    toProto: compareToProto,
  }));

test("TxnRequest encoding matches the .proto schema, including nested transactions", () =>
  checkCodec({
    name: "etcdserverpb.TxnRequest",
    arbitrary: txnRequests,
    codec: METHODS.txn.request,
    toProto: txnToProto,
  }));

test("encodeCommand() wraps the request in a versioned envelope", async () => {
  const type = reflect("flaredb.kv.Command");
  const check = (command: Uint8Array, field: string, request: unknown) => {
    const envelope = type.toObject(type.decode(command), { defaults: true, arrays: true });
    assert.deepEqual(
      normalize(envelope),
      normalize({ version: 1, caller: null, [field]: request }),
    );
  };
  await fc.assert(
    fc.property(putRequests, deleteRangeRequests, txnRequests, (put, deletion, txn) => {
      const commands = [
        [encodeCommand("put", put), "put", { kind: "put", request: put }],
        [encodeCommand("delete-range", deletion), "deleteRange", {
          kind: "delete-range",
          request: deletion,
        }],
        [encodeCommand("txn", txn), "txn", { kind: "txn", request: txn }],
      ] as const;
      for (const [command, field, expected] of commands) {
        assert.deepEqual(decodeCommand(command), expected);
        const { request } = expected;
        check(command, field, expected.kind === "txn" ? txnToProto(expected.request) : request);
      }
    }),
  );
});

test("decoders throw only WireError on arbitrary input", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (garbage) => {
      decodeCommand(garbage);
      for (
        const codec of [pb.RangeRequest, pb.KVService.Put.request, METHODS.txn.request, pb.KeyValue]
      ) {
        try {
          codec.decode(garbage);
        } catch (error) {
          assert.ok(error instanceof WireError, String(error));
        }
      }
    }),
    { numRuns: 2_000 },
  );
});

test("a truncated command is rejected", async () => {
  await fc.assert(fc.property(putRequests, (request) => {
    const command = encodeCommand("put", request);
    for (let length = 0; length < Math.min(command.length, 200); length++) {
      const decoded = decodeCommand(command.subarray(0, length));
      assert.equal(decoded.kind, "rejected");
    }
  }));
});

test("unknown fields of any wire type are skipped", () => {
  const known = putRequest({ key: bytes("a"), value: bytes("b") });
  const unknown = [
    [15 << 3 | 0, 0xff, 0x01],
    [15 << 3 | 1, 1, 2, 3, 4, 5, 6, 7, 8],
    [15 << 3 | 2, 2, 9, 9],
    [15 << 3 | 5, 1, 2, 3, 4],
    [1 << 3 | 0, 7],
  ].flat();
  const message = Uint8Array.from([
    ...unknown,
    ...pb.KVService.Put.request.encode(known),
    ...unknown,
  ]);
  assert.deepEqual(pb.KVService.Put.request.decode(message), known);
});

test("an integer above 2^53-1 is rejected in a field that must be exact", () => {
  const type = reflect("mvccpb.KeyValue");
  const message = type.encode(type.fromObject({ modRevision: "9007199254740992" })).finish();
  assert.throws(() => pb.KeyValue.decode(message), {
    code: "WIRE_INTEGER_RANGE",
    message: /KeyValue.modRevision as it must be an integer .*: found 9007199254740992/,
  });
});

test("limits and revisions are clamped to the safe integer range", () => {
  const type = reflect("etcdserverpb.RangeRequest");
  const message = type.encode(type.fromObject({
    limit: "9223372036854775807",
    maxModRevision: "9223372036854775807",
    revision: "-9223372036854775808",
  })).finish();
  const request = pb.RangeRequest.decode(message);
  assert.equal(request.limit, Number.MAX_SAFE_INTEGER);
  assert.equal(request.maxModRevision, Number.MAX_SAFE_INTEGER);
  assert.equal(request.revision, Number.MIN_SAFE_INTEGER);
});

test("encoding an unsafe integer throws and leaves the encoder usable", () => {
  for (const value of [0.5, Number.NaN, 2 ** 53, Number.POSITIVE_INFINITY]) {
    assert.throws(() => pb.KeyValue.encode({ key: bytes("a"), version: value }), {
      code: "WIRE_INTEGER_RANGE",
    });
  }
  assert.throws(() => pb.KeyValue.encode({ key: bytes("a"), lease: 2n ** 64n }), {
    code: "WIRE_INTEGER_RANGE",
  });
  assert.equal(pb.KeyValue.encode({}).length, 0);
});

test("a compare operand that does not match its target fails to encode and decodes as empty", () => {
  const compare = { result: 0, target: 3, key: bytes("a"), rangeEnd: bytes(""), operand: 5 };
  assert.throws(() => COMPARE.encode(compare), { code: "WIRE_NOT_ENCODABLE" });
  const type = reflect("etcdserverpb.Compare");
  const message = type.encode(type.fromObject({ target: 3, version: 5 })).finish();
  assert.deepEqual(COMPARE.decode(message).operand, bytes(""));
});

test("transactions above the nesting limit are rejected", () => {
  const put = { kind: "put", request: putRequest({ key: bytes("a") }) } as const;
  let request: TxnRequest = { compare: [], success: [put], failure: [] };
  for (let depth = 1; depth < TXN_DEPTH_MAX; depth++) {
    request = { compare: [], success: [{ kind: "txn", request }], failure: [] };
  }
  assert.equal(decodeCommand(encodeCommand("txn", request)).kind, "txn");
  const deeper = encodeCommand("txn", nest(request, 1));
  assert.deepEqual(decodeCommand(deeper), {
    kind: "rejected",
    reason: "malformed-command",
    message: "cannot decode TxnRequest.success as messages must be nested at most 259 deep",
  });
  const empty = nest({ compare: [], success: [], failure: [] }, TXN_DEPTH_MAX);
  assert.deepEqual(decodeCommand(encodeCommand("txn", empty)), {
    kind: "rejected",
    reason: "malformed-command",
    message: "cannot decode transaction: nested deeper than 129",
  });
});

test("the outcome of the deepest transaction can be cached in a session", () => {
  const previous = {
    revision: 1,
    sequence: 1,
    base: 1,
    request: rangeRequest({ key: bytes("a") }),
  };
  let outcome: OutcomeSuccess = { kind: "delete-range", revision: 2, deleted: 1, previous };
  for (let depth = 0; depth < TXN_DEPTH_MAX; depth++) {
    outcome = { kind: "txn", revision: 2, succeeded: true, outcomes: [outcome] };
  }
  assert.deepEqual(RESULT_CODEC.decode(RESULT_CODEC.encode(outcome)), outcome);
});

function nest(request: TxnRequest, levels: number): TxnRequest {
  if (levels === 0) return request;
  return nest({ compare: [], success: [{ kind: "txn", request }], failure: [] }, levels - 1);
}

test("decodeCommand() reports an unknown version even if the request does not parse", () => {
  const command = decodeCommand(pb.Command.encode({ version: 2, put: Uint8Array.of(0xff) }));
  assert.equal(command.kind === "rejected" && command.reason, "unknown-command-version");
});

test("decodeCommand() decides by the agreed version, not by the release", () => {
  const command = Uint8Array.of(...encodeCommand("compact", { revision: 1 }), 8, 2);
  assert.equal(decodeCommand(command, 1).kind, "rejected");
  assert.equal(decodeCommand(command, 2).kind, "compact");
});

test("decodeCommand() copies the keys of a permission out of the log entry", () => {
  const permission = { type: 1, key: bytes("a"), rangeEnd: bytes("b") };
  const request = { method: "RoleGrantPermission", request: { name: "r", permission } } as const;
  const entry = encodeCommand("auth", request);
  const command = decodeCommand(entry);
  entry.fill(0);
  assert.deepEqual(command, { kind: "auth", request });
});
