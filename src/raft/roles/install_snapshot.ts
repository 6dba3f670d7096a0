/**
 * Snapshot installation on a follower (Raft §7). The snapshot replaces the log and configuration,
 * unless the log already contains its last entry.
 *
 * @module
 */

import { restoreMembership } from "../membership/restore.ts";
import type { Raft } from "../raft.ts";
import type { ConfState, Message, PeerId, Snapshot } from "../types.ts";

/**
 * Installs a snapshot and acknowledges it. If the snapshot is ignored, responds with the commit
 * index.
 */
export function handleSnapshot(raft: Raft, message: Message): void {
  const { snapshot, from: to } = message;
  const installed = snapshot !== undefined && install(raft, snapshot);
  const index = installed ? raft.log.lastIndex() : raft.log.committed;
  raft.send({ type: "append-response", to, index });
}

/** Returns false if the snapshot is stale, already matches the log, or excludes this replica. */
function install(raft: Raft, snapshot: Snapshot): boolean {
  const { log } = raft;
  const { index, term, confState } = snapshot.metadata;
  // A requested snapshot may be at the commit index, because its purpose is to replace the state
  // machine. A snapshot older than the request would discard acknowledged entries.
  const requested = raft.pendingRequestSnapshot !== 0 && index >= raft.pendingRequestSnapshot;
  if (index < log.committed || (index === log.committed && !requested)) return false;
  if (!includes(confState, raft.id)) {
    raft.config.logger.warn(`rejected a snapshot: not in the snapshot's configuration`);
    return false;
  }
  if (!requested && log.matchesTerm(index, term)) {
    // The log already contains the snapshot's entries, so only advance the commit index.
    log.commitTo(index);
    return false;
  }
  // If an earlier snapshot is still pending, the host has not seen its configuration, so keep
  // `replaced`.
  if (log.unstable.snapshot === undefined) {
    raft.replaced = { confState: raft.tracker.confState, progress: raft.tracker.progress };
  }
  log.restore(snapshot);
  raft.pendingRequestSnapshot = 0;
  const { confState: restored, progress } = restoreMembership(confState, raft.newPeers());
  raft.tracker.use(restored, progress);
  raft.emit("ApplyConfChange");
  raft.config.logger.info(`restored snapshot (term ${term}, index ${index})`);
  return true;
}

/** Whether a configuration has this peer; `learnersNext` are outgoing voters as well. */
function includes(confState: ConfState, id: PeerId): boolean {
  return confState.voters.includes(id) || confState.learners.includes(id) ||
    confState.votersOutgoing.includes(id);
}
