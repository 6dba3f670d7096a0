/**
 * Targeted faults: scripts that wait for a specific cluster state before injecting each fault.
 * Random injection would produce these scenarios only once in thousands of runs.
 *
 * @module
 */

import { crashInstalling, hangAtNewTerm, slowDisks } from "./disks.ts";
import { shortenTail, splitMajorities, wipeVoter } from "./elections.ts";
import { delayHeartbeatResponses, reelectDuringRead } from "./reads.ts";
import type { TargetedKind } from "./kinds.ts";
import type { Replica } from "../../cluster/replica.ts";
import type { Script, ScriptFactory } from "./context.ts";
import { FaultContext } from "./context.ts";

export { FaultContext, type Script };

/** The script for each targeted fault. */
export const SCRIPTS: Readonly<Record<TargetedKind, ScriptFactory>> = {
  "split-majorities": splitMajorities,
  "truncate-leader-log": withLeader(shortenTail),
  "stall-disk-at-new-term": withLeader(hangAtNewTerm),
  "slow-disks": withLeader(slowDisks),
  "delay-heartbeat-responses": withLeader(delayHeartbeatResponses),
  "reelect-during-read": withLeader(reelectDuringRead),
  "wipe-voter": withLeader(wipeVoter),
  "crash-during-install": withLeader(crashInstalling),
};

/** Passes the current leader to a script, or skips the script if there is no leader. */
function withLeader(script: (context: FaultContext, leader: Replica) => Script): ScriptFactory {
  return function* (context) {
    const leader = context.leader();
    if (leader !== undefined) yield* script(context, leader);
  };
}
