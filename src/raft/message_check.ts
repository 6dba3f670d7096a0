/**
 * Validates incoming messages before they change any state. Numeric fields must be in range, and
 * the contents must be possible for a correct peer given the local state. Invalid messages yield a
 * typed error; peer input never makes the core throw.
 *
 * @module
 */

import { ConfChangeError, MessageRejectedError } from "./errors.ts";
import { checkConfState } from "./membership/restore.ts";
import { type Raft, TERM_MAX } from "./raft.ts";
import type { EntryType, Message, RaftLogEntry } from "./types.ts";

const FROM_SELF = "the sender ID equals the local ID";
const ENTRY_TYPES: readonly EntryType[] = ["normal", "conf-change", "conf-change-v2"];

/** Returns an error if `message` is invalid, otherwise undefined. */
export function checkMessage(raft: Raft, message: Message): MessageRejectedError | undefined {
  const reason = checkNumbers(message) ?? checkKind(raft, message);
  return reason === undefined
    ? undefined
    : new MessageRejectedError(`cannot handle ${message.type} from ${message.from}: ${reason}`);
}

function checkNumbers(message: Message): string | undefined {
  return checkNumber("from", message.from) ?? checkNumber("term", message.term) ??
    checkNumber("index", message.index) ?? checkNumber("logTerm", message.logTerm) ??
    checkNumber("commit", message.commit) ?? checkNumber("rejectHint", message.rejectHint) ??
    checkNumber("requestSnapshot", message.requestSnapshot) ??
    checkNumber("commitTerm", message.commitTerm) ?? checkPriority(message.priority) ??
    (message.term > TERM_MAX
      ? `term must be at most ${TERM_MAX}: found ${message.term}`
      : undefined);
}

function checkNumber(name: string, value: number): string | undefined {
  return Number.isSafeInteger(value) && value >= 0
    ? undefined
    : `${name} must be an integer from 0 to 2^53-1: found ${String(value)}`;
}

function checkPriority(priority: number): string | undefined {
  return Number.isSafeInteger(priority)
    ? undefined
    : `priority must be an integer: found ${String(priority)}`;
}

function checkKind(raft: Raft, message: Message): string | undefined {
  switch (message.type) {
    case "append":
      return checkSender(raft, message) ?? checkAppend(message);
    case "heartbeat":
      return checkSender(raft, message) ?? checkHeartbeat(raft, message);
    case "snapshot":
      return checkSender(raft, message) ?? checkSnapshot(message);
    case "vote":
    case "pre-vote":
      return checkSender(raft, message) ?? checkLastTerm(message);
    case "append-response":
      return checkAppendResponse(raft, message);
    case "heartbeat-response":
      return message.from === raft.id ? FROM_SELF : undefined;
    case "propose":
      return checkProposal(message.entries);
    case "read-index":
    case "read-index-response":
      return message.entries.length === 1
        ? undefined
        : `expected exactly one entry with the read context: found ${message.entries.length}`;
    case "storage-append-response":
      return checkStored(raft, message);
    case "storage-apply-response":
      return checkApplied(raft, message);
    case "vote-response":
    case "pre-vote-response":
    case "timeout-now":
    case "transfer-leader":
      return undefined;
    default:
      return `unknown message type ${String(message.type)}`;
  }
}

/** A message from a leader or candidate must carry a term and another replica's ID. */
function checkSender(raft: Raft, message: Message): string | undefined {
  if (message.from === 0) return "the sender is missing";
  if (message.from === raft.id) return FROM_SELF;
  return message.term === 0 ? "the term is missing" : undefined;
}

/** A candidate's last log term cannot exceed its current term. */
function checkLastTerm({ term, logTerm }: Message): string | undefined {
  return logTerm > term ? `last log term ${logTerm} exceeds message term ${term}` : undefined;
}

