/** The API's codecs agree with plain protobufjs reflection over the .proto files. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type protobuf from "protobufjs";
import { type MessageCodec, METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import {
  fieldCodec,
  reflect,
  reflectMethod,
  someIds,
  someLeases,
} from "../../kv/model/reflection.ts";

// Transactions and watches have tests of their own.
const { auth, txn: _, sessionTxn: __, watch: ___, ...others } = METHODS;

const CODECS = new Map<string, MessageCodec<unknown>>([
  ["flaredb.kv.Login", fieldCodec(pb.Command, "login")],
  ["flaredb.kv.AuthState", pb.AuthState],
  ["flaredb.kv.User", pb.User],
  ["flaredb.kv.Role", pb.Role],
]);
for (const method of [...Object.values(others), ...Object.values(auth)]) {
  const [request, response] = reflectMethod(method.path);
  CODECS.set(request, method.request).set(response, method.response);
}

/** Opaque 64-bit values, listed here so that a missing `jstype` option fails the test. */
const EXACT = /^(ID|lease|clusterId|memberId|memberID|targetID|leader|replaces)$/;

/** Sub-messages that decode as defaults when absent, and so do not round-trip as absent. */
const CERTIFICATE_REVISION = /^(header|member|position|request)$/;

for (const [name, codec] of CODECS) {
  test(`${name} encoding matches the .proto`, async () => {
    const type = reflect(name);
    await fc.assert(
      fc.property(arbitraryMessage(type), (value) => {
        const theirs = type.encode(type.fromObject(value)).finish();
        const ours = codec.encode(codec.decode(theirs));
        const plain = (bytes: Uint8Array) =>
          type.toObject(type.decode(bytes), { longs: String, bytes: String });
        assert.deepEqual(plain(ours), plain(theirs));
      }),
      { numRuns: 30 },
    );
  });
}

/** Generates protobufjs messages of a type. Fields decoded as `number` get safe integers. */
function arbitraryMessage(type: protobuf.Type): fc.Arbitrary<Record<string, unknown>> {
  return fc.record(
    Object.fromEntries(
      type.fieldsArray.map((field) => {
        const element = valueOf(field, EXACT.test(field.name));
        return [field.name, field.repeated ? fc.array(element, { maxLength: 3 }) : element];
      }),
    ),
    {
      requiredKeys: Object.keys(type.fields).filter((name) => CERTIFICATE_REVISION.test(name)),
      noNullPrototype: true,
    },
  );
}

function valueOf(field: protobuf.Field, isExact: boolean): fc.Arbitrary<unknown> {
  const { type, resolvedType } = field.resolve();
  if (resolvedType !== null && "values" in resolvedType) {
    return fc.constantFrom(...Object.values(resolvedType.values));
  }
  if (resolvedType !== null) return arbitraryMessage(resolvedType as protobuf.Type);
  if (type === "string") return fc.string({ unit: "grapheme" });
  if (type === "bytes") return fc.uint8Array({ maxLength: 20 });
  if (type === "bool") return fc.boolean();
  if (type === "int64" && isExact) return someLeases.map(String);
  if (type === "uint64" && isExact) return someIds.map(String);
  return fc.nat();
}
