/**
 * Checks the project's codecs against protobufjs, which encodes and decodes by reflection from the
 * .proto files.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { Codec as WireCodec } from "../../../../src/proto/mod.ts";

const root = new protobuf.Root();
root.loadSync(
  ["kv", "auth", "rpc", "lock", "election", "command", "snapshot", "../diagnostics", "../sessions"]
    .map((name) => fileURLToPath(new URL(`../../../../proto/etcd/${name}.proto`, import.meta.url))),
);
root.resolveAll();

/** Looks up a message type in the .proto files. */
export function reflect(name: string): protobuf.Type {
  return root.lookupType(name);
}

/** Returns the request and response type names of a gRPC method path. */
export function reflectMethod(path: string): [request: string, response: string] {
  const [service, name] = path.slice(1).split("/") as [string, string];
  const { requestType, responseType } = root.lookupService(service).methods[name]!;
  const fullName = (type: string) => root.lookupService(service).lookupType(type).fullName.slice(1);
  return [fullName(requestType), fullName(responseType)];
}

/** Normalizes a message for comparison: numbers as strings, bytes as hex, absent fields omitted. */
export function normalize(value: unknown): unknown {
  if (value === null || value === undefined) return null;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (Array.isArray(value)) return value.map(normalize);
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (typeof value !== "object") return value;
  if ("low" in value && "high" in value) return String(value);
  return Object.fromEntries(
    Object.entries(value).filter(([, field]) => field !== null && field !== undefined).map((
      [name, field],
    ) => [name, normalize(field)]),
  );
}

/** Converts bigints to strings, as protobufjs requires. */
function toInput(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(toInput);
  return Object.fromEntries(
    Object.entries(value).filter(([, field]) => field !== undefined)
      .map(([name, field]) => [name, toInput(field)]),
  );
}

/** A codec under test, with a generator of its messages. */
export interface Codec<Message> {
  /** Fully qualified protobuf message name. */
  readonly name: string;
  readonly arbitrary: fc.Arbitrary<Message>;
  readonly codec: {
    encode(message: NoInfer<Message>): Uint8Array;
    decode(bytes: Uint8Array): unknown;
  };
  /** Maps a message to the field names in the .proto files. */
  readonly toProto?: (message: Message) => unknown;
}

/** Checks that a codec round-trips and interoperates with protobufjs in both directions. */
export async function checkCodec<Message>(
  { name, arbitrary, codec, toProto = (message) => message }: Codec<Message>,
): Promise<void> {
  const type = reflect(name);
  await fc.assert(
    fc.property(arbitrary, (message) => {
      const encoded = codec.encode(message);
      assert.deepEqual(codec.decode(encoded), message);
      const decoded = type.toObject(type.decode(encoded), { defaults: true, arrays: true });
      assert.deepEqual(normalize(decoded), normalize(toProto(message)));
      const theirs = type.encode(type.fromObject(toInput(toProto(message)) as object)).finish();
      assert.deepEqual(codec.decode(theirs), message);
    }),
    { numRuns: 100 },
  );
}

/** Like `fc.record`, but never generates null-prototype objects, to match decoder output. */
export function record<Model extends object>(
  model: { [Field in keyof Model]: fc.Arbitrary<Model[Field]> },
): fc.Arbitrary<Model> {
  return fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<Model>;
}

/** Byte strings whose length prefix takes one, two or three bytes. */
export const someBytes: fc.Arbitrary<Uint8Array> = fc.oneof(
  { weight: 9, arbitrary: fc.uint8Array({ maxLength: 40 }) },
  { weight: 1, arbitrary: fc.uint8Array({ minLength: 120, maxLength: 140 }) },
  { weight: 1, arbitrary: fc.constant(new Uint8Array(20_000).fill(7)) },
);

/** Non-negative safe integers, including varint boundaries. */
export const someNumbers: fc.Arbitrary<number> = fc.oneof(
  fc.nat(300),
  fc.nat(),
  fc.maxSafeNat(),
  fc.constantFrom(127, 128, 16_383, 16_384, 2 ** 28 - 1, 2 ** 28, 2 ** 32, 2 ** 53 - 1),
);

/** Safe integers of either sign. */
export const signedNumbers: fc.Arbitrary<number> = fc.oneof(someNumbers, fc.maxSafeInteger());

/** Signed 64-bit integers. */
export const someLeases: fc.Arbitrary<bigint> = fc.oneof(
  fc.constantFrom(0n, 1n, -1n, 2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
);

/** Unsigned 64-bit integers. */
export const someIds: fc.Arbitrary<bigint> = fc.oneof(
  fc.constantFrom(0n, 1n, 2n ** 63n, 2n ** 64n - 1n),
  fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
);

/** Returns a codec for a sub-message that has no generated codec of its own. */
export function fieldCodec(parent: { type: protobuf.Type }, field: string): WireCodec<object> {
  return new WireCodec(() => parent.type.fields[field].resolvedType as protobuf.Type);
}
