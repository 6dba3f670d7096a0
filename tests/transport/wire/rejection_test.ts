import { test } from "node:test";
import assert from "node:assert/strict";
import * as fc from "fast-check";
import protobuf from "protobufjs/minimal.js";
import { createConfState, createEntry, createMessage } from "../../../src/raft/mod.ts";
import * as pb from "../../../src/proto/generated/raft.ts";
import type { Message, Snapshot } from "../../../src/raft/mod.ts";
import {
  decodeFrame,
  decodeHello,
  decodeMessage,
  decodeReply,
  encodeFrame,
  encodeHello,
  encodeMessage,
  REJECTED_PER_FRAME_MAX,
  WireError,
} from "../../../src/transport/wire/mod.ts";
import { encodeBySchema, LOCAL_KINDS, message, record, schema } from "./support.ts";

const { Writer } = protobuf;

/** Decodes `bytes` as a field of an append. */
function decodeField(number: number, bytes: Uint8Array): Message {
  const append = Writer.create().uint32(8).uint32(3);
  return decodeMessage(append.uint32(number << 3 | 2).bytes(bytes).finish());
}

const decodeEntry = (bytes: Uint8Array) => decodeField(7, bytes).entries[0];
const decodeSnapshot = (bytes: Uint8Array) => decodeField(9, bytes).snapshot!;
const encodeSnapshot = (snapshot: Snapshot) => pb.Snapshot.encode(snapshot);

function assertWireError(run: () => unknown, code: string, text?: RegExp): void {
  assert.throws(run, (error) => {
    assert.ok(error instanceof WireError, String(error));
    assert.equal(error.code, code, error.message);
    if (text !== undefined) assert.match(error.message, text);
    return true;
  });
}

/** Encodes a message with an unvalidated varint field. */
function withField(number: number, value: string | number): Uint8Array {
  return Writer.create().uint32(8).uint32(8).uint32(number << 3).uint64(value as number).finish();
}

test("the encoder rejects local-only message types", () => {
  for (const type of LOCAL_KINDS) {
    assertWireError(() => encodeMessage(createMessage({ type })), "WIRE_LOCAL_TYPE");
  }
});

test("the decoder rejects local-only message types", () => {
  for (const number of [0, 1, 10, 11, 12]) {
    const bytes = Uint8Array.of(0x08, number, 0x10, 2);
    assertWireError(() => decodeMessage(bytes), "WIRE_LOCAL_TYPE");
  }
  assertWireError(() => decodeMessage(new Uint8Array(0)), "WIRE_LOCAL_TYPE");
});

test("an unknown message type is rejected with its number", () => {
  assertWireError(
    () => decodeMessage(Uint8Array.of(0x08, 19)),
    "WIRE_UNKNOWN_TYPE",
    /type 19:/,
  );
  const negative = Writer.create().uint32(8).int32(-1).finish();
  assertWireError(() => decodeMessage(negative), "WIRE_UNKNOWN_TYPE");
  assertWireError(() => decodeEntry(Uint8Array.of(0x08, 3)), "WIRE_UNKNOWN_TYPE");
});

test("the encoder rejects the in-memory fields vote and responses", () => {
  const base = { type: "append" } as const;
  assertWireError(
    () => encodeMessage(createMessage({ ...base, vote: 1 })),
    "WIRE_NOT_ENCODABLE",
  );
  assertWireError(
    () => encodeMessage(createMessage({ ...base, responses: [] })),
    "WIRE_NOT_ENCODABLE",
  );
});

test("integers up to 2^53-1 decode, and larger integers are rejected with the field name", () => {
  const fields: [number, keyof Message][] = [
    [2, "to"],
    [3, "from"],
    [4, "term"],
    [5, "logTerm"],
    [6, "index"],
    [8, "commit"],
    [11, "rejectHint"],
    [13, "requestSnapshot"],
    [14, "priority"],
    [15, "commitTerm"],
    [16, "priority"],
  ];
  for (const [number, key] of fields) {
    const largest = decodeMessage(withField(number, "9007199254740991"));
    assert.equal(largest[key], Number.MAX_SAFE_INTEGER);
    assertWireError(
      () => decodeMessage(withField(number, "9007199254740992")),
      "WIRE_INTEGER_RANGE",
      new RegExp(`Message.${number === 14 ? "deprecatedPriority" : key} .*found 9007199254740992$`),
    );
  }
  assertWireError(
    () => decodeMessage(withField(4, "18446744073709551615")),
    "WIRE_INTEGER_RANGE",
    /found 18446744073709551615$/,
  );
});

