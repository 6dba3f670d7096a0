/** Tests how tasks handle invalid command lines. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { integer } from "../../scripts/options.ts";
import { commandOf } from "../harness/sweeps/sweep.ts";

function fuzz(...args: string[]) {
  const [program, ...rest] = commandOf("../sim/fuzz/main.ts", args);
  return spawnSync(program, rest, { encoding: "utf8" });
}

test("integer() accepts only decimal integers within its bounds", () => {
  assert.equal(integer(0)("0"), 0);
  assert.equal(integer(1)("9007199254740991"), Number.MAX_SAFE_INTEGER);
  for (const text of ["", "x", "-1", "1.5", "1e3", "0x10", "9007199254740992", "11"]) {
    assert.throws(() => integer(1, 10)(text), { message: /must be .* 1 to 10/ });
  }
});

test("an invalid command line prints the error and the usage", () => {
  for (const args of [["--count", "many"], ["--rounds", "1"], ["--count"], ["more"]]) {
    const { status, stdout, stderr } = fuzz(...args);
    assert.equal(status, 2, stderr);
    assert.equal(stdout, "");
    assert.match(
      stderr,
      /^[^\n]*(count|rounds|more)[^]*\n\nUsage: deno task sim fuzz \[options\]\n/,
    );
  }
  const { status, stdout } = fuzz("--help");
  assert.equal(status, 0);
  assert.match(stdout, /^Usage: deno task sim fuzz \[options\]\n/);
});
