/**
 * Mutants of the findings and rebuilds that follow a divergence.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants that the divergence drill must kill. */
export const DIVERGENCE_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/divergence/replacement.ts", [
    ["a copy forgets its source", "[message.from, ...sources]", "[]"],
    ["a rebuild does not keep the state", "keepsState = hasState &&", "keepsState = false &&"],
    [
      "a stopped member refuses the snapshot that the quorum needs",
      "if (!isNeeded && rebuild?.source !== from) {",
      "if ((order || !isNeeded) && rebuild?.source !== from) {",
    ],
  ]),
  ...mutantsOf("node/region/region.ts", [
    ["a newer release outvotes the cluster's version", "add([NEWER_RELEASE],", "add([],"],
  ]),
  ...mutantsOf("node/requests/divergence_monitor.ts", [
    ["a rebuild succeeds before it has ended", "(isSuperseded || !rebuild.isRunning)", "true"],
  ]),
  ...mutantsOf("node/common/repairs.ts", [
    [
      "several rebuilds run at once",
      "const running = runningRebuild(list);\n  if (running?.",
      "return { findings, rebuilds: replacing(rebuilds, { peerId, source, index, isRunning: true, failure: '', keptAt: '' }) };\n  const running = runningRebuild(list);\n  if (running?.",
    ],
  ]),
];
