/**
 * Measures one part on the runtime at hand, and prints its comparisons as JSON.
 *
 * @module
 */

import process from "node:process";
import { benchCall } from "./call.ts";
import { benchCodec } from "./codec.ts";
import { benchCore } from "./core.ts";
import { benchLog } from "./log.ts";
import type { Comparison } from "./measure.ts";
import { benchStore } from "./store.ts";

/** The parts by name. */
export const PARTS: Readonly<Record<string, () => Promise<Comparison[]>>> = {
  core: benchCore,
  log: benchLog,
  codec: benchCodec,
  store: benchStore,
  call: benchCall,
};

if (import.meta.main) {
  console.log(JSON.stringify(await PARTS[process.argv[2]]()));
  process.exit();
}
