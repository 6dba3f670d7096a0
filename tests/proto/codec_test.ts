import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import protobuf from "protobufjs/light.js";
import { bundle } from "../../src/proto/codec.ts";
import { NO_BYTES, WireError } from "../../src/proto/mod.ts";

interface Sample {
  count: number;
  revision: number;
  signedId: bigint;
  unsignedId: bigint;
  small: number;
  data: Uint8Array;
  text: string;
  children: Sample[];
  kinds: number[];
  weights: number[];
  choice?: "left" | "right";
  left?: Sample;
  right?: number;
}

const SAMPLE = bundle(() => ({
  "test.Sample": {
    fields: {
      count: { id: 1, type: "uint64" },
      revision: { id: 2, type: "int64" },
      signedId: { id: 3, type: "int64", options: { jstype: "JS_STRING" } },
      unsignedId: { id: 4, type: "uint64", options: { jstype: "JS_STRING" } },
      small: { id: 5, type: "uint32" },
      data: { id: 6, type: "bytes" },
      text: { id: 7, type: "string" },
      children: { id: 8, type: "Sample", rule: "repeated" },
      kinds: { id: 9, type: "int32", rule: "repeated" },
      weights: { id: 10, type: "double", rule: "repeated" },
      left: { id: 11, type: "Sample" },
      right: { id: 12, type: "uint64" },
    },
    oneofs: { choice: { oneof: ["left", "right"] } },
  },
}))<Sample>("test.Sample");

const DEFAULTS: Sample = {
  count: 0,
  revision: 0,
  signedId: 0n,
  unsignedId: 0n,
  small: 0,
  data: NO_BYTES,
  text: "",
  children: [],
  kinds: [],
  weights: [],
};
const LIMIT = { code: "WIRE_LIMIT" };
const RANGE = { code: "WIRE_INTEGER_RANGE" };

function varintField(number: number, value: bigint): Uint8Array {
  return new protobuf.Writer().uint32(number << 3).int64(String(value)).finish();
}

test("defaults are omitted when encoding and present after decoding", () => {
  assert.equal(SAMPLE.encode(DEFAULTS).length, 0);
  assert.deepEqual(SAMPLE.decode(NO_BYTES), DEFAULTS);
  const explicit = Uint8Array.of(8, 5, 8, 0, 24, 0, 50, 0, 58, 0, 74, 0, 82, 0);
  assert.deepEqual(SAMPLE.decode(explicit), DEFAULTS);
});

test("64-bit integers are exact around every power of two", () => {
  for (let bits = 0n; bits <= 64n; bits++) {
    for (const value of [2n ** bits - 1n, 2n ** bits, -(2n ** bits), 1n - 2n ** bits]) {
      const isSafe = Number.isSafeInteger(Number(value));
      const cases = [
        [1, { count: Number(value) }, isSafe && value >= 0n],
        [2, { revision: Number(value) }, isSafe],
        [3, { signedId: value }, value >= -(2n ** 63n) && value < 2n ** 63n],
        [4, { unsignedId: value }, value >= 0n && value < 2n ** 64n],
        [5, { small: Number(value) }, value >= 0n && value < 2n ** 32n],
      ] as const;
      for (const [number, fields, fits] of cases) {
        if (!fits) assert.throws(() => SAMPLE.encode(fields), RANGE);
        else if (value !== 0n) {
          assert.deepEqual(SAMPLE.encode(fields), varintField(number, value));
          assert.deepEqual(SAMPLE.decode(varintField(number, value)), { ...DEFAULTS, ...fields });
        }
      }
    }
  }
});

test("decode() clamps an unsafe int64 and rejects an unsigned integer out of range", () => {
  assert.equal(SAMPLE.decode(varintField(2, 2n ** 53n)).revision, Number.MAX_SAFE_INTEGER);
  assert.equal(SAMPLE.decode(varintField(2, -(2n ** 63n))).revision, Number.MIN_SAFE_INTEGER);
  assert.throws(() => SAMPLE.decode(varintField(1, 2n ** 53n)), RANGE);
  assert.throws(() => SAMPLE.decode(varintField(5, 2n ** 32n)), RANGE);
});

