/**
 * Point-in-time restore: reads the committed entries that follow a backup from a member's data
 * directory. They become the start of the restored log, so no state machine is needed here.
 *
 * @module
 */

import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { BackupError } from "../../storage/backup_error.ts";
import type { OpenBackup } from "../../storage/backup_format.ts";
import { carriesCommand, decodeBootstrapRecord, fingerprintOf, timeOf } from "../../node/mod.ts";
import { createEntry, type RaftLogEntry } from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import {
  dumpStorage,
  type LogContents,
  type RegionRow,
  type RegionState,
} from "../../storage/sqlite/mod.ts";
import type { RestorePoint, RestoreTarget } from "../shipping/mod.ts";
import { afterEntry } from "./single_member.ts";

/** The part of a member's log that continues a backup. */
export interface Replay extends Pick<MemberList, "removedNames" | "upgrades"> {
  /** The entries after the backup. Those without a command are no-ops. */
  readonly entries: readonly RaftLogEntry[];
  /** Identifies the entries, for the bootstrap record. */
  readonly origin: string;
}

/** Returns the prefix of `BootstrapRecord.origin` in a cluster restored from this file. */
export function originOf({ sha256 }: { readonly sha256: string }): string {
  return sha256.slice(0, 16);
}

/**
 * Reads the entries to replay. Does not modify the directory.
 *
 * @throws BackupError `LOG_UNUSABLE` if the log does not lead from the backup to the target.
 */
export function readReplay(
  point: RestorePoint,
  directory: string,
  { toIndex, toTimeMs }: RestoreTarget,
): Replay {
  const backup = { ...point.backup, index: point.index, term: point.term };
  const { state, all, fingerprint } = readLog(
    directory,
    backup,
    point.index === point.backup.index,
  );
  const { truncatedIndex, hardState: { commitIndex } } = state;
  const log = all.filter(({ index }) => index <= commitIndex);
  // The stored commit index can lag, so a later command may have been acknowledged.
  const lastIndex = Math.max(commitIndex, all.findLast(carriesCommand)?.index ?? 0);
  const end = toTimeMs === undefined ? toIndex ?? lastIndex : indexAt(toTimeMs, log, directory);
  if (end < backup.index) {
    throw unusable(
      directory,
      `the replay would end at index ${end}, but the backup already includes index ` +
        `${backup.index}: use an older backup, or a later target and a member that has it`,
    );
  }
  if (truncatedIndex > backup.index) {
    throw unusable(
      directory,
      `entries ${backup.index + 1} to ${truncatedIndex}, which follow the backup, were ` +
        "compacted: use a newer backup, or a member with a longer log",
    );
  }
  if (end > commitIndex) {
    throw unusable(
      directory,
      `it is known to be committed up to index ${commitIndex}, not ${end}: use another member, ` +
        "or set a target up to that index",
    );
  }
  // Removals count even after the target, because a restore must not let a name back in.
  const { removedNames, upgrades } = log.filter(({ index }) => index > state.confStateIndex)
    .reduce(afterEntry, state.members);
  // Terms are kept, because `apply` can depend on them.
  const entries = log.filter(({ index }) => index > backup.index && index <= end).map((entry) =>
    carriesCommand(entry) ? entry : createEntry({ index: entry.index, term: entry.term })
  );
  const origin = ` with the log of ${fingerprint} to index ${end} in term ${
    entries.at(-1)?.term ?? 0
  }`;
  return { entries, origin, removedNames, upgrades: upgrades?.filter(({ index }) => index <= end) };
}

/**
 * Reads the log of the backup's region, and checks that both have one history.
 *
 * @param isFull Whether `backup` ends with its snapshot. A cluster restored from it shares no more.
 */
function readLog(
  directory: string,
  backup: OpenBackup,
  isFull: boolean,
): { state: RegionState; all: RaftLogEntry[]; fingerprint: string } {
  const { regionId } = backup;
  let log: LogContents = {};
  const all: RaftLogEntry[] = [];
  const checkMachines = (contents: LogContents) => {
    log = contents;
    return [];
  };
  dumpStorage({ directory, regionId, checkMachines }, (record) => {
    if (record.kind === "problem" || record.kind === "corrupt") {
      const problem = record.kind === "problem" ? record.problem : "a row is corrupt";
      const advice = problem.includes(TOO_NEW_ADVICE) ? "" : ": use another member";
      throw unusable(directory, problem + advice);
    }
    if (record.kind === "entry") all.push(createEntry(record));
  });
  const region = log.regions?.find((it) => it.regionId === regionId);
  if (log.bootstrap === undefined || region === undefined) {
    throw unusable(directory, `it has no log of region ${regionId}: use another member`);
  }
  const record = decodeBootstrapRecord(log.bootstrap);
  const state = withKnownCommit(region);
  // Disks that were rolled back keep their fingerprint, but may have another entry at this index.
  const term = all.find(({ index }) => index === backup.index)?.term;
  const fingerprint = fingerprintOf(record);
  const isSource = fingerprint === backup.fingerprint &&
    (term === undefined || term === (backup.term ?? term));
  if (isSource || (isFull && record.origin.startsWith(originOf(backup)))) {
    return { state, all, fingerprint };
  }
  throw unusable(
    directory,
    "it belongs to another cluster or history than the backup: use a backup that this cluster " +
      "made since it was last created, restored or recovered",
  );
}

/** A sole voter commits whatever it has stored. */
function withKnownCommit({ state, peerId }: RegionRow): RegionState {
  const { confState: { voters, votersOutgoing }, hardState, lastIndex } = state;
  const isAlone = `${[...voters, ...votersOutgoing]}` === `${peerId}`;
  return isAlone ? { ...state, hardState: { ...hardState, commitIndex: lastIndex } } : state;
}

/** Returns the index before the first command after a time. As in `apply`, time never goes back. */
function indexAt(timeMs: number, log: readonly RaftLogEntry[], directory: string): number {
  const commands = log.filter(carriesCommand);
  const at = commands.findIndex(({ context }) => timeOf(context) > timeMs);
  if (at > 0) return commands[at].index - 1;
  // Commands on that side of the log, compacted or never received, could have any time.
  throw unusable(
    directory,
    `it has no committed command ${at === 0 ? "up to" : "after"} ` +
      `${new Date(timeMs).toISOString()}: find an index with \`flaredb storage dump\``,
  );
}

function unusable(directory: string, problem: string): BackupError {
  return new BackupError("LOG_UNUSABLE", `cannot replay the log in ${directory}: ${problem}`);
}
