/**
 * Mutants of the rule that recognizes a replica that has lost its past.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of marks, ballots and claims. */
export const LOST_STATE_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/lost_state/guard.ts", [
    ["marks uncommitted entries", "Math.min(matchIndex, commitIndex, ", "Math.min(matchIndex, "],
    ["does not store marks", "appends.deferMarks(marks);", ""],
    [
      "lets an older copy of a sole voter serve",
      "own.disk !== disk || lacks(storage, own)",
      "own.disk !== disk",
    ],
  ]),
  ...mutantsOf("node/lost_state/ballots.ts", [
    ["counts the vote of an older copy", "(isBehind ? behind : intact).push", "intact.push"],
    ["elects no leader among copies of different ages", "if (!isUnanimous) return", "return"],
  ]),
  ...mutantsOf("node/lost_state/claims.ts", [
    ["ignores the claim of a live cluster", "own.isAlone && claim.liveVoters > 1", "false"],
  ]),
];
