/**
 * Advances the commit and applied indexes, and then releases reads, notifies followers and leaves
 * joint configurations.
 *
 * @module
 */

import type { Raft } from "../raft.ts";
import { createEntry, NO_PEER, type Snapshot } from "../types.ts";
import { releasePostponedReads } from "./read_index.ts";
import { broadcastAppend } from "./send.ts";

/**
 * Commits the highest index stored by a quorum if that entry is from the current term. Entries of
 * earlier terms commit only indirectly (Raft §5.4.2, figure 8). If the commit index advanced,
 * notifies the followers and returns true.
 */
export function advanceCommit(raft: Raft): boolean {
  const index = raft.tracker.committedIndex();
  if (!raft.log.maybeCommit(index, raft.term)) return false;
  raft.emit("Commit");
  releasePostponedReads(raft);
  broadcastAppend(raft);
  return true;
}

/** Records that entries up to `index`, totaling `size` bytes, were applied. */
export function noteApplied(raft: Raft, index: number, size: number): void {
  const applied = Math.max(index, raft.log.applied);
  raft.log.appliedTo(applied, size);
  leaveJointAutomatically(raft);
}

/** Records that a received snapshot is durable and applied. */
export function noteSnapshotApplied(raft: Raft, snapshot: Snapshot): void {
  const { index } = snapshot.metadata;
  raft.log.unstable.stableSnapshotTo(index);
  noteApplied(raft, index, 0);
}

/**
 * Proposes the empty change that leaves a joint configuration, once the leader has applied the
 * change that entered it (thesis §4.3). Deferred during a leadership transfer, until the transfer
 * is aborted or the next leader takes over.
 */
export function leaveJointAutomatically(raft: Raft): void {
  if (raft.role !== "leader" || !raft.tracker.confState.autoLeave) return;
  if (raft.log.applied < raft.pendingConfIndex) return;
  if (raft.self() === undefined || raft.leadTransferee !== NO_PEER) return;
  const index = raft.log.lastIndex() + 1;
  if (!raft.appendEntries([createEntry({ type: "conf-change-v2" })])) return;
  raft.pendingConfIndex = index;
  raft.config.logger.info(`is leaving the joint configuration`);
  broadcastAppend(raft);
}
