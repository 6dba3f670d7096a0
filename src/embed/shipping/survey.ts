/**
 * Compares a destination with a replica's log. Members store nothing about their backup, so this is
 * how they resume after a restart, an election or an error.
 *
 * @module
 */

import type { CommittedLog } from "../../node/mod.ts";
import { DamagedObject } from "./destination.ts";
import {
  type Archive,
  clusterTag,
  type Full,
  type FullHeader,
  type Head,
  History,
  listHistories,
} from "./history.ts";
import { contradicts, fillGaps } from "./log_copy.ts";
import { newestHeader } from "./reader.ts";
import type { Position } from "./segment.ts";

/** The contents of a history. The shipper updates it as it writes. */
export interface Survey {
  readonly history: History;
  head: Head | undefined;
  /** The end of the shipped log. Undefined if there is none that this replica could continue. */
  end: Position | undefined;
  /** The index from which the log is known to reach `end` without a gap. */
  unbrokenFrom: number;
  /** The start of a gap that this replica may fill later, or `Infinity`. */
  readonly pendingIndex: number;
  /** The newest full backup. Only a leader looks for it. */
  readonly full: (Full & FullHeader) | undefined;
  /** Number and size of the segments after `full`. */
  readonly replay: { segments: number; bytes: number };
}

/**
 * Finds or creates the history of a replica's cluster. Returns undefined if that is left to another
 * member.
 *
 * @param fromIndex The index up to which an earlier survey found nothing left to do.
 */
export async function survey(
  log: CommittedLog,
  archive: Archive,
  isLeader: boolean,
  fromIndex: number,
): Promise<Survey | undefined> {
  const identity = log.identity();
  const all = await listHistories(archive);
  const start = async () => emptySurvey(await History.create(archive, all.at(-1), identity));
  const history = all.findLast(({ fingerprint }) => fingerprint === identity.fingerprint);
  if (history === undefined) {
    // A member that joined later may lead, and cannot tell a restored cluster from an empty one.
    if (!isLeader && !identity.isRestored) return undefined;
    requireSuccessor(all, identity);
    // Throws without the destination's key, or a forgotten key would turn encryption off unnoticed.
    await all.at(-1)?.head();
    return await start();
  }
  const head = intact(await history.head());
  const full = isLeader ? (await history.fulls()).at(-1) : undefined;
  const header = full && intact(await history.header<FullHeader>(full.name));
  const from = Math.min(Math.max(fromIndex, log.state().firstIndex - 1), full?.index ?? Infinity);
  const listed = await history.segments(from);
  const end = (await newestHeader(history, listed))?.end;
  const lastIndex = Math.max(end?.index ?? 0, head?.index ?? 0, full?.index ?? 0);
  // Without the barrier, a deposed leader would take its successor's segments for a rollback.
  if (isLeader && lastIndex > log.state().lastApplied) await log.barrier();
  const isAhead = isLeader && lastIndex > log.state().commitIndex;
  if (isAhead || (end !== undefined && contradicts(log, end))) {
    if (!isLeader) return undefined;
    log.logger.warn(
      "the continuous backup has entries that this cluster lacks, as after a rollback of all " +
        `disks: keeping them in the history ${history.id}, and starting a new one`,
    );
    return await start();
  }
  const segments = listed.filter(({ index }) => index <= (end?.index ?? 0));
  const later = segments.filter(({ index }) => index > (full?.index ?? 0));
  return {
    history,
    head,
    end,
    ...await fillGaps(log, history, segments),
    full: header && { ...full, ...header },
    replay: { segments: later.length, bytes: later.reduce((sum, { bytes }) => sum + bytes, 0) },
  };
}

/** Keeps a foreign or mistakenly new cluster from hiding, and later expiring, these histories. */
function requireSuccessor(
  histories: readonly History[],
  { clusterId, isRestored }: ReturnType<CommittedLog["identity"]>,
): void {
  if (histories.some((history) => history.clusterTag !== clusterTag(clusterId))) {
    throw new Error(
      "it holds the backup of another cluster, or of this one under an earlier name or initial " +
        "member list: use another directory or prefix",
    );
  }
  if (histories.length === 0 || isRestored) return;
  throw new Error(
    "it holds the backup of an earlier cluster of this name, but this one started empty or from " +
      "an import: restore that backup, or use another directory or prefix",
  );
}

function emptySurvey(history: History): Survey {
  return {
    history,
    head: undefined,
    end: undefined,
    unbrokenFrom: Infinity,
    pendingIndex: Infinity,
    full: undefined,
    replay: { segments: 0, bytes: 0 },
  };
}

function intact<Header>(header: Header | DamagedObject): Header | undefined {
  return header instanceof DamagedObject ? undefined : header;
}
