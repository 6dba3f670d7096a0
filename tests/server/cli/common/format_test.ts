/** Formatting of keys, values, tables and log lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { byteSize, jsonBytes, table } from "../../../../src/server/cli/common/format.ts";
import { jsonFormat, lineLogger, textFormat } from "../../../../src/server/cli/common/log.ts";

test("bytes are text in JSON when they are UTF-8, and base64 otherwise", () => {
  assert.deepEqual(jsonBytes("key", new TextEncoder().encode("äé\n")), { key: "äé\n" });
  assert.deepEqual(jsonBytes("key", new TextEncoder().encode("\ufeffa")), { key: "\ufeffa" });
  assert.deepEqual(jsonBytes("value", Uint8Array.of(0xff, 0)), { valueBase64: "/wA=" });
});

test("the columns of a table are aligned", () => {
  assert.equal(table([["A", "LONG"], ["long", "b"]]), "A     LONG\nlong  b\n");
});

test("byteSize() uses binary units", () => {
  assert.deepEqual([0, 1023, 1536, 5 * 2 ** 30].map(byteSize), [
    "0 B",
    "1023 B",
    "1.5 KiB",
    "5.0 GiB",
  ]);
});

test("the text logger filters by level and replaces control characters", () => {
  const lines: string[] = [];
  const at = new Date("2026-01-02T03:04:05.678Z");
  const logger = lineLogger("info", (line) => lines.push(line), textFormat, () => at);
  logger.debug("quiet");
  logger.info("first\nsecond");
  logger.error("bad\x1b[2J\r\u009b\u202e\u2028end");
  assert.deepEqual(lines, [
    "03:04:05.678 info  first second\n",
    "03:04:05.678 error bad [2J    end\n",
  ]);
});

test("the JSON logger writes time, level, node and message", () => {
  const lines: string[] = [];
  const at = new Date("2026-01-02T03:04:05.678Z");
  const format = jsonFormat(3);
  lineLogger("info", (line) => lines.push(line), format, () => at).warn('a "disk"\nis slow');
  assert.deepEqual(lines, [
    '{"time":"2026-01-02T03:04:05.678Z","level":"warn","node":3,"message":"a \\"disk\\" is slow"}\n',
  ]);
});
