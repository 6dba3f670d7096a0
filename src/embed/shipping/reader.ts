/**
 * Finds and verifies the objects that lead to a point in a continuous backup.
 *
 * @module
 */

import { LIBRARY_VERSION, TOO_NEW_ADVICE } from "../../base/library_version.ts";
import type { MemberList } from "../../base/members.ts";
import type { ProgressOptions } from "../../base/progress.ts";
import { timeOf } from "../../node/mod.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import { BackupError } from "../../storage/backup_error.ts";
import type { OpenBackup } from "../../storage/backup_format.ts";
import { asDamage, DamagedObject } from "./destination.ts";
import {
  type Archive,
  type Full,
  type FullHeader,
  type History,
  listHistories,
  type Segment,
  type SegmentHeader,
} from "./history.ts";
import { conflicts, isProposal, type Position, positionAfter } from "./segment.ts";

/** Number of segments that are downloaded at once. */
const READ_AHEAD = 8;

/** The point to restore. Without a target, it is the latest state. */
export interface RestoreTarget {
  /** Last log index to include. */
  readonly toIndex?: number | undefined;
  /** Includes the commands up to and including this time, in Unix milliseconds. */
  readonly toTimeMs?: number | undefined;
}

/** A verified full backup, and the verified log that leads from it to a target. */
export interface RestorePoint extends Pick<MemberList, "removedNames" | "upgrades"> {
  readonly backup: OpenBackup;
  /** Index of the last entry, or of the backup if there is none. */
  readonly index: number;
  /** Term at `index`, if known. */
  readonly term: number | undefined;
  /** Time of the last replayed command, or else of the full backup, if known. */
  readonly timeMs: number | undefined;
  /** Identifies the entries, for the bootstrap record. */
  readonly origin: string;
  /** Streams the entries after the backup in batches. Those without a command are no-ops. */
  entries(): AsyncIterable<readonly RaftLogEntry[]>;
}

/** The closest point to a target. `shortfall` says why it is not the target itself. */
type Approach = RestorePoint & { readonly shortfall: string | undefined };

/** Returns the history with the given ID or generation, or else the current one. */
export async function chooseHistory(archive: Archive, wanted?: string): Promise<History> {
  const all = await listHistories(archive);
  const refuse = (problem: string) =>
    new BackupError("BACKUP", `${archive.destination.url} ${problem}`);
  if (all.length === 0) throw refuse("holds no continuous backup: check the path and its mount");
  const advice = `choose a history of ${all.map(({ id }) => id).join(", ")}`;
  if (wanted !== undefined) {
    const found = all.filter(({ id, generation }) => id === wanted || generation === +wanted);
    if (found.length !== 1) throw refuse(`has no single history "${wanted}": ${advice}`);
    return found[0];
  }
  const newest = all.at(-1)!;
  const startMs = (await newest.fulls()).at(0)?.timeMs ?? Infinity;
  for (const other of all.slice(0, -1)) {
    // A restored copy that ran beside its original must not hide the original's later writes.
    const head = await other.head();
    const overlaps = head instanceof DamagedObject
      ? (await other.fulls()).length > 0
      : head.completeMs > startMs;
    if (overlaps || other.generation === newest.generation) {
      throw refuse(`may have been used by two clusters at the same time: ${advice}`);
    }
  }
  return newest;
}

/**
 * Opens the point of a history that a target names.
 *
 * @throws BackupError `LOG_UNUSABLE`, with the last restorable point, if it cannot be reached.
 */
export async function openPoint(
  history: History,
  options: RestoreTarget & ProgressOptions,
): Promise<RestorePoint> {
  const point = await approach(history, options);
  if (point.shortfall === undefined) return point;
  throw new BackupError(
    "LOG_UNUSABLE",
    `${point.shortfall}. The last point before the target that ${history.archive.destination.url} ` +
      `can restore is ${describePoint(point.index, point.timeMs!)}: set that index as the target`,
  );
}

/** Gets as close to a target as the intact objects allow. */
export async function approach(
  history: History,
  options: RestoreTarget & ProgressOptions,
): Promise<Approach> {
  const { toIndex = Infinity, toTimeMs = Infinity, onProgress } = options;
  // The head is read first, so that it cannot be ahead of the listing while the cluster runs.
  const head = await history.head();
  const fulls = await history.fulls();
  const { full, header } = await intactFull(history, fulls, options);
  const segments = await history.segments(full.index + 1);
  let { position } = header;
  let { timeMs } = full;
  let upgrades: MemberList["upgrades"];
  let shortfall: string | undefined;
  let isReached = position.index === toIndex;
  try {
    for await (const segment of readLog(history, position, segments, toIndex, "verify", options)) {
      const later = segment.entries.findIndex(({ context }) => timeOf(context) > toTimeMs);
      const entries = later < 0 ? segment.entries : segment.entries.slice(0, later);
      position = positionAfter(position, entries);
      timeMs = timeOf(entries.findLast(isProposal)?.context) || timeMs;
      upgrades = segment.upgrades?.filter(({ index }) => index <= position.index);
      isReached = later >= 0 || position.index === toIndex;
      if (isReached) break;
    }
    if (!isReached) {
      if (head instanceof DamagedObject) throw head;
      const knownIndex = Math.max(head.index, fulls.at(-1)!.index);
      const endMs = Math.max(head.completeMs, timeMs);
      if (knownIndex > position.index) throw missing(position.index, knownIndex);
      if (toIndex < Infinity || (toTimeMs < Infinity && toTimeMs > endMs)) {
        shortfall = `the backup ends at ${describePoint(position.index, endMs)}`;
      }
    }
  } catch (error) {
    shortfall = asDamage(error).message;
  }
  const { description, sha256 } = header;
  const { libraryVersion = 0 } = (upgrades?.at(-1) ?? description).versions ?? {};
  if (libraryVersion > LIBRARY_VERSION) {
    const problem = `the backup is at library version ${libraryVersion}; ${TOO_NEW_ADVICE}`;
    throw new BackupError("BACKUP", problem);
  }
  const { index, term } = position;
  return {
    backup: { ...description, sha256, state: () => readFull(history, full, "restore", onProgress) },
    index,
    term,
    timeMs,
    upgrades,
    // Removals count even after the target, because a restore must not let a name back in.
    removedNames: (await newestHeader(history, segments) ?? description).removedNames,
    origin: ` with the log of ${history.fingerprint} to index ${index} in term ${term}`,
    shortfall,
    async *entries() {
      for await (
        const it of readLog(history, header.position, segments, index, "replay", options)
      ) {
        yield it.entries;
      }
    },
  };
}

