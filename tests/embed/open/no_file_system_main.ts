/** The child process of `no_file_system_test.ts`. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import process from "node:process";
import { catchUpBySnapshot } from "./snapshot_scenario.ts";

// If the runtime ignored its flags, the scenario could pass while it writes files. Bun has no
// such flags.
if (process.versions.bun === undefined) {
  assert.throws(() => mkdirSync("."), /Requires write access|restricted/);
}
await catchUpBySnapshot();
console.log("caught up");