test("a priority may be as low as -(2^53-1) and no lower", () => {
  assert.equal(
    decodeMessage(withField(16, "-9007199254740991")).priority,
    -Number.MAX_SAFE_INTEGER,
  );
  for (const value of ["-9007199254740992", "-9223372036854775808", "9223372036854775807"]) {
    assertWireError(
      () => decodeMessage(withField(16, value)),
      "WIRE_INTEGER_RANGE",
      new RegExp(`found ${value}$`),
    );
  }
});

test("an integer above 2^53-1 is rejected in nested messages", () => {
  const beyond = "9007199254740992" as unknown as number;
  const entry = encodeBySchemaUnchecked("eraftpb.Entry", { index: beyond });
  assertWireError(() => decodeEntry(entry), "WIRE_INTEGER_RANGE");
  for (const metadata of [{ term: beyond }, { confState: { votersOutgoing: [1, beyond] } }]) {
    const snapshot = encodeBySchemaUnchecked("eraftpb.Snapshot", { metadata });
    assertWireError(() => decodeSnapshot(snapshot), "WIRE_INTEGER_RANGE");
  }
});

test("the encoder accepts only integers from 0 to 2^53-1", () => {
  for (const value of [-1, 0.5, NaN, Infinity, 2 ** 53, "1" as unknown as number, 1n as never]) {
    assertWireError(
      () => encodeMessage(createMessage({ type: "append", term: value })),
      "WIRE_INTEGER_RANGE",
    );
    assertWireError(
      () =>
        encodeMessage(createMessage({ type: "append", entries: [createEntry({ index: value })] })),
      "WIRE_INTEGER_RANGE",
    );
  }
  const confState = { ...createConfState(), learners: [1.5] };
  assertWireError(
    () => encodeSnapshot({ metadata: { index: 1, term: 1, confState }, data: new Uint8Array(0) }),
    "WIRE_INTEGER_RANGE",
  );
  assertWireError(
    () => encodeMessage(createMessage({ type: "vote", priority: -(2 ** 53) })),
    "WIRE_INTEGER_RANGE",
  );
});

test("truncated input is rejected or decodes to a shorter message", async () => {
  await fc.assert(
    fc.property(message, (value) => {
      const bytes = encodeMessage(value);
      for (let length = 0; length < bytes.length; length++) {
        // Use a view, so that the rest of the message is still in the buffer beyond its end.
        const part = bytes.subarray(0, length);
        try {
          assert.ok(encodeMessage(decodeMessage(part)).length <= bytes.length);
        } catch (error) {
          assert.ok(error instanceof WireError, String(error));
        }
      }
    }),
    { numRuns: 50 },
  );
});

test("a field length past the end of its message is rejected, even inside a larger buffer", () => {
  const inner = Uint8Array.of(0x22, 5, 1, 2, 3);
  const outer = Uint8Array.of(0x08, 3, 0x3a, inner.length, ...inner, 0x40, 1, 0x40, 1);
  assertWireError(() => decodeMessage(outer), "WIRE_TRUNCATED", /Entry.data .* 6 \+ 5 > 9/);
  const endless = Uint8Array.of(0x08, 3, 0x3a, 2, 0x10, 0x80, 0x01);
  assertWireError(() => decodeMessage(endless), "WIRE_TRUNCATED");
});

test("a known field with the wrong wire type is rejected", () => {
  assertWireError(() => decodeMessage(Uint8Array.of(0x08, 3, 0x22, 0)), "WIRE_MALFORMED");
  assertWireError(() => decodeEntry(Uint8Array.of(0x20, 1)), "WIRE_MALFORMED");
});

test("unknown fields of every wire type are skipped", () => {
  const known = encodeMessage(createMessage({ type: "heartbeat", term: 300, commit: 5 }));
  const later = Writer.create()
    .uint32(100 << 3).uint64("18446744073709551615" as never)
    .uint32(101 << 3 | 1).fixed64(1)
    .uint32(102 << 3 | 2).bytes(new Uint8Array(200))
    .uint32(105 << 3 | 5).fixed32(1)
    .finish();
  const both = Uint8Array.of(...later, ...known, ...later);
  assert.deepEqual(decodeMessage(both), decodeMessage(known));
});