/** Appended entries must be contiguous, with non-decreasing terms no higher than the leader's. */
function checkAppend({ term, index, logTerm, entries }: Message): string | undefined {
  let previousTerm = logTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i];
    if (entry.index !== index + 1 + i) {
      return `entry ${entry.index} does not follow ${index + i}`;
    }
    if (!Number.isSafeInteger(entry.term) || entry.term < previousTerm || entry.term > term) {
      return `entry ${entry.index} of term ${entry.term} cannot follow term ${previousTerm}`;
    }
    if (!ENTRY_TYPES.includes(entry.type)) return `unknown entry type ${String(entry.type)}`;
    previousTerm = entry.term;
  }
  if (previousTerm > term) return `log term ${previousTerm} is beyond the leader's term ${term}`;
  return Number.isSafeInteger(index + entries.length) ? undefined : "indices beyond 2^53-1";
}

/** A heartbeat's commit index never exceeds the index that the follower has acknowledged. */
function checkHeartbeat(raft: Raft, { term, commit }: Message): string | undefined {
  const lastIndex = raft.log.lastIndex();
  if (term < raft.term || commit <= lastIndex) return undefined;
  return `commit ${commit} is beyond the last index ${lastIndex}: ` +
    "acknowledged log entries were lost";
}

function checkSnapshot({ term, snapshot }: Message): string | undefined {
  if (snapshot === undefined) return undefined;
  const { metadata } = snapshot;
  const problem = checkNumber("snapshot index", metadata.index) ??
    checkNumber("snapshot term", metadata.term);
  if (problem !== undefined) return problem;
  if (metadata.term > term) return `snapshot term ${metadata.term} exceeds message term ${term}`;
  try {
    checkConfState(metadata.confState);
    return undefined;
  } catch (error) {
    if (error instanceof ConfChangeError) return error.message;
    throw error;
  }
}

/**
 * A follower cannot acknowledge an index, or request a snapshot, beyond the leader's log. A replica
 * never rejects its own append.
 */
function checkAppendResponse(raft: Raft, message: Message): string | undefined {
  if (message.reject && message.from === raft.id) return FROM_SELF;
  // Term 0 is treated as the current term. The host drops such responses if they come from peers.
  const isCurrent = message.term === raft.term || message.term === 0;
  if (raft.role !== "leader" || !isCurrent) return undefined;
  const lastIndex = raft.log.lastIndex();
  if (!message.reject && message.index > lastIndex) {
    return `index ${message.index} is beyond the last index ${lastIndex}`;
  }
  if (message.requestSnapshot > lastIndex) {
    return `requested snapshot ${message.requestSnapshot} is beyond the last index ${lastIndex}`;
  }
  return undefined;
}

function checkProposal(entries: readonly RaftLogEntry[]): string | undefined {
  if (entries.length === 0) return "a proposal needs an entry";
  const unknown = entries.find((entry) => !ENTRY_TYPES.includes(entry.type));
  return unknown === undefined ? undefined : `unknown entry type ${String(unknown.type)}`;
}

/** A storage response cannot carry a future term or a snapshot that the core never accepted. */
function checkStored(raft: Raft, { term, snapshot }: Message): string | undefined {
  if (term > raft.term) return `term ${term} exceeds the current term ${raft.term}`;
  if (snapshot === undefined) return undefined;
  const problem = checkNumber("snapshot index", snapshot.metadata.index);
  if (problem !== undefined || snapshot.metadata.index <= raft.log.committed) return problem;
  return `snapshot ${snapshot.metadata.index} was never part of a Ready`;
}

/** An apply response cannot carry a future term or entries that were never part of a Ready. */
function checkApplied(raft: Raft, { term, entries }: Message): string | undefined {
  if (term > raft.term) return `term ${term} exceeds the current term ${raft.term}`;
  const last = entries[entries.length - 1];
  if (last === undefined) return undefined;
  const problem = checkNumber("entry index", last.index);
  if (problem !== undefined || last.index <= raft.log.applying) return problem;
  return `entry ${last.index} was never part of a Ready`;
}
