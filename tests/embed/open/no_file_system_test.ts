import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { currentRuntime } from "../../../scripts/npm/runtimes.ts";
import { integrationTest } from "../../harness/tiers.ts";

/** Node must read its modules. Deno needs no file or network permission, and Bun has none. */
const FLAGS = {
  deno: [
    "run",
    "--no-check",
    "--no-prompt",
    "--allow-env",
    "--deny-read",
    "--deny-write",
    "--deny-net",
  ],
  node: ["--permission", "--allow-fs-read=*"],
  bun: [],
}[currentRuntime().name];

integrationTest(
  "a cluster catches up by snapshot in a process that may not write files",
  async () => {
    const main = fileURLToPath(new URL("no_file_system_main.ts", import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, [...FLAGS, main]);
    assert.equal(stdout, "caught up\n");
  },
);
