/** Input parsing of `flaredb load`. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import { CommandFailedError } from "../../../../src/server/cli/common/errors.ts";
import {
  detectFormat,
  type LoadFormat,
  readRecords,
} from "../../../../src/server/cli/load/records.ts";

async function read(chunks: Uint8Array[], format: LoadFormat): Promise<[string, string][]> {
  const found: [string, string][] = [];
  async function* input() {
    yield* chunks;
  }
  for await (const { key, value } of readRecords(input(), format)) {
    found.push([Buffer.from(key).toString("utf8"), Buffer.from(value).toString("utf8")]);
  }
  return found;
}

const bytes = (text: string) => new Uint8Array(Buffer.from(text));

test("a TSV line is split at its first tab", async () => {
  assert.deepEqual(await read([bytes("a\t1\nb\t2\t3\nc\n\nd\t\r\n")], "tsv"), [
    ["a", "1"],
    ["b", "2\t3"],
    ["c", ""],
    ["d", ""],
  ]);
});

test("the last line needs no trailing newline", async () => {
  assert.deepEqual(await read([bytes("a\t1\nb\t2")], "tsv"), [["a", "1"], ["b", "2"]]);
});

test("JSON Lines records accept strings or base64", async () => {
  const text = `{"key":"ä","value":""}\n{"keyBase64":"Yg==","valueBase64":"Mg=="}\n`;
  assert.deepEqual(await read([bytes(text)], "jsonl"), [["ä", ""], ["b", "2"]]);
});

test("a malformed line is reported with its line number", async () => {
  const cases: [string, LoadFormat, RegExp][] = [
    ["a\n\t1\n", "tsv", /^line 2: the key is empty$/],
    [`{"key":"a","value":"1"}\n{`, "jsonl", /^line 2 is not JSON: /],
    [
      `{"key":"a"}\n`,
      "jsonl",
      /^line 1 must have either a string "value" or a string "valueBase64"$/,
    ],
    [`{"key":1,"value":""}\n`, "jsonl", /^line 1 must have either a string "key"/],
    [`7\n`, "jsonl", /^line 1 must be a JSON object/],
  ];
  for (const [text, format, message] of cases) {
    await assert.rejects(read([bytes(text)], format), (error: Error) => {
      assert.ok(error instanceof CommandFailedError);
      assert.match(error.message, message);
      return true;
    });
  }
});

test("invalid base64 or Unicode in a JSON line is rejected", async () => {
  const cases: [Uint8Array, RegExp][] = [
    [bytes(`{"keyBase64":"YQ=!=","value":""}`), /^line 1: "keyBase64" is not base64 with padding$/],
    [bytes(`{"key":"a","valueBase64":"YQ"}`), /^line 1: "valueBase64" is not base64 with padding$/],
    [bytes(`{"key":"\\ud800","value":""}`), /^line 1: "key" contains an unpaired surrogate$/],
    [Uint8Array.of(...bytes(`{"key":"`), 0xff, ...bytes(`","value":""}`)), /^line 1 is not JSON: /],
  ];
  for (const [line, message] of cases) {
    await assert.rejects(read([line], "jsonl"), (error: Error) => {
      assert.ok(error instanceof CommandFailedError);
      assert.match(error.message, message);
      return true;
    });
  }
});

test("records do not depend on chunk boundaries", async () => {
  const cell = fc.stringMatching(/^[a-z]{1,8}$/);
  const rows = fc.array(fc.tuple(cell, cell), { maxLength: 20 });
  await fc.assert(
    fc.property(rows, fc.array(fc.nat(300), { maxLength: 20 }), async (rows, cuts) => {
      const all = bytes(rows.map(([key, value]) => `${key}\t${value}\n`).join(""));
      const offsets = [
        0,
        ...cuts.filter((at) => at < all.length).sort((a, b) => a - b),
        all.length,
      ];
      const chunks = offsets.slice(1).map((end, index) => all.slice(offsets[index], end));
      assert.deepEqual(await read(chunks, "tsv"), rows);
    }),
  );
});

test("each record reports its input offset", async () => {
  const seen: number[] = [];
  async function* input() {
    yield bytes("a\t1\n\nbb\t2\n");
  }
  for await (const record of readRecords(input(), "tsv")) seen.push(record.inputBytes);
  assert.deepEqual(seen, [4, 10]);
});

test("detectFormat() uses the file extension", () => {
  assert.equal(detectFormat("a.jsonl"), "jsonl");
  assert.equal(detectFormat("words"), "tsv");
});
