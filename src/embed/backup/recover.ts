/**
 * Disaster recovery after permanent loss of quorum.
 *
 * The source is chosen by Raft's election restriction (§5.4.1): the log with the highest last term,
 * then the highest last index, contains every committed entry that any survivor has. Its entire log
 * is kept, because entries beyond the known commit index may have been acknowledged.
 *
 * @module
 */

import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { checkOptionNames } from "../../base/option_names.ts";
import {
  checkInteger,
  ConfigError,
  type ConfState,
  JointQuorum,
  MajorityQuorum,
  type PeerId,
} from "../../raft/mod.ts";
import type { NodeIdentity } from "../../storage/mod.ts";
import type { RegionReport } from "../../storage/sqlite/mod.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { copyAsSingleMember } from "./single_member.ts";
import { type DataDirectoryReport, verifyWith } from "./verify.ts";

/** Verified state of a surviving member, from {@linkcode inspectSurvivor}. */
export interface Survivor {
  /** Data directory of the member. */
  readonly directory: string;
  /** Cluster ID and node ID. */
  readonly identity: NodeIdentity;
  /** Distinguishes clusters of one name; empty before bootstrap. */
  readonly fingerprint: string;
  /** Raft state and log bounds. */
  readonly region: RegionReport;
  /** Format of the state machine: `"kv"` for the key-value store. */
  readonly format: string;
  /** Caveats from verification, such as state outside the directory. */
  readonly notes: readonly string[];
}

/**
 * Verifies the data directory of a stopped member and reads its Raft state.
 *
 * @param scratchDirectory Directory for temporary database copies.
 * @throws BackupError `SURVIVOR_UNUSABLE` if the directory is locked, corrupted, empty or
 * that of a multi-region node.
 * @throws StorageError if the directory contains no node data.
 */
export function inspectSurvivor(directory: string, scratchDirectory?: string): Survivor {
  return survivorOf(directory, verifyWith(directory, { scratchDirectory }));
}

/**
 * Like {@linkcode inspectSurvivor}, for one region of a multi-region node. With `toIndex`,
 * {@linkcode recoverCluster} makes it the only region of a separate node, which can back it up.
 */
export function inspectRegion(
  directory: string,
  regionId: number,
  scratchDirectory?: string,
): Survivor {
  const report = requireValid(directory, verifyWith(directory, { scratchDirectory }));
  const regions = report.regions.filter((region) => region.regionId === regionId);
  if (regions.length === 0) {
    throw new BackupError(
      "SURVIVOR_UNUSABLE",
      `${directory} does not host region ${regionId}: use the directory of another node`,
    );
  }
  return {
    ...survivorOf(directory, { ...report, regions, machine: undefined }),
    format: "multi-region",
  };
}

/** Like {@linkcode inspectSurvivor}, for a directory whose verification gave `report`. */
export function survivorOf(directory: string, report: DataDirectoryReport): Survivor {
  const { identity, fingerprint, regions, machine, notes } = requireValid(directory, report);
  if (machine?.format === "multi-region" || regions.length > 1) {
    const error = new BackupError(
      "SURVIVOR_UNUSABLE",
      `${directory} belongs to a multi-region node: call recoverRegions() with lostNodes`,
    );
    error.missingOption = "lostNodes";
    throw error;
  }
  const region = regions.at(0);
  if (identity === undefined || region === undefined || region.lastIndex === 0) {
    throw new BackupError(
      "SURVIVOR_UNUSABLE",
      `${directory} has an empty Raft log: use the directory of another member`,
    );
  }
  return { directory, identity, fingerprint, region, format: machine?.format ?? "unknown", notes };
}

/** Returns `report`, or throws `SURVIVOR_UNUSABLE` if the directory is locked or corrupted. */
export function requireValid(directory: string, report: DataDirectoryReport): DataDirectoryReport {
  if (report.valid) return report;
  const tooNew = report.problems.find((problem) => problem.includes(TOO_NEW_ADVICE));
  const problem = tooNew ?? report.problems[0];
  throw new BackupError(
    "SURVIVOR_UNUSABLE",
    report.locked || tooNew
      ? problem
      : `${directory} failed verification: ${problem}. If it is corrupted, use the ` +
        "directory of another member or restore a backup",
  );
}

/** Returns whether the given peers can elect a leader. */
export function hasQuorum(
  { voters, votersOutgoing }: ConfState,
  peers: readonly PeerId[],
): boolean {
  const quorum = new JointQuorum(new MajorityQuorum(voters), new MajorityQuorum(votersOutgoing));
  return voters.length > 0 && quorum.voteResult(new Map(peers.map((id) => [id, true]))) === "won";
}

