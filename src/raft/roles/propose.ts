/**
 * Proposal handling on the leader (Raft §5.3). Configuration changes are validated and accepted one
 * at a time (thesis §4.1, §4.3).
 *
 * @module
 */

import { ConfChangeError, ProposalDroppedError, type RaftError } from "../errors.ts";
import { applyChange } from "../membership/changer.ts";
import { decodeConfChange, toConfChangeV2 } from "../membership/codec.ts";
import type { Raft } from "../raft.ts";
import { type ConfChangeV2, createEntry, type Message, type RaftLogEntry } from "../types.ts";
import { broadcastAppend } from "./send.ts";

/**
 * Appends and replicates the proposed entries, all or none. An undecodable configuration change
 * rejects the whole message. A change that is currently invalid becomes an empty entry, so the
 * other entries keep their indexes.
 */
export function handleProposal(raft: Raft, message: Message): RaftError | undefined {
  if (raft.self() === undefined) {
    return new ProposalDroppedError("this replica is no longer a member");
  }
  if (raft.leadTransferee !== 0) return new ProposalDroppedError("leadership is being transferred");
  let entries = message.entries;
  let pendingConfIndex = raft.pendingConfIndex;
  const accepted: ConfChangeV2[] = [];
  for (let i = 0; i < message.entries.length; i++) {
    if (message.entries[i].type === "normal") continue;
    const change = decodeChange(message.entries[i]);
    if (change instanceof ConfChangeError) return change;
    const rejection = raft.config.disableConfChangeValidation
      ? undefined
      : rejectionReason(raft, change, pendingConfIndex);
    if (rejection === undefined) {
      pendingConfIndex = raft.log.lastIndex() + 1 + i;
      accepted.push(change);
    } else {
      raft.config.logger.info(`ignored a configuration change: ${rejection}`);
      entries = entries.with(i, createEntry({}));
    }
  }
  if (!raft.appendEntries(entries)) return new ProposalDroppedError("the uncommitted log is full");
  raft.pendingConfIndex = pendingConfIndex;
  for (const { changes } of accepted) {
    if (changes.length > 0) raft.emit("ChangeConf", undefined, changes);
  }
  broadcastAppend(raft);
  return undefined;
}

function decodeChange(entry: RaftLogEntry): ConfChangeV2 | ConfChangeError {
  try {
    return toConfChangeV2(decodeConfChange(entry.type, entry.command));
  } catch (error) {
    if (error instanceof ConfChangeError) return error;
    throw error;
  }
}

/** Returns the reason a configuration change cannot be appended now, or undefined. */
function rejectionReason(
  raft: Raft,
  change: ConfChangeV2,
  pendingConfIndex: number,
): string | undefined {
  const { applied } = raft.log;
  if (pendingConfIndex > applied) {
    return `possible unapplied change at index ${pendingConfIndex} (applied to ${applied})`;
  }
  const leaves = change.changes.length === 0;
  if (raft.tracker.isJoint() && !leaves) return "must leave the joint configuration first";
  if (!raft.tracker.isJoint() && leaves) return "not in a joint configuration";
  return dryRun(raft, change);
}

/**
 * Dry-runs a configuration change and returns any error message. No other change is pending, so the
 * result at apply time is the same. An invalid change, such as removing all voters, would stop
 * every replica.
 */
function dryRun(raft: Raft, change: ConfChangeV2): string | undefined {
  try {
    applyChange(raft.tracker, change, raft.newPeers());
    return undefined;
  } catch (error) {
    if (error instanceof ConfChangeError) return error.message;
    throw error;
  }
}
