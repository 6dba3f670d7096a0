/**
 * Leader logic (Raft §5.3, figure 2): append and heartbeat responses, check-quorum and leadership
 * transfer.
 *
 * @module
 */

import type { RaftError } from "../errors.ts";
import type { Raft } from "../raft.ts";
import type { ReplicationState } from "../replication/replication_state.ts";
import { type Message, NO_PEER, type PeerId } from "../types.ts";
import { advanceCommit, leaveJointAutomatically } from "./commit.ts";
import { handleProposal } from "./propose.ts";
import { handleReadAck, handleReadRequest } from "./read_index.ts";
import { becomeFollower } from "./transitions.ts";
import { sendAppend } from "./send.ts";

/** Handles a message on the leader. The message's term is the current term or 0. */
export function stepLeader(raft: Raft, message: Message): RaftError | undefined {
  switch (message.type) {
    case "propose":
      return handleProposal(raft, message);
    case "read-index":
      handleReadRequest(raft, message);
      return undefined;
  }
  const peer = raft.tracker.get(message.from);
  if (peer === undefined) return undefined;
  switch (message.type) {
    case "append-response":
      peer.recentActive = true;
      if (message.reject) handleRejection(raft, peer, message);
      else handleAcknowledgement(raft, peer, message.index);
      break;
    case "heartbeat-response":
      handleHeartbeatResponse(raft, peer, message);
      break;
    case "transfer-leader":
      transferLeadership(raft, peer);
      break;
  }
  return undefined;
}

/** Steps down unless a quorum was heard from since the last check (thesis §6.2). */
export function checkQuorum(raft: Raft): void {
  if (!raft.tracker.isQuorumActive()) {
    raft.config.logger.warn(`stepped down: the quorum is not active`);
    becomeFollower(raft, raft.term, NO_PEER);
  }
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id) peer.recentActive = false;
  }
}

/** Moves an unreachable peer to probe mode, since its in-flight appends were probably lost. */
export function noteUnreachable(raft: Raft, id: PeerId): void {
  const peer = raft.tracker.get(id);
  if (raft.role === "leader" && peer?.state === "replicate") peer.becomeProbe();
}

/** See `RawNode.reportRejected`. */
export function noteRejected(raft: Raft, id: PeerId, index: number): void {
  const peer = raft.tracker.get(id);
  if (raft.role !== "leader" || peer === undefined || peer.state === "snapshot") return;
  if (index !== peer.matchIndex || index <= raft.log.committed) return;
  peer.matchIndex = raft.log.committed;
  peer.becomeProbe();
  sendAppend(raft, peer, true);
}

/**
 * Handles the outcome of a snapshot transfer. On success or failure, appends stay paused until the
 * peer acknowledges the snapshot or a heartbeat.
 */
export function noteSnapshotSent(raft: Raft, id: PeerId, ok: boolean): void {
  const peer = raft.tracker.get(id);
  if (raft.role !== "leader" || peer?.state !== "snapshot") return;
  // The peer did not apply the failed snapshot, so probe from its match index.
  if (!ok) peer.pendingSnapshot = 0;
  peer.becomeProbe();
  peer.appendPaused = true;
  peer.pendingRequestSnapshot = 0;
}

/**
 * Lowers a peer's next index after a rejected append. The rejection carries an index hint and the
 * peer's term at that index. Leader entries with a higher term cannot match, so one probe per term
 * is enough (Raft §5.3).
 */
function handleRejection(raft: Raft, peer: ReplicationState, message: Message): void {
  if (message.requestSnapshot !== 0) {
    if (!peer.maybeRequestSnapshot(message.index, message.requestSnapshot)) return;
  } else {
    const hint = message.logTerm > 0
      ? raft.log.findConflictByTerm(message.rejectHint, message.logTerm).index
      : message.rejectHint;
    if (!peer.maybeDecreaseTo(message.index, hint)) return;
  }
  raft.config.logger.debug(
    `decreased next index of ${raft.config.describePeers(peer.id)} to ${peer.nextIndex}`,
  );
  if (peer.state === "replicate") peer.becomeProbe();
  sendAppend(raft, peer, true);
}

/** Updates a peer's match index, advances the commit index and sends further entries. */
function handleAcknowledgement(raft: Raft, peer: ReplicationState, index: number): void {
  // Index 0 answers a message of an earlier term, and says nothing about the peer's log.
  if (index === 0) return;
  // An acknowledgement at the existing match index still ends probe mode (the probe was lost) or
  // snapshot mode (an up-to-date peer requested the snapshot).
  const endsWait = peer.matchIndex === index &&
    (peer.state === "probe" || (peer.state === "snapshot" && index >= peer.pendingSnapshot));
  if (!peer.maybeUpdate(index) && !endsWait) return;
  if (peer.state === "probe") {
    peer.becomeReplicate();
  } else if (peer.state === "replicate") {
    peer.inflights.freeUpTo(index);
  } else if (peer.matchIndex + 1 >= raft.log.firstIndex()) {
    // The peer can now catch up from the log, whichever snapshot it applied.
    peer.becomeProbe();
    peer.becomeReplicate();
    if (index >= peer.pendingRequestSnapshot) peer.pendingRequestSnapshot = 0;
  }
  const isSelf = peer.id === raft.id;
  if (!advanceCommit(raft) && !isSelf && peer.canRaiseCommit(raft.log.committed)) {
    sendAppend(raft, peer, true);
  }
  if (isSelf) return;
  // The in-flight window may now have capacity for several messages.
  while (sendAppend(raft, peer, false));
  if (peer.id === raft.leadTransferee && peer.matchIndex === raft.log.lastIndex()) {
    raft.send({ type: "timeout-now", to: peer.id });
  }
}

/**
 * Marks the peer active, retries appends that may have been lost, and acknowledges pending reads.
 */
function handleHeartbeatResponse(raft: Raft, peer: ReplicationState, message: Message): void {
  peer.recentActive = true;
  peer.appendPaused = false;
  if (
    peer.matchIndex < raft.log.lastIndex() || peer.state === "probe" ||
    peer.pendingRequestSnapshot !== 0
  ) {
    sendAppend(raft, peer, true);
  }
  handleReadAck(raft, message);
}

/**
 * Transfers leadership (thesis §3.10): catches up the target's log, then sends `timeout-now`.
 * Proposals are dropped during the transfer, which is aborted after an election timeout.
 */
function transferLeadership(raft: Raft, target: ReplicationState): void {
  if (target.isLearner || target.id === raft.leadTransferee) return;
  if (target.id === raft.id) return endTransfer(raft);
  raft.config.logger.info(
    `is transferring leadership to ${raft.config.describePeers(target.id)} at term ${raft.term}`,
  );
  raft.electionElapsed = 0;
  raft.leadTransferee = target.id;
  if (target.matchIndex === raft.log.lastIndex()) {
    raft.send({ type: "timeout-now", to: target.id });
  } else {
    sendAppend(raft, target, true);
  }
}

/** Aborts any leadership transfer, so that proposals are accepted again (thesis §3.10). */
export function endTransfer(raft: Raft): void {
  if (raft.leadTransferee === NO_PEER) return;
  raft.leadTransferee = NO_PEER;
  leaveJointAutomatically(raft);
}
