/**
 * Copies ranges of a replica's log into a history. Committed entries are the same on all members,
 * so any member may do so at any time.
 *
 * @module
 */

import { joinBytes } from "../../base/join_bytes.ts";
import type { CommittedLog } from "../../node/mod.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import type { History, Segment } from "./history.ts";
import { newestHeader } from "./reader.ts";
import { conflicts, encodeEntries, isProposal, type Position, positionAfter } from "./segment.ts";

/** Bytes to read from the log in one turn of the event loop. */
const READ_BYTES = 512 * 1024;
const SEGMENT_BYTES = 4 * 1024 * 1024;

/** Number of entries that are searched for the last proposal before a position. */
export const LOOKBACK_ENTRIES = 32;

/** Returns the last proposal up to `index`, if it is still in the log. */
export function proposalAt(log: CommittedLog, index: number): RaftLogEntry | undefined {
  for (let at = index; at > index - LOOKBACK_ENTRIES; at--) {
    const entry = log.entries(at, 1).at(0);
    if (entry === undefined || isProposal(entry)) return entry;
  }
}

/** Returns the position of the entry with this index and term. */
export function positionAt(log: CommittedLog, index: number, term: number): Position {
  const proposal = proposalAt(log, index);
  return { ...positionAfter({ index, term }, proposal ? [proposal] : []), index, term };
}

/** Returns whether the log is known to have another entry at a position. */
export function contradicts(log: CommittedLog, position: Position): boolean {
  const entry = log.entries(position.index, 1).at(0);
  return entry !== undefined && conflicts(position, positionAt(log, entry.index, entry.term));
}

/** Ships the entries after `start`, up to `toIndex` or the first that the log lacks. */
export async function* copyLog(
  log: CommittedLog,
  history: History,
  start: Position,
  toIndex: number,
): AsyncGenerator<{ end: Position; bytes: number }> {
  for (let end = start;; start = end) {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    while (end.index < toIndex && bytes < SEGMENT_BYTES) {
      // Reading a backlog at once would delay heartbeats and writes.
      if (bytes > 0) await new Promise<void>((resolve) => log.clock.after(0, resolve));
      const entries = log.entries(end.index + 1, READ_BYTES).slice(0, toIndex - end.index);
      if (entries.length === 0) break;
      parts.push(encodeEntries(entries));
      bytes += parts.at(-1)!.length;
      end = positionAfter(end, entries);
    }
    if (bytes === 0) return;
    const { upgrades, removedNames } = log.state().members;
    await history.putSegment({ start, end, upgrades, removedNames }, joinBytes(parts));
    yield { end, bytes };
  }
}

/**
 * Ships what the log has of the entries that are missing between `segments`. A leader that has
 * installed a snapshot leaves such a gap, although its followers have the entries.
 *
 * @returns The start of the first gap whose end this replica has yet to apply, and the index from
 * which the segments have no gap.
 */
export async function fillGaps(
  log: CommittedLog,
  history: History,
  segments: readonly Segment[],
): Promise<{ pendingIndex: number; unbrokenFrom: number }> {
  const sorted = segments.toSorted((a, b) => a.after - b.after);
  let [last] = sorted;
  let [pendingIndex, unbrokenFrom] = [Infinity, last?.after ?? Infinity];
  for (const next of sorted) {
    if (next.after > last.index) {
      if (next.after > log.state().lastApplied) pendingIndex = Math.min(pendingIndex, last.index);
      if (!await fillGap(log, history, last, next)) unbrokenFrom = next.after;
    }
    if (next.index > last.index) last = next;
  }
  return { pendingIndex, unbrokenFrom };
}

async function fillGap(log: CommittedLog, history: History, last: Segment, next: Segment) {
  const { firstIndex, lastApplied } = log.state();
  if (last.index + 1 < firstIndex || next.after > lastApplied) return false;
  const from = (await newestHeader(history, [last]))?.end;
  const to = (await newestHeader(history, [next]))?.start;
  if (!from || !to || contradicts(log, from) || contradicts(log, to)) return false;
  let reached = from;
  for await (const { end } of copyLog(log, history, from, to.index)) reached = end;
  return reached.index === to.index;
}
