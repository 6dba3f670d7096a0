/**
 * Runs one microbenchmark on the current runtime and prints the results as JSON.
 *
 * @module
 */

import process from "node:process";
import { benchCall } from "./call.ts";
import { benchCodec } from "./codec.ts";
import { benchCore } from "./core.ts";
import { benchLog } from "./log.ts";
import type { Comparison } from "./measure.ts";
import { benchSqlite } from "./sqlite.ts";
import { benchStore } from "./store.ts";

/** Microbenchmarks by name. */
export const BENCHMARKS: Readonly<Record<string, () => Promise<Comparison[]>>> = {
  core: benchCore,
  log: benchLog,
  codec: benchCodec,
  store: benchStore,
  sqlite: benchSqlite,
  call: benchCall,
};

if (import.meta.main) {
  console.log(JSON.stringify(await BENCHMARKS[process.argv[2]]()));
  process.exit();
}
