/**
 * Prints the trace hashes of a few seeds. `determinism_test.ts` runs this on each installed
 * runtime.
 *
 * @module
 */

import { runOfSeed } from "../harness/sim/arguments.ts";
import { simulate } from "../../src/sim/mod.ts";

for (let seed = 0; seed < 12; seed++) {
  const { traceHash, steps } = await simulate(runOfSeed(seed, {}));
  console.log(`${seed} ${steps} ${traceHash}`);
}
