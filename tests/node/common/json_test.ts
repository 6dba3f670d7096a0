/** The default codec: what it preserves, what it rejects, and its stored format. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { json } from "../../../src/node/mod.ts";

const { encode, decode } = json();
const textOf = (value: unknown) => new TextDecoder().decode(encode(value));

test("json() keeps its stored format", () => {
  const stored: [unknown, string][] = [
    [undefined, ""],
    [{ a: [1.5, "!", null, true], b: ["Date", 0] }, '{"a":[1.5,"!",null,true],"b":["Date",0]}'],
    ["\ud800", '"\\ud800"'],
    [{ a: undefined, b: ["Date", 0] }, '!{"a":["undefined"],"b":["Array","Date",0]}'],
    [[NaN, -Infinity, -0], '!["Array",["number","NaN"],["number","-Infinity"],["number","-0"]]'],
    [-(2n ** 64n), '!["bigint","-18446744073709551616"]'],
    [new Date(5), '!["Date",5]'],
    [Uint8Array.of(0, 255, 1, 2).subarray(1), '!["Uint8Array","/wEC"]'],
    [new Map([[[1], new Set([2])]]), '!["Map",["Array",1],["Set",2]]'],
  ];
  for (const [value, text] of stored) {
    assert.equal(textOf(value), text);
    assert.deepEqual(decode(new TextEncoder().encode(text)), value);
  }
  assert.throws(() => decode(new TextEncoder().encode('!["URL","a"]')), /unknown tag "URL"/);
});

test("json() preserves arbitrary supported values", () => {
  const leaves = [
    fc.constantFrom(undefined, null, true, -0, NaN),
    fc.double(),
    fc.bigInt(),
    fc.string({ unit: "binary" }),
    fc.date({ noInvalidDate: true }),
    fc.uint8Array(),
  ];
  const values = fc.anything({ values: leaves, withMap: true, withSet: true, maxDepth: 3 });
  const isPreserved = (value: unknown) => assert.deepEqual(decode(encode(value)), value);
  fc.assert(fc.property(values, isPreserved), { seed: 1, numRuns: 300 });
  isPreserved(Uint8Array.from({ length: 200_000 }, (_, at) => at % 251));
  assert.ok(Number.isNaN((decode(encode(new Date(NaN))) as Date).getTime()));
});

test("json() treats __proto__ as an ordinary key", () => {
  const decoded = decode(encode({ ["__proto__"]: { at: 1n } })) as object;
  assert.equal(Object.getPrototypeOf(decoded), Object.prototype);
  assert.deepEqual(Object.entries(decoded), [["__proto__", { at: 1n }]]);
});

test("json() encodes equivalent values of the runtime like the standard ones", () => {
  assert.equal(textOf(Buffer.of(1)), textOf(Uint8Array.of(1)));
  assert.equal(textOf(Object.assign(Object.create(null), { a: 1 })), '{"a":1}');
  assert.equal(textOf(runInNewContext("({ a: [new Date(1)] })")), textOf({ a: [new Date(1)] }));
  assert.equal(textOf(new Array(1)), textOf([undefined]));
});

test("json() rejects a value that it cannot preserve, with its path", () => {
  class Money {}
  class Tags extends Set {}
  const cycle: Record<string, unknown> = {};
  cycle.left = cycle.right = cycle;
  const rejected: [unknown, string][] = [
    [{ jobs: [{}, { price: new Money() }] }, "an instance of Money at $.jobs[1].price:"],
    [{ "a b": new Map([["key", Symbol()]]) }, 'a symbol at $["a b"].key:'],
    [{ toJSON: () => 1 }, "a function at $.toJSON:"],
    [new Set([new Tags()]), "an instance of Tags at $[0]:"],
    [new Float64Array(1), "an instance of Float64Array at $:"],
    [Object.create({ inherited: 1 }), "an instance of anonymous at $:"],
    [{ a: Object.assign([1], { total: 2 }) }, "an extra property of Array at $.a.total:"],
    [Object.assign(new Array(1), { "-1": 2 }), 'an extra property of Array at $["-1"]:'],
    [Object.assign(new Map(), { 0: 1 }), 'an extra property of Map at $["0"]:'],
    [cycle, "a cycle or nesting beyond 256 at $.right.right"],
  ];
  for (const [value, text] of rejected) {
    assert.throws(() => encode(value), (error: Error) => error.message.includes(text), text);
  }
});
