/**
 * Describes and checks everything that a history holds.
 *
 * @module
 */

import type { ProgressOptions } from "../../base/progress.ts";
import { timeOf } from "../../node/mod.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import { asDamage, DamagedObject } from "./destination.ts";
import { type History, reach, type Segment } from "./history.ts";
import { readLog, type RestoreTarget, verifyFull } from "./reader.ts";
import { isProposal, type Position, positionAfter } from "./segment.ts";

/**
 * A span in which every point can be restored. Times are in Unix milliseconds.
 * @ignore
 */
export interface BackupRange {
  /** ID of the history, which starts with its number. */
  readonly history: string;
  /** Log index of the oldest full backup. */
  readonly fromIndex: number;
  /** Time of the oldest full backup. */
  readonly fromTimeMs: number;
  /** Last log index. */
  readonly toIndex: number;
  /** Latest time. */
  readonly toTimeMs: number;
}

/** Returns the ranges of a history, oldest first, assuming that the listed objects are intact. */
export async function rangesOf(history: History): Promise<BackupRange[]> {
  const head = await history.head();
  const fulls = await history.fulls();
  const segments = await history.segments(0);
  const ranges: BackupRange[] = [];
  for (const { index: fromIndex, timeMs: fromTimeMs } of fulls) {
    if (fromIndex <= (ranges.at(-1)?.toIndex ?? 0)) continue;
    const toIndex = reach(fromIndex, segments);
    const isLast = !(head instanceof DamagedObject) && head.index <= toIndex;
    const toTimeMs = Math.max(
      fulls.findLast(({ index }) => index <= toIndex)!.timeMs,
      await timeAtEnd(history, segments, segments.findLastIndex(({ index }) => index <= toIndex)),
      isLast ? head.completeMs : 0,
    );
    ranges.push({ history: history.id, fromIndex, fromTimeMs, toIndex, toTimeMs });
  }
  return ranges;
}

/** Returns up to `count` entries that `accepts` on each side of a target. Skips damaged segments. */
export async function entriesAround(
  history: History,
  { toIndex = Infinity, toTimeMs = Infinity }: RestoreTarget,
  count: number,
  accepts: (entry: RaftLogEntry) => boolean,
): Promise<RaftLogEntry[]> {
  const segments = await history.segments(0);
  // Finds the first segment that ends after the target.
  let low = 0;
  for (let high = segments.length; low < high;) {
    const middle = (low + high) >> 1;
    const isLater = segments[middle].index > toIndex ||
      (toTimeMs < Infinity && await timeAtEnd(history, segments, middle) > toTimeMs);
    if (isLater) high = middle;
    else low = middle + 1;
  }
  const isLater = ({ index, context }: RaftLogEntry) =>
    index > toIndex || timeOf(context) > toTimeMs;
  const found = new Map<number, RaftLogEntry>();
  const side = (later: boolean) =>
    [...found.values()].filter((it) => isLater(it) === later).sort((a, b) => a.index - b.index);
  for (const later of [true, false]) {
    for (const segment of later ? segments.slice(low) : segments.slice(0, low).reverse()) {
      for (const it of await entriesOf(history, segment)) if (accepts(it)) found.set(it.index, it);
      if (side(later).length >= count) break;
    }
  }
  return [...side(false).slice(-count), ...side(true).slice(0, count)];
}

/** Reads every full backup and the log between them. Returns what is missing or corrupt. */
export async function problemsOf(history: History, options: ProgressOptions): Promise<string[]> {
  const fulls = await history.fulls();
  const segments = await history.segments(0);
  const problems = new Set<string>();
  const note = (error: unknown) => void problems.add(asDamage(error).message);
  let position: Position | undefined;
  for (const [at, full] of fulls.entries()) {
    position = (await verifyFull(history, full, options.onProgress).catch(note))?.position ??
      position;
    if (position === undefined || at === fulls.length - 1) continue;
    try {
      const log = readLog(history, position, segments, fulls[at + 1].index, "verify", options);
      for await (const { entries } of log) position = positionAfter(position, entries);
    } catch (error) {
      note(error);
    }
  }
  return [...problems];
}

/** Returns the time of the last command up to the end of `segments[at]`, or 0. */
async function timeAtEnd(history: History, segments: readonly Segment[], at: number) {
  for (; at >= 0; at--) {
    const timeMs = timeOf((await entriesOf(history, segments[at])).findLast(isProposal)?.context);
    if (timeMs > 0) return timeMs;
  }
  return 0;
}

async function entriesOf(history: History, segment: Segment): Promise<RaftLogEntry[]> {
  const read = await history.readSegment(segment).catch(asDamage);
  return read instanceof DamagedObject ? [] : read.entries;
}
