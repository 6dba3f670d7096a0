/** Tests for `deno task check words`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { wordViolations } from "../../scripts/check/words.ts";

test("wordViolations() reports banned phrases by line and ignores quoted words", () => {
  const text = `login("nobody"); // renews\n// Starts anew.\n/**\n * What it holds.\n */`;
  assert.deepEqual(wordViolations("a.ts", text), [
    'a.ts:2: "anew": write "again"',
    'a.ts:3: "What": start with a noun phrase or a verb',
  ]);
});