test("malformed unknown fields are rejected", () => {
  const cases: [number[], string][] = [
    [[0x00, 1], "WIRE_MALFORMED"], // field number 0
    [[0xfe, 0x07, 1], "WIRE_MALFORMED"], // wire type 6
    [[0xfb, 0x07, 0xfc, 0x07], "WIRE_MALFORMED"], // deprecated group wire type
    [[0xf9, 0x07, 1, 2, 3], "WIRE_TRUNCATED"],
    [[0xfd, 0x07, 1, 2, 3], "WIRE_TRUNCATED"],
    [[0xfa, 0x07, 1], "WIRE_TRUNCATED"],
    [[0xf8, 0x07, ...Array(10).fill(0x80), 0], "WIRE_MALFORMED"], // 11-byte varint
    [[0xf8, 0x07, ...Array(9).fill(0xff), 2], "WIRE_MALFORMED"], // 65-bit varint
  ];
  for (const [bytes, code] of cases) {
    assertWireError(() => decodeMessage(Uint8Array.from([0x08, 3, ...bytes])), code);
  }
});

test("repeated IDs decode in both packed and unpacked form", () => {
  const confState = [0x08, 1, 0x08, 0xac, 0x02, 0x0a, 2, 4, 5];
  const metadata = [0x0a, confState.length, ...confState];
  const snapshot = Uint8Array.of(0x12, metadata.length, ...metadata);
  assert.deepEqual(decodeSnapshot(snapshot).metadata.confState.voters, [1, 300, 4, 5]);
});

test("an invalid message does not affect the rest of its frame", () => {
  const good = createMessage({ type: "heartbeat", to: 2, from: 1, term: 3 });
  const before = encodeFrame([{ regionId: 1, message: good }]);
  const item = (regionId: number, bytes: Uint8Array) => encodeBySchemaRaw(regionId, bytes);
  const frame = Uint8Array.of(
    ...before,
    ...item(2, Uint8Array.of(0x08, 99)),
    ...item(3, withField(4, "9007199254740992")),
    ...item(0, encodeMessage(good)),
    ...item(4, Uint8Array.of(0x08, 3, 0x3a, 9)),
    ...Uint8Array.of(0x12, 2, 0x08, 5),
    ...before,
  );
  const decoded = decodeFrame(frame);
  assert.deepEqual(decoded.messages.map((item) => item.regionId), [1, 1]);
  assert.deepEqual(decoded.rejected.map((error) => error.code), [
    "WIRE_UNKNOWN_TYPE",
    "WIRE_INTEGER_RANGE",
    "WIRE_INTEGER_RANGE",
    "WIRE_TRUNCATED",
    "WIRE_MALFORMED",
  ]);
});

test("decodeFrame() enforces messageBytesMax exactly", () => {
  const value = createMessage({ type: "propose", context: new Uint8Array(1000) });
  const length = encodeMessage(value).length;
  const frame = encodeFrame([{ regionId: 1, message: value }]);
  assert.equal(decodeFrame(frame, length).messages.length, 1);
  const decoded = decodeFrame(frame, length - 1);
  assert.deepEqual(decoded.rejected.map((error) => error.code), ["WIRE_LIMIT"]);
});

test("a frame with too many invalid messages is rejected entirely", () => {
  const bad = encodeBySchemaRaw(1, Uint8Array.of(0x08, 99));
  const frame = (count: number) => Uint8Array.from(Array(count).fill([...bad]).flat());
  assert.equal(decodeFrame(frame(REJECTED_PER_FRAME_MAX)).rejected.length, REJECTED_PER_FRAME_MAX);
  assertWireError(
    () => decodeFrame(frame(REJECTED_PER_FRAME_MAX + 1)),
    "WIRE_UNKNOWN_TYPE",
  );
});

test("the encoder rejects a region ID that is not a positive safe integer", () => {
  const value = createMessage({ type: "heartbeat" });
  for (const regionId of [0, -1, 1.5, 2 ** 53]) {
    assertWireError(
      () => encodeFrame([{ regionId, message: value }]),
      "WIRE_INTEGER_RANGE",
    );
  }
});

