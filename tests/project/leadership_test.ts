/** Tests that only the leadership policy starts a campaign, a transfer or a step-down. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const NODE = new URL("../../src/node/", import.meta.url);
const POLICY = "peer/leadership/policy.ts";

/** Returns the files of `src/node` that match a pattern. */
function filesWith(pattern: RegExp): string[] {
  return readdirSync(NODE, { recursive: true, encoding: "utf8" })
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) =>
      path.endsWith(".ts") && pattern.test(readFileSync(new URL(path, NODE), "utf8"))
    )
    .sort();
}

test("only the leadership policy makes the core change its role", () => {
  for (
    const pattern of [
      /\.(campaign|forgetLeader|advanceTerm|stepDown)\(/,
      /(?<!calls)\.transferLeader\(/,
      /core\s*\.tick\(/,
      /type: "timeout-now"/,
    ]
  ) assert.deepEqual(filesWith(pattern), [POLICY], `${pattern}`);
});

test("no component bypasses the leadership policy with an event", () => {
  assert.deepEqual(filesWith(/(?<!readonly )type: "campaign"/), ["region/region.ts"]);
  // A stopping node names the policy's successor, and a follower forwards a caller's request.
  assert.deepEqual(filesWith(/(?<!readonly )type: "transfer-leader"/), [
    "assembly.ts",
    "membership/forwarding.ts",
  ]);
});