/**
 * Checks that recovery is necessary and that the first survivor is the best source.
 *
 * @throws BackupError `QUORUM_INTACT`, `SURVIVOR_OUTDATED` or `SURVIVOR_UNUSABLE`.
 * @throws ConfigError if `survivors` is empty.
 */
export function checkRecovery(survivors: readonly Survivor[], toIndex?: number): void {
  if (survivors.length === 0) throw new ConfigError("survivors must list at least one member");
  requireOneCluster(survivors);
  if (toIndex !== undefined) requireStateUpTo(survivors[0], toIndex);
  else if (survivors[0].format !== "multi-region") requireLostQuorum(survivors);
  else throw new ConfigError("a region needs toIndex: after a lost quorum, call recoverRegions()");
  requireMostUpToDate(survivors);
}

/**
 * Creates a single-member cluster in the new directory `data` from the first survivor, whose own
 * directory is not modified. **Acknowledged writes that it never received are lost.** Old members
 * must never be restarted with their old data. The whole directory is copied, including the files
 * of a durable state machine.
 *
 * @param options `toIndex` discards the commands after that log index, for a cluster whose members
 * all stall or die in the next entry. The survivors may then form a quorum.
 * @throws BackupError `DATA_EXISTS`, or any error of {@linkcode checkRecovery}.
 */
export async function recoverCluster(
  survivors: readonly Survivor[],
  data: string,
  options: { readonly toIndex?: number | undefined } = {},
): Promise<void> {
  checkOptionNames(options, { toIndex: true });
  await recoverWith(survivors, data, undefined, options.toIndex);
}

/** Like {@linkcode recoverCluster}, and appends `command` to the recovered log. */
export async function recoverWith(
  survivors: readonly Survivor[],
  data: string,
  command: Uint8Array | undefined,
  toIndex?: number,
): Promise<void> {
  checkRecovery(survivors, toIndex);
  const [{ directory, identity, region }] = survivors;
  await copyAsSingleMember(directory, data, identity, region.regionId, command, toIndex);
}

/** Requires that replaying the survivor's log onto its stored state can end at `toIndex`. */
function requireStateUpTo({ directory, region }: Survivor, toIndex: number): void {
  checkInteger("toIndex", toIndex, 1);
  const { appliedIndex, firstIndex, lastIndex } = region;
  const refuse = (problem: string) =>
    new BackupError(
      "SURVIVOR_UNUSABLE",
      `cannot recover ${directory} to index ${toIndex}: ${problem}`,
    );
  if (appliedIndex === undefined) {
    throw refuse("its state cannot be inspected; restore a backup to that index");
  }
  const included = Math.max(appliedIndex, firstIndex - 1);
  if (included > toIndex) {
    throw refuse(`its state already includes index ${included}; restore a backup to that index`);
  }
  if (lastIndex <= toIndex) {
    throw refuse(`its log ends at ${lastIndex}; use a member that has named the next entry`);
  }
}

/** Rejects recovery if the survivors form a quorum and can therefore restart without data loss. */
function requireLostQuorum(survivors: readonly Survivor[]): void {
  const peerIds = survivors.filter(({ region }) => !region.hasLostEntries).map(({ region }) =>
    region.peerId
  );
  for (const { region: { confState } } of survivors) {
    if (!hasQuorum(confState, peerIds)) continue;
    throw new BackupError(
      "QUORUM_INTACT",
      "the survivors form a quorum. Start them normally: they will elect a leader without " +
        "losing any acknowledged write",
    );
  }
}

/** Rejects directories of different clusters, whose logs and memberships cannot be compared. */
export function requireOneCluster(
  survivors: readonly Pick<DataDirectoryReport, "directory" | "identity" | "fingerprint">[],
): void {
  const known = survivors.find(({ fingerprint }) => fingerprint !== "") ?? survivors[0];
  for (const { directory, identity, fingerprint } of survivors) {
    const isSame = fingerprint === "" || fingerprint === known.fingerprint;
    if (isSame && identity?.cluster === known.identity?.cluster) continue;
    throw new BackupError(
      "SURVIVOR_UNUSABLE",
      `${directory} and ${known.directory} belong to different clusters: list only the members ` +
        "of one, and no directory from before a restore or recovery",
    );
  }
}

/** Requires that the first survivor has the most up-to-date log. */
function requireMostUpToDate([chosen, ...others]: readonly Survivor[]): void {
  for (const { directory, region } of others) {
    const { lastTerm, lastIndex } = chosen.region;
    if ((region.lastTerm - lastTerm || region.lastIndex - lastIndex) <= 0) continue;
    throw new BackupError(
      "SURVIVOR_OUTDATED",
      `${directory} has a more up-to-date log than ${chosen.directory} (by last term, then ` +
        "last index). List that directory first",
    );
  }
}
