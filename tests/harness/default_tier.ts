/**
 * Enforces the rules of the default tier: once this module has loaded, starting a process or a Raft
 * node on the system clock throws. `scripts/test.ts` loads it before the test files.
 *
 * @module
 */

import { syncBuiltinESMExports } from "node:module";
import process from "node:process";

const ADVICE = "define it with integrationTest from tests/harness/tiers.ts, and run it with " +
  "`deno task test --integration`";

function reject(message: string): never {
  const error = new Error(message);
  // The code under test may catch the error, and the test would then fail without the advice.
  console.error(error);
  throw error;
}

// Deno copies the exports of a built-in module when it is first imported, so this module must not
// import `node:child_process` statically, even indirectly.
const childProcess = process.getBuiltinModule("node:child_process");
const { spawnSync } = childProcess;

function rejectProcess(program: string): never {
  reject(`a default test cannot start a process (${program}): ${ADVICE}`);
}

Object.assign(childProcess, {
  exec: rejectProcess,
  execFile: rejectProcess,
  execFileSync: rejectProcess,
  execSync: rejectProcess,
  fork: rejectProcess,
  spawn: rejectProcess,
  // Node and Bun have no flock(2), so opening a data directory runs flock(1) in its place.
  spawnSync: (...call: Parameters<typeof spawnSync>) =>
    call[0] === "flock" ? spawnSync(...call) : rejectProcess(call[0]),
});
syncBuiltinESMExports();

const { SYSTEM_CLOCK } = await import("../../src/node/contract/clock.ts");
const { Node } = await import("../../src/node/node.ts");
const open = Node.open.bind(Node);

Node.open = async <Command, Result>(...call: Parameters<typeof open>) => {
  // A test of invalid options runs no node, and must get its own error.
  const node = await open<Command, Result>(...call);
  if ((call[0].clock ?? SYSTEM_CLOCK) !== SYSTEM_CLOCK) return node;
  await node[Symbol.asyncDispose]();
  reject(
    `a default test cannot run a Raft node on the system clock: use ManualCluster, or ${ADVICE}`,
  );
};
