/** The messages that are tables of fields are what the .proto files say, field by field. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type protobuf from "protobufjs";
import { decode, encode, type Field, type MessageCodec } from "../../src/base/protobuf/mod.ts";
import { type ApiMethod, METHODS } from "../../src/etcd/methods.ts";
import { AUTH_STATE, LOGIN, ROLE, USER } from "../../src/kv/mod.ts";
import { reflect, reflectMethod, someIds, someLeases } from "../kv/reflection.ts";

type Table = MessageCodec<unknown> & { readonly fields?: Readonly<Record<string, Field<unknown>>> };

// Transactions have tests of their own.
const { auth, txn: _, sessionTxn: __, ...others } = METHODS;

/** The tables, and the message of the .proto files that each of them is. */
const TABLES: readonly (readonly [codec: unknown, message: string])[] = [
  ...[...Object.values(others), ...Object.values(auth)].flatMap((method) => {
    const [request, response] = reflectMethod(method.path);
    const codecs = [[method.request, request], [
      (method as ApiMethod<unknown, unknown>).response,
      response,
    ]];
    // Those that are no tables have tests of their own.
    return codecs.filter(([codec]) => (codec as Table | undefined)?.fields !== undefined) as [
      Table,
      string,
    ][];
  }),
  [LOGIN, "flaredb.kv.Login"],
  [AUTH_STATE, "flaredb.kv.AuthState"],
  [USER, "flaredb.kv.User"],
  [ROLE, "flaredb.kv.Role"],
];

/** Names of ours that say more than those of the .proto files. */
const RENAMED: Readonly<Record<string, string>> = {
  alarm: "type",
  session: "id",
  targetid: "id",
};

for (const [codec, name] of new Map(TABLES.map((table) => [table[1], table])).values()) {
  test(`${name} is the message of the .proto`, async () => {
    const type = reflect(name);
    checkNames(type, codec as Table);
    await fc.assert(
      fc.property(messageOf(type, codec as Table), (value) => {
        const theirs = type.encode(type.fromObject(value)).finish();
        const ours = encode(codec as Table, decode(codec as Table, theirs));
        const plain = (bytes: Uint8Array) =>
          type.toObject(type.decode(bytes), { longs: String, bytes: String });
        assert.deepEqual(plain(ours), plain(theirs));
      }),
      { numRuns: 30 },
    );
  });
}

/** Numbers alone would not show that two fields of a kind have each other's name. */
function checkNames(type: protobuf.Type, { fields = {} }: Table): void {
  const ours = Object.entries(fields).map(([name, { tag }]) => [tag >>> 3, name.toLowerCase()]);
  const theirs = type.fieldsArray.map(({ id, name }) => {
    const plain = name.toLowerCase().replaceAll("_", "");
    return [id, RENAMED[plain] ?? plain];
  });
  const byNumber = (a: (string | number)[], b: (string | number)[]) => Number(a[0]) - Number(b[0]);
  ours.sort(byNumber);
  theirs.sort(byNumber);
  assert.deepEqual(ours.map(([id]) => id), theirs.map(([id]) => id), "the numbers of the fields");
  for (let at = 0; at < ours.length; at++) {
    assert.ok(String(ours[at]![1]).startsWith(String(theirs[at]![1])), `${ours[at]} ${theirs[at]}`);
  }
}

/** Any message of a type, as protobufjs takes it; integers are safe where ours are numbers. */
function messageOf(type: protobuf.Type, codec?: Table): fc.Arbitrary<Record<string, unknown>> {
  const fields = Object.values(codec?.fields ?? {});
  return fc.record(
    Object.fromEntries(
      type.fieldsArray.map((field) => {
        const ours = fields.find(({ tag }) => tag >>> 3 === field.id);
        const one = valueOf(field, typeof ours?.absent === "bigint");
        return [field.name, field.repeated ? fc.array(one, { maxLength: 3 }) : one];
      }),
    ),
    { requiredKeys: [], noNullPrototype: true },
  );
}

function valueOf(field: protobuf.Field, isExact: boolean): fc.Arbitrary<unknown> {
  const { type, resolvedType } = field.resolve();
  if (resolvedType !== null && "values" in resolvedType) {
    return fc.constantFrom(...Object.values(resolvedType.values));
  }
  if (resolvedType !== null) return messageOf(resolvedType as protobuf.Type);
  if (type === "string") return fc.string({ unit: "grapheme" });
  if (type === "bytes") return fc.uint8Array({ maxLength: 20 });
  if (type === "bool") return fc.boolean();
  if (type === "int64" && isExact) return someLeases.map(String);
  if (type === "uint64" && isExact) return someIds.map(String);
  return fc.nat();
}
