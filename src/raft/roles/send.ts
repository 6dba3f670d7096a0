/**
 * Sends the leader's appends, snapshots and heartbeats according to each peer's replication state
 * (Raft §5.2, §5.3, §7).
 *
 * @module
 */

import {
  CompactedError,
  RaftInvariantError,
  SnapshotTemporarilyUnavailableError,
} from "../errors.ts";
import type { Raft } from "../raft.ts";
import type { ReplicationState } from "../replication/replication_state.ts";
import { commandsSize } from "../size.ts";
import type { RaftLogEntry, Snapshot } from "../types.ts";

const NONE: readonly RaftLogEntry[] = Object.freeze([]);

/** Minimum number of messages that `maxInflightEntries` is split into, so that they pipeline. */
const WINDOW_MESSAGES_MIN = 4;

/**
 * Sends `peer` its next entries, or a snapshot if they were compacted. Returns false if the peer is
 * paused or there is nothing to send.
 *
 * @param evenIfEmpty Whether to send an append without entries, to convey the commit index.
 */
export function sendAppend(raft: Raft, peer: ReplicationState, evenIfEmpty: boolean): boolean {
  if (peer.isPaused()) return false;
  if (peer.pendingRequestSnapshot !== 0) return sendSnapshot(raft, peer);
  const previousIndex = peer.nextIndex - 1;
  const previousTerm = raft.log.term(previousIndex);
  if (previousTerm === undefined) return sendSnapshot(raft, peer);
  const entries = entriesFor(raft, peer);
  if (entries === undefined) return evenIfEmpty && sendSnapshot(raft, peer);
  if (entries.length === 0 && !evenIfEmpty) return false;
  const { committed } = raft.log;
  raft.send({
    type: "append",
    to: peer.id,
    index: previousIndex,
    logTerm: previousTerm,
    entries,
    commit: committed,
  });
  peer.sentEntries(entries.length, commandsSize(entries));
  if (hasTooManyEntries(raft, peer)) peer.appendPaused = true;
  peer.sentCommit(committed);
  return true;
}

/** Sends every other peer an append, even an empty one. */
export function broadcastAppend(raft: Raft): void {
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id) sendAppend(raft, peer, true);
  }
}

/**
 * Sends a heartbeat to every other peer. The commit index is capped at the peer's match index,
 * because its later entries may conflict.
 */
export function broadcastHeartbeat(raft: Raft): void {
  const context = raft.readOnly.heartbeatContext();
  for (const peer of raft.tracker.peers) {
    if (peer.id === raft.id) continue;
    const commit = Math.min(peer.matchIndex, raft.log.committed);
    raft.send({ type: "heartbeat", to: peer.id, commit, context });
    peer.sentCommit(commit);
  }
}

/**
 * Returns a peer's next entries, or undefined if they were compacted. Returns no entries when the
 * window is full: the response to an empty append reveals whether the in-flight appends were lost.
 */
function entriesFor(raft: Raft, peer: ReplicationState): readonly RaftLogEntry[] | undefined {
  if (peer.state === "replicate" && peer.inflights.isFull()) return NONE;
  if (hasTooManyEntries(raft, peer)) return NONE;
  const { maxSizePerMessage, maxInflightEntries } = raft.config;
  const countMax = Math.ceil(maxInflightEntries / WINDOW_MESSAGES_MIN) || Infinity;
  try {
    return raft.log.entries(peer.nextIndex, maxSizePerMessage, countMax);
  } catch (error) {
    if (error instanceof CompactedError) return undefined;
    throw error;
  }
}

/** Whether the entries in flight to a peer have reached `maxInflightEntries`. */
function hasTooManyEntries(
  { config: { maxInflightEntries } }: Raft,
  peer: ReplicationState,
): boolean {
  return maxInflightEntries > 0 && peer.state === "replicate" &&
    peer.nextIndex - 1 - peer.matchIndex >= maxInflightEntries;
}

/**
 * Sends the latest snapshot to a recently active peer. Returns false if the snapshot is
 * unavailable, or older than the peer's requested index or match index.
 */
function sendSnapshot(raft: Raft, peer: ReplicationState): boolean {
  if (!peer.recentActive) return false;
  const snapshot = availableSnapshot(raft);
  if (snapshot === undefined) return false;
  const { index } = snapshot.metadata;
  if (index < Math.max(peer.pendingRequestSnapshot, peer.matchIndex)) return false;
  if (index === 0) throw new RaftInvariantError("storage returned an empty snapshot");
  raft.config.logger.debug(`is sending snapshot ${index} to ${raft.config.describePeers(peer.id)}`);
  peer.becomeSnapshot(index);
  raft.send({ type: "snapshot", to: peer.id, snapshot });
  return true;
}

function availableSnapshot(raft: Raft): Snapshot | undefined {
  try {
    return raft.log.snapshot();
  } catch (error) {
    if (error instanceof SnapshotTemporarilyUnavailableError) return undefined;
    throw error;
  }
}
