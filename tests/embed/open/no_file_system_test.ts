import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { integrationTest } from "../../harness/tiers.ts";

/** Node must read its modules. Deno needs no file or network permission at all. */
const FLAGS = process.versions.deno === undefined ? ["--permission", "--allow-fs-read=*"] : [
  "run",
  "--no-check",
  "--no-prompt",
  "--allow-env",
  "--deny-read",
  "--deny-write",
  "--deny-net",
];

integrationTest("a cluster catches up by snapshot in a process that may not write files", {
  skip: process.versions.bun !== undefined && "Bun has no permissions",
}, async () => {
  const main = fileURLToPath(new URL("no_file_system_main.ts", import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [...FLAGS, main]);
  assert.equal(stdout, "caught up\n");
});
