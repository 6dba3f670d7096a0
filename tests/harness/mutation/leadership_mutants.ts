/**
 * Mutants of leader priorities.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants that keep leadership from the preferred member, or move it when it must stay. */
export const LEADERSHIP_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/peer/leadership/preference.ts", [
    [
      "priority: leadership never returns",
      "return hasPassed ? peerId : NO_PEER;",
      "return NO_PEER;",
    ],
    [
      "priority: there is no probation",
      "const PROBATION_TIMEOUTS = 5;",
      "const PROBATION_TIMEOUTS = 0.5;",
    ],
    ["priority: a half-connected member leads", "if (missing.length > 0) {", "if (false) {"],
    [
      "priority: an operator's transfer is undone",
      "const HOLD_TIMEOUTS = 300;",
      "const HOLD_TIMEOUTS = 0;",
    ],
  ]),
  ...mutantsOf("node/scheduling/scheduler.ts", [
    [
      "priority: a quiesced leader never wakes",
      "Math.min(region.nextTickAt, this.trials.nextTickAt(region))",
      "region.nextTickAt",
    ],
  ]),
];
