/** Tests for the doc comment check. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { allDocViolations, docViolations } from "../../scripts/check/docs.ts";

test("every source file has a module comment and documents its exports", () => {
  assert.deepEqual(allDocViolations(), []);
});

test("missing module and export comments are reported with their line", () => {
  const text = `/** Not the module's. */\nexport const a = 1;\nexport function b(): void {}\n`;
  assert.deepEqual(docViolations("src/raft/a.ts", text), [
    "src/raft/a.ts:1: the file does not open with a comment marked @module",
    "src/raft/a.ts:3: b is exported without a doc comment",
  ]);
});