test("names in a handshake have a limit and must be UTF-8", () => {
  const identity = "identity";
  const nodes = { fromNode: 1, toNode: 2 };
  const hello = {
    protocolVersion: 1,
    clusterId: "c",
    ...nodes,
    features: [],
    identity,
    process: "",
  };
  assert.equal(
    decodeHello(encodeHello({ ...hello, clusterId: "x".repeat(128) })).clusterId.length,
    128,
  );
  assertWireError(
    () => encodeHello({ ...hello, clusterId: "x".repeat(129) }),
    "WIRE_LIMIT",
  );
  const longIdentity = { ...hello, identity: "x".repeat(129) };
  assertWireError(() => encodeHello(longIdentity), "WIRE_LIMIT");
  assertWireError(() => encodeHello({ ...hello, process: "x".repeat(129) }), "WIRE_LIMIT");
  assertWireError(
    () => encodeHello({ ...hello, features: Array(65).fill("f") }),
    "WIRE_LIMIT",
  );
  const long = encodeBySchema("flaredb.raft.v1.Frame", { hello: { clusterId: "x".repeat(129) } });
  assertWireError(() => decodeHello(long), "WIRE_LIMIT");
  const many = encodeBySchema("flaredb.raft.v1.Frame", {
    hello: { features: Array(65).fill("f") },
  });
  assertWireError(() => decodeHello(many), "WIRE_LIMIT");
  assertWireError(
    () => decodeHello(Uint8Array.of(0x0a, 4, 0x12, 2, 0xc3, 0x28)),
    "WIRE_MALFORMED",
  );
});

test("a hello and Raft messages cannot replace each other or share a frame", () => {
  const hello = encodeHello({
    protocolVersion: 1,
    clusterId: "c",
    process: "",
    fromNode: 1,
    toNode: 2,
    features: [],
    identity: "",
  });
  const frame = encodeFrame([{ regionId: 1, message: createMessage({ type: "heartbeat" }) }]);
  assertWireError(() => decodeFrame(hello), "WIRE_MALFORMED");
  assertWireError(() => decodeHello(frame), "WIRE_MALFORMED");
  assertWireError(() => decodeHello(Uint8Array.of(...hello, ...frame)), "WIRE_MALFORMED");
});

test("random bytes either throw WireError or decode to values that round-trip", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), checkDecoders), { numRuns: 1000 });
});

test("mutated messages either throw WireError or decode to values that round-trip", async () => {
  const mutation = record({ at: fc.nat(), to: fc.integer({ min: 0, max: 255 }) });
  const mutations = fc.array(mutation, { minLength: 1, maxLength: 4 });
  const items = fc.array(record({ regionId: fc.integer({ min: 1 }), message }), {
    minLength: 1,
    maxLength: 3,
  });
  await fc.assert(
    fc.property(items, mutations, fc.boolean(), (value, changes, single) => {
      const bytes = single ? encodeMessage(value[0]!.message) : encodeFrame(value);
      for (const { at, to } of changes) bytes[at % bytes.length] = to;
      checkDecoders(bytes);
    }),
    { numRuns: 1000 },
  );
});

/** Runs every decoder on `bytes`, surrounded by padding that exposes out-of-bounds reads. */
function checkDecoders(bytes: Uint8Array): void {
  const padded = new Uint8Array(bytes.length + 32).fill(0x01);
  padded.set(bytes, 16);
  const view = padded.subarray(16, 16 + bytes.length);
  const decoders: [(bytes: Uint8Array) => unknown, ((value: never) => Uint8Array)?][] = [
    [decodeMessage, encodeMessage],
    [decodeEntry],
    [decodeSnapshot, encodeSnapshot],
    [(bytes) => decodeFrame(bytes).messages, encodeFrame],
    [decodeHello],
    [decodeReply],
  ];
  for (const [decode, encode] of decoders) {
    let value: unknown;
    try {
      value = decode(view);
    } catch (error) {
      assert.ok(error instanceof WireError, String((error as Error).stack));
      continue;
    }
    assert.deepEqual(decode(view.slice()), value, "bytes around the buffer must not matter");
    if (encode !== undefined && !hasEmptyName(value)) {
      assert.deepEqual(decode(encode(value as never)), value);
    }
  }
}

function hasEmptyName(value: unknown): boolean {
  const features = (value as { features?: string[] }).features;
  return features !== undefined && features.includes("");
}

function encodeBySchemaRaw(regionId: number, message: Uint8Array): Uint8Array {
  const inner = Writer.create();
  if (regionId !== 0) inner.uint32(8).uint64(regionId);
  inner.uint32(0x12).bytes(message);
  return Writer.create().uint32(0x12).bytes(inner.finish()).finish();
}

function encodeBySchemaUnchecked(type: string, value: Record<string, unknown>): Uint8Array {
  return Uint8Array.from(schema.lookupType(type).encode(value).finish());
}
