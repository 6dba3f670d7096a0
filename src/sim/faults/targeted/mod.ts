/**
 * Targeted faults: scripts that wait for a specific cluster state before injecting each fault.
 * Random injection would produce these scenarios only once in thousands of runs.
 *
 * @module
 */

import { crashInstalling, hangAtNewTerm, slowDisks } from "./disks.ts";
import { shortenTail, splitMajorities, wipeVoter } from "./elections.ts";
import { delayHeartbeatResponses, reelectDuringRead } from "./reads.ts";
import type { Replica } from "../../cluster/replica.ts";
import type { FaultContext, Script } from "./context.ts";

/** The script for each targeted fault. */
export const SCRIPTS = {
  "split-majorities": splitMajorities,
  "truncate-leader-log": withLeader(shortenTail),
  "stall-disk-at-new-term": withLeader(hangAtNewTerm),
  "slow-disks": withLeader(slowDisks),
  "delay-heartbeat-responses": withLeader(delayHeartbeatResponses),
  "reelect-during-read": withLeader(reelectDuringRead),
  "wipe-voter": withLeader(wipeVoter),
  "crash-during-install": withLeader(crashInstalling),
};

/** Name of a targeted fault. */
export type TargetedKind = keyof typeof SCRIPTS;

/** Passes the current leader to a script, or skips the script if there is no leader. */
function withLeader(script: (context: FaultContext, leader: Replica) => Script) {
  return function* (context: FaultContext): Script {
    const leader = context.stableLeader();
    if (leader !== undefined) yield* script(context, leader);
  };
}
