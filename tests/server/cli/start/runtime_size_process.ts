/**
 * Calls `sizeRuntime`, then prints its effects as JSON and exits with 7.
 *
 * @module
 */

import { readFileSync, writeSync } from "node:fs";
import process from "node:process";
import { memoryBudget } from "../../../../src/server/base/memory.ts";
import { sizeRuntime } from "../../../../src/server/cli/start/runtime_size.ts";
import { getHeapSpaceStatistics } from "node:v8";

sizeRuntime();

// Objects that survive a collection make the young generation grow.
const kept = [];
for (let count = 0; count < 2_000_000; count++) kept[count % 100_000] = { count };
const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space")!;
const report = {
  pid: process.pid,
  args: process.argv.slice(2),
  isSmall: young.space_size <= 16 * 2 ** 20,
  arenas: process.env.MALLOC_ARENA_MAX,
  budget: memoryBudget(2048),
  input: readFileSync(`/dev/fd/${process.env.INPUT_FD}`, "utf8"),
};
writeSync(1, JSON.stringify(report));
process.exit(7);
