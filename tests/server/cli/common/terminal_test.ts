/** Interruptible reads from standard input. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import process from "node:process";
import { test } from "node:test";
import { fullTest } from "../../../harness/tiers.ts";
import { untilAborted } from "../../../../src/server/cli/common/terminal.ts";

test("untilAborted() ends on abort during a pending read", async () => {
  const controller = new AbortController();
  async function* silentAfterOne() {
    yield Uint8Array.of(1);
    controller.abort();
    await new Promise(() => {});
  }
  const seen: Uint8Array[] = [];
  for await (const chunk of untilAborted(silentAfterOne(), controller.signal)) seen.push(chunk);
  assert.deepEqual(seen, [Uint8Array.of(1)]);
});

test("untilAborted() yields all input if not aborted", async () => {
  async function* two() {
    yield await Promise.resolve(Uint8Array.of(1));
    yield Uint8Array.of(2);
  }
  const seen: Uint8Array[] = [];
  const { signal } = new AbortController();
  for await (const chunk of untilAborted(two(), signal)) seen.push(chunk);
  assert.deepEqual(seen, [Uint8Array.of(1), Uint8Array.of(2)]);
});

/** Runs `body` with the `terminal` of a new process that receives `input`. */
function runWithTerminal(body: string, input: string) {
  const module = new URL("../../../../src/server/cli/common/terminal.ts", import.meta.url);
  const script = `import(${JSON.stringify(module)}).then(async ({ processTerminal }) => {
    const terminal = processTerminal();
    ${body}
  })`;
  const args = [process.versions.deno === undefined ? "-e" : "eval", script];
  const env = { ...process.env, TERM: "dumb" };
  return spawnSync(process.execPath, args, { input, env, encoding: "utf8" });
}

fullTest("standard input continues after the passwords that were read from it", () => {
  const { stdout, stderr } = runWithTerminal(
    `terminal.out(JSON.stringify([await terminal.secret(""), await terminal.secret("")]));
    for await (const chunk of terminal.input()) terminal.out(chunk);`,
    "first\r\nsecond\nkey\tvalue\n",
  );
  assert.equal(stdout, '["first","second"]key\tvalue\n', stderr);
});

fullTest("a password prompt never echoes, and handles Backspace, pasted lines and Ctrl-C", () => {
  const { stdout, stderr } = runWithTerminal(
    `Object.defineProperty(process.stdin, "isTTY", { value: true });
    process.stdin.setRawMode = (isRaw) => terminal.error(isRaw ? "<" : ">");
    const secret = () => terminal.secret("?").catch((error) => error.code);
    terminal.out(JSON.stringify([await secret(), await secret(), await secret()]));`,
    "secre\u{1f511}\x7ft\ra\x1ab\rpartial\x03",
  );
  assert.deepEqual(JSON.parse(stdout), ["secret", "a\x1ab", "COMMAND_FAILED"]);
  assert.ok(stderr.includes("<?>\n".repeat(3)), stderr);
});