test("strings keep a byte order mark, and a lone surrogate is replaced", () => {
  for (const padding of ["", "x".repeat(500)]) {
    const bytes = SAMPLE.encode({ text: `\ufeff${padding}😀\ud800` });
    assert.equal(SAMPLE.decode(bytes).text, `\ufeff${padding}😀\ufffd`);
  }
});

test("the last member of a oneof wins, even with a default value", () => {
  const bytes = Uint8Array.of(...SAMPLE.encode({ left: {} }), ...SAMPLE.encode({ right: 0 }));
  assert.deepEqual(SAMPLE.decode(bytes), { ...DEFAULTS, choice: "right", right: 0 });
});

test("a sub-message may be already encoded", () => {
  const child = { text: "x".repeat(200) };
  assert.deepEqual(SAMPLE.encode({ left: SAMPLE.encode(child) }), SAMPLE.encode({ left: child }));
});

test("bytes are views of the input unless copyBytes is set", () => {
  const input = Buffer.from(SAMPLE.encode({ data: Uint8Array.of(1) }));
  const view = SAMPLE.decode(input).data;
  const copy = SAMPLE.with({ copyBytes: true }).decode(input).data;
  input.fill(9);
  assert.deepEqual([view, copy], [Uint8Array.of(9), Uint8Array.of(1)]);
});

test("results of encode() share no memory", () => {
  for (const length of [1, 5000, 3 << 20]) {
    const data = new Uint8Array(length);
    assert.ok(SAMPLE.encode({ data }).buffer !== SAMPLE.encode({ data }).buffer);
  }
});

test("a failed encode() does not affect the next one", () => {
  assert.throws(() => SAMPLE.encode({ count: 7, left: { left: { kinds: [0.5] } } }), RANGE);
  assert.deepEqual(SAMPLE.encode({ count: 1 }), Uint8Array.of(8, 1));
});

test("elementsMax counts all lists at all depths", () => {
  const bytes = SAMPLE.encode({ children: [{ kinds: [1, -1] }, { weights: [0.5, 2] }] });
  assert.deepEqual(SAMPLE.decode(bytes, { elementsMax: 6 }).children[1].weights, [0.5, 2]);
  assert.throws(() => SAMPLE.decode(bytes, { elementsMax: 5 }), LIMIT);
});

test("depth and element count are limited by default", () => {
  const nested = (depth: number): Uint8Array =>
    depth === 0 ? NO_BYTES : SAMPLE.encode({ left: nested(depth - 1) });
  assert.ok(SAMPLE.decode(nested(100)).left);
  assert.throws(() => SAMPLE.decode(nested(101)), LIMIT);
  assert.ok(SAMPLE.decode(nested(200), { depthMax: 200 }).left);
  assert.throws(() => SAMPLE.decode(SAMPLE.encode({ kinds: Array(2 ** 20 + 1).fill(1) })), LIMIT);
});

test("wrong wire types and unknown fields are skipped unless an option rejects them", () => {
  for (const [number, options] of [[6, { strict: true }], [99, { rejectUnknown: true }]] as const) {
    assert.deepEqual(SAMPLE.decode(varintField(number, 1n)), DEFAULTS);
    assert.throws(() => SAMPLE.decode(varintField(number, 1n), options), {
      code: "WIRE_MALFORMED",
    });
  }
});

test("corrupted input throws WireError or decodes to a message that round-trips", async () => {
  const child = { signedId: -1n, text: "é", kinds: [1, 300], weights: [1], right: 3 };
  const valid = SAMPLE.encode({ count: 2 ** 40, children: [child], left: child });
  await fc.assert(
    fc.property(fc.nat(valid.length - 1), fc.nat(255), (at, byte) => {
      let message: Sample;
      try {
        message = SAMPLE.decode(valid.with(at, byte));
      } catch (error) {
        return assert.ok(error instanceof WireError);
      }
      assert.deepEqual(SAMPLE.decode(SAMPLE.encode(message)), message);
    }),
    { numRuns: 1000 },
  );
});