/** Returns the last intact header among `segments`. */
export async function newestHeader(
  history: History,
  segments: readonly Segment[],
): Promise<SegmentHeader | undefined> {
  for (const { name } of segments.toReversed()) {
    const header = await history.header<SegmentHeader>(name);
    if (!(header instanceof DamagedObject)) return header;
  }
}

/** Returns the newest intact full backup that does not pass the target. */
async function intactFull(
  history: History,
  fulls: readonly Full[],
  { toIndex = Infinity, toTimeMs = Infinity, onProgress }: RestoreTarget & ProgressOptions,
): Promise<{ full: Full; header: FullHeader }> {
  const problems: string[] = [];
  const isEarlier = ({ index, timeMs }: Full) => index <= toIndex && timeMs <= toTimeMs;
  for (const full of fulls.filter(isEarlier).reverse()) {
    try {
      return { full, header: await verifyFull(history, full, onProgress) };
    } catch (error) {
      problems.push(asDamage(error).message);
    }
  }
  const next = fulls.find((full) => !isEarlier(full));
  if (next) problems.push(`the next one is at ${describePoint(next.index, next.timeMs)}`);
  if (history.generation > 1) problems.push("an earlier history may cover the target");
  const subject = `the history ${history.id} in ${history.archive.destination.url}`;
  throw new BackupError(
    "BACKUP",
    [`${subject} has no intact full backup up to the target`, ...problems].join("; "),
  );
}

/** Reads a whole full backup, and returns its header. Throws `DamagedObject`. */
export async function verifyFull(
  history: History,
  full: Full,
  onProgress: ProgressOptions["onProgress"],
): Promise<FullHeader> {
  const header = await history.header<FullHeader>(full.name);
  if (header instanceof DamagedObject) throw header;
  for await (const _ of readFull(history, full, "verify", onProgress));
  return header;
}

async function* readFull(
  history: History,
  full: Full,
  phase: "verify" | "restore",
  onProgress: ProgressOptions["onProgress"],
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of history.content(full.name)) {
    yield chunk;
    onProgress?.({ phase, bytes: bytes += chunk.length, totalBytes: full.bytes });
  }
}

/**
 * Streams the log after `position` without duplicates, up to `toIndex` or the end of `listed`.
 *
 * @throws DamagedObject where no intact segment continues the log.
 */
export async function* readLog(
  history: History,
  position: Position,
  listed: readonly Segment[],
  toIndex: number,
  phase: "verify" | "replay",
  { onProgress }: ProgressOptions,
): AsyncGenerator<SegmentHeader & { entries: RaftLogEntry[] }> {
  const segments = listed.filter(({ after, index }) => index > position.index && after < toIndex)
    .sort((a, b) => a.after - b.after);
  const totalBytes = segments.reduce((sum, { bytes }) => sum + bytes, 0);
  const read = (segment: Segment) => history.readSegment(segment).catch((error) => ({ error }));
  const reads = segments.slice(0, READ_AHEAD).map(read);
  let damage: { error: DamagedObject; index: number } | undefined;
  let bytes = 0;
  try {
    for (const [at, { name, after, index, bytes: size }] of segments.entries()) {
      if (after > position.index) break;
      if (at + READ_AHEAD < segments.length) reads.push(read(segments[at + READ_AHEAD]));
      const segment = await reads.shift()!;
      onProgress?.({ phase, bytes: bytes += size, totalBytes });
      if (Math.min(index, toIndex) <= position.index) continue;
      if ("error" in segment) {
        // Another member may have shipped the same entries.
        damage = { error: asDamage(segment.error), index };
        continue;
      }
      const overlap = segment.entries.slice(0, position.index - after);
      if (conflicts(position, positionAfter(segment.start, overlap))) {
        throw new DamagedObject(name, "continues another log, such as that of a copied disk");
      }
      const entries = segment.entries.slice(overlap.length, toIndex - after);
      position = positionAfter(position, entries);
      yield { ...segment, entries };
    }
  } finally {
    await Promise.all(reads);
  }
  const next = listed.find(({ index }) => index > position.index);
  if (next === undefined || position.index >= toIndex) return;
  throw damage && damage.index > position.index
    ? damage.error
    : missing(position.index, next.after);
}

function missing(after: number, index: number): DamagedObject {
  return new DamagedObject(`with the entries ${after + 1} to ${index}`, "is missing");
}

function describePoint(index: number, timeMs: number): string {
  return `index ${index} (${new Date(timeMs).toISOString()})`;
}
