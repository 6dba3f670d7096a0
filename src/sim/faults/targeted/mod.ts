/**
 * Steered faults: they wait for telling moments, and strike then. Chance alone would bring about what
 * they do once in thousands of runs.
 *
 * @module
 */

import { crashInstalling, hangAtNewTerm, keepSnapshotBack } from "./disks.ts";
import { forgetVoter, shortenTail, splitMajorities } from "./elections.ts";
import { delayEchoes, leadAgainOverRead } from "./reads.ts";
import type { SteeredKind } from "./kinds.ts";
import type { Replica } from "../../cluster/replica.ts";
import type { Play, Script } from "./stage.ts";
import { Stage } from "./stage.ts";

export { type Script, Stage };

/** What each does. */
export const PLAYS: Readonly<Record<SteeredKind, Play>> = {
  "split-majorities": splitMajorities,
  "shorten-tail": withLeader(shortenTail),
  "hang-at-new-term": withLeader(hangAtNewTerm),
  "keep-snapshot-back": withLeader(keepSnapshotBack),
  "delay-echoes": withLeader(delayEchoes),
  "lead-again": withLeader(leadAgainOverRead),
  "forget-voter": withLeader(forgetVoter),
  "crash-installing": withLeader(crashInstalling),
};

/** Ends at once when nobody leads. */
function withLeader(play: (stage: Stage, leader: Replica) => Script): Play {
  return function* (stage) {
    const leader = stage.leader();
    if (leader !== undefined) yield* play(stage, leader);
  };
}
