/**
 * Applying configuration changes (thesis §4). A change takes effect on each replica when it is
 * applied there, not when it is appended.
 *
 * @module
 */

import { applyChange, type Membership } from "../membership/changer.ts";
import type { Raft } from "../raft.ts";
import { type ConfChangeV2, type ConfState, NO_PEER } from "../types.ts";
import { advanceCommit } from "./commit.ts";
import { respondToConfirmedReads } from "./read_index.ts";
import { becomeFollower } from "./transitions.ts";
import { sendAppend } from "./send.ts";

/**
 * Applies a committed change and returns the resulting configuration. If a snapshot arrived after
 * the change was delivered to the host, the snapshot's newer configuration stays active.
 *
 * @throws ConfChangeError if the change is invalid. The configuration is left unchanged.
 */
export function applyConfChange(raft: Raft, change: ConfChangeV2): ConfState {
  if (raft.log.unstable.snapshot !== undefined && raft.replaced !== undefined) {
    raft.replaced = applyChange(raft.replaced, change, raft.newPeers());
    return raft.replaced.confState;
  }
  switchTo(raft, applyChange(raft.tracker, change, raft.newPeers()));
  return raft.tracker.confState;
}

function switchTo(raft: Raft, { confState, progress }: Membership): void {
  raft.tracker.use(confState, progress);
  raft.emit("ApplyConfChange");
  const list = (ids: readonly number[]) =>
    ids.length === 0 ? "none" : raft.config.describePeers(...ids);
  raft.config.logger.info(
    `switched to voters (${list(confState.voters)})` +
      (raft.tracker.isJoint() ? ` and (${list(confState.votersOutgoing)})` : "") +
      `, learners (${list(confState.learners)})`,
  );
  if (raft.role !== "leader") return;
  const self = raft.self();
  if (self === undefined || self.isLearner) {
    // Without `stepDownOnRemoval`, a removed or demoted leader keeps leading but does not count
    // toward the quorum.
    if (raft.config.stepDownOnRemoval) becomeFollower(raft, raft.term, NO_PEER);
    return;
  }
  // A smaller quorum may advance the commit index. Otherwise, probe any new peers immediately.
  if (!advanceCommit(raft)) {
    for (const peer of raft.tracker.peers) {
      if (peer.id !== raft.id) sendAppend(raft, peer, false);
    }
  }
  respondToConfirmedReads(raft);
  if (raft.leadTransferee !== NO_PEER && !raft.tracker.voters.has(raft.leadTransferee)) {
    raft.leadTransferee = NO_PEER;
  }
}
