/**
 * Checks that a replica's committed entries are also its leader's. Raft guarantees this (§5.4) only
 * while a majority keeps its disks. If disks are restored to different points in time, the older
 * members can elect a leader and commit other entries at the same indexes. The core would not
 * notice: it acknowledges everything up to its commit index without a comparison.
 *
 * A leader's first append to a follower includes an entry of the leader's own term, so the conflict
 * shows before the follower acknowledges anything. Terms alone are not enough, because a restored
 * majority can use a term twice. An append that follows an entry of an earlier term therefore has
 * that entry's checksum as its context.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import {
  createMessage,
  type LogStorage,
  type Message,
  type RaftLogEntry,
  type RawNode,
} from "../../raft/mod.ts";
import { BootstrapError } from "../contract/errors.ts";
import type { Position } from "./marks.ts";

/** Dependencies of a `CommittedHistory`. */
interface HistoryDeps {
  readonly core: RawNode;
  readonly storage: LogStorage;
}

/** Compares a replica's committed entries with what its leader sends. */
export class CommittedHistory {
  readonly #deps: HistoryDeps;
  /** The latest term that is known to have a committed entry. */
  #committedTerm = 0;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the lowest read index that the current leader can confirm from now on: its commit index
   * is at least this replica's, and at an entry of its own term (thesis §6.4).
   */
  readIndexMin(): number {
    const { currentTerm, commitIndex } = this.#deps.core.basicStatus().hardState;
    if (this.#committedTerm === currentTerm) return commitIndex;
    const term = this.#termAt(commitIndex);
    if (term === undefined) return commitIndex;
    this.#committedTerm = term;
    return term < currentTerm ? commitIndex + 1 : commitIndex;
  }

  /** Adds the checksum of the preceding entry to an append, if that entry is of an earlier term. */
  withChecksum(message: Message): Message {
    const isNeeded = message.type === "append" && message.logTerm < message.term;
    const previous = isNeeded ? this.#entryAt(message.index) : undefined;
    if (previous?.term !== message.logTerm) return message;
    return createMessage({ ...message, context: checksumOf(previous) });
  }

  /** Returns a fatal error if a leader's append or snapshot contradicts a committed entry. */
  conflictWith(message: Message): BootstrapError | undefined {
    const { type, snapshot, index, entries, context } = message;
    if (type !== "append" && type !== "snapshot") return undefined;
    const { currentTerm, commitIndex } = this.#deps.core.basicStatus().hardState;
    if (message.term < currentTerm) return undefined;
    const previous = type === "append" && context?.length ? this.#entryAt(index) : undefined;
    if (previous?.term === message.logTerm && !checksumOf(previous).equals(context!)) {
      return conflictError(message.from, previous, previous);
    }
    // Entries after the commit index may differ legitimately, and the core replaces them. Treating
    // that as a conflict would stop a healthy follower.
    if (type === "append" && index >= commitIndex) return undefined;
    // By the Log Matching Property, the last entry that both have stands for the earlier ones.
    const entry = entries[Math.min(entries.length, commitIndex - index) - 1];
    const theirs = snapshot?.metadata ?? entry ?? { index, term: message.logTerm };
    const at = Math.min(Math.max(theirs.index, this.#deps.storage.firstIndex() - 1), commitIndex);
    const term = this.#termAt(at);
    if (term === undefined) return undefined;
    // Their entry may be outside this replica's committed log, where it cannot be compared
    // directly. Terms never decrease along a log, so the nearest known term can still show a
    // conflict.
    const conflicts = theirs.index <= at && theirs.term > term ||
      theirs.index >= at && theirs.term < term ||
      entry !== undefined && differ(entry, this.#entryAt(entry.index));
    return conflicts ? conflictError(message.from, theirs, { index: at, term }) : undefined;
  }

  #entryAt(index: number): RaftLogEntry | undefined {
    const [entry] = this.#deps.core.logEntries(index, 0);
    return entry?.index === index ? entry : undefined;
  }

  /** Returns the term at a committed index, unless a snapshot that is being installed covers it. */
  #termAt(index: number): number | undefined {
    const isBase = index === this.#deps.storage.firstIndex() - 1;
    return isBase ? this.#deps.storage.term(index) : this.#entryAt(index)?.term;
  }
}

function conflictError(leader: number, theirs: Position, ours: Position): BootstrapError {
  return new BootstrapError(
    "HISTORY_CONFLICT",
    `entry ${theirs.index} of term ${theirs.term} from leader ${leader} contradicts this ` +
      `replica's entry ${ours.index} of term ${ours.term}: the members' disks were restored to ` +
      "different points in time. This member's data is unchanged and may hold writes that the " +
      "leader lacks. Copy it, then replace the members that have the unwanted history",
  );
}

function differ(theirs: RaftLogEntry, ours: RaftLogEntry | undefined): boolean {
  return ours !== undefined && !checksumOf(theirs).equals(checksumOf(ours));
}

function checksumOf({ command, context }: RaftLogEntry): Buffer {
  const checksum = Buffer.alloc(4);
  const parts = [command, context];
  checksum.writeUInt32BE(parts.reduce((sum, part) => part?.length ? crc32(part, sum) : sum, 0));
  return checksum;
}
