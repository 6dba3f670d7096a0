/**
 * Election and heartbeat timers, driven by ticks from the host (Raft §5.2).
 *
 * @module
 */

import type { Raft } from "./raft.ts";
import { defaultCampaign, startCampaign } from "./roles/election.ts";
import { checkQuorum, endTransfer } from "./roles/leader.ts";
import { broadcastHeartbeat } from "./roles/send.ts";

/** Advances the logical clock by one tick. */
export function tick(raft: Raft): void {
  raft.electionElapsed++;
  if (raft.role === "leader") tickLeader(raft);
  else if (raft.isPromotable() && raft.electionElapsed >= raft.randomizedElectionTimeout) {
    raft.electionElapsed = 0;
    startCampaign(raft, defaultCampaign(raft));
  }
}

function tickLeader(raft: Raft): void {
  raft.heartbeatElapsed++;
  if (raft.electionElapsed >= raft.config.electionTick) {
    raft.electionElapsed = 0;
    if (raft.config.checkQuorum) checkQuorum(raft);
    if (raft.role !== "leader") return;
    // Abort a leadership transfer that did not finish within an election timeout.
    endTransfer(raft);
  }
  if (raft.heartbeatElapsed >= raft.config.heartbeatTick) {
    raft.heartbeatElapsed = 0;
    broadcastHeartbeat(raft);
  }
}
