/** Tier selection and exit codes of `deno task test`. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { commandOf, runProcess } from "../harness/sweeps/sweep.ts";
import { integrationTest } from "../harness/tiers.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

/** Unsets the variable that makes a nested `node --test` skip its files. */
function run(...args: string[]) {
  return runProcess([
    "env",
    "-u",
    "NODE_TEST_CONTEXT",
    ...commandOf("../../../scripts/test.ts", args),
  ]);
}

/** Writes a test file. `body` can use `test`. */
function writeTests(directory: string, name: string, body: string): void {
  writeFileSync(join(directory, `${name}_test.ts`), `import { test } from "node:test";\n${body}`);
}

const urlOf = (path: string) => new URL(path, import.meta.url);

integrationTest(
  "each flag adds a tier, and a failure fails the task",
  () =>
    withDirectory(async (directory) => {
      writeTests(
        directory,
        "sample",
        `import { fullTest, integrationTest } from "${urlOf("../harness/tiers.ts")}";
      test("first", () => console.log("default ran"));
      integrationTest("second", () => console.log("integration ran"));
      fullTest("third", () => { throw new Error("full ran"); });`,
      );
      const outcomeOf = async (...flags: string[]) => {
        const { code, lines, errors } = await run(...flags, directory);
        const ran = (tier: string) => (lines.join() + errors).includes(`${tier} ran`);
        return [code, ...["default", "integration", "full"].filter(ran)];
      };
      assert.deepEqual(await outcomeOf(), [0, "default"]);
      assert.deepEqual(await outcomeOf("--integration"), [0, "default", "integration"]);
      assert.deepEqual(await outcomeOf("--full"), [1, "default", "integration", "full"]);
    }),
);

integrationTest(
  "a default test cannot start a process or a node on the system clock",
  () =>
    withDirectory(async (directory) => {
      writeTests(
        directory,
        "rules",
        `import { spawn, spawnSync } from "node:child_process";
      import { Node } from "${urlOf("../../src/api/node.ts")}";
      import { MemoryNodeStorage } from "${urlOf("../../src/api/storage.ts")}";
      import { MemoryNetwork } from "${urlOf("../../src/api/transport.ts")}";
      test("spawn", () => void spawn("true"));
      test("spawnSync", () => void spawnSync("false"));
      test("node", async () => {
        const machine = { apply() {}, snapshot: () => new Uint8Array(), restore() {} };
        const node = await Node.open({
          id: 1,
          storage: new MemoryNodeStorage({ id: 1, cluster: "a" }),
          transport: new MemoryNetwork().transport(1),
          regions: [{ machine, members: [{ peerId: 1 }] }],
        });
        await node[Symbol.asyncDispose]();
      });`,
      );
      const { code, lines, errors } = await run(directory);
      const output = lines.join("\n") + errors;
      assert.equal(code, 1, output);
      assert.match(output, /cannot start a process \(true\): define it with integrationTest/);
      assert.match(output, /cannot start a process \(false\): define it with integrationTest/);
      assert.match(output, /cannot run a Raft node on the system clock: use ManualCluster/);
    }),
);

integrationTest(
  "files share a module, and a failure without a stack still names its file",
  () =>
    withDirectory(async (directory) => {
      const names = Array.from({ length: availableParallelism() + 2 }, (_, at) => `file_${at}`);
      const body =
        `console.log("files loaded: " + (globalThis.files = (globalThis.files ?? 0) + 1));
      test("fails", () => Promise.reject("no stack"));`;
      for (const name of names) writeTests(directory, name, body);
      const { code, lines, errors } = await run(directory);
      const output = lines.join("\n") + errors;
      assert.equal(code, 1, output);
      assert.match(output, /files loaded: 2/);
      for (const name of names) assert.ok(output.includes(`${name}_test.ts`), output);
    }),
);

integrationTest("a path without tests is an error", async () => {
  const { code, errors } = await run("no/such/path");
  assert.equal(code, 2);
  assert.match(errors, /no test files in "no\/such\/path"/);
});
