/**
 * Read-only verification of a stopped node's storage. Runs the checks performed on open, SQLite's
 * integrity check, and a check of each state machine's applied index. Reports all problems instead
 * of stopping at the first.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  type ConfState,
  type HardState,
  type MemberList,
  type PeerId,
  RaftError,
} from "../../../raft/mod.ts";
import type { NodeIdentity, ReplicaFacts } from "../../contract.ts";
import { StorageError } from "../../errors.ts";
import type { Connection } from "../../../base/sqlite.ts";
import { CORRUPT_ADVICE, toStorageError } from "../disk_errors.ts";
import {
  checkWal,
  DATABASE_FILE,
  readBootstrapRecord,
  readIdentity,
  readVersion,
} from "../files.ts";
import { checkRegions, type LoadedRegion, loadTombstones } from "../load.ts";
import { withDirectoryLock } from "../lock.ts";
import { withReadOnlyConnection } from "./read_only.ts";
import type { WalScan } from "../wal.ts";

/** Maximum number of problems listed in a report. Further problems are only counted. */
const PROBLEMS_MAX = 100;

/** Maximum number of errors requested from SQLite's `integrity_check`. */
const PAGE_PROBLEMS_MAX = 20;

/** Options for {@linkcode verifyStorage}. */
export interface VerifyOptions {
  /** The directory of the storage. */
  readonly directory: string;
  /** Receives the stored bootstrap record, if it is readable, before the other callbacks run. */
  readonly onBootstrapRecord?: (record: string | undefined) => void;
  /**
   * Returns the applied index of a region's state machine, if known. Called with the directory
   * locked. A thrown error is reported as a problem.
   */
  readonly appliedIndex?: (
    regionId: number,
    log: Pick<RegionReport, "firstIndex" | "lastIndex" | "lastTerm">,
    facts: ReplicaFacts,
  ) => number | undefined;
  /**
   * Returns whether a received snapshot with this index and term is on disk, so that startup can
   * finish an installation interrupted by a crash. See `checkStoredSnapshot`. Called if the state
   * machine is behind the start of the log. A thrown error is reported as a problem.
   */
  readonly hasReceivedSnapshot?: (regionId: number, index: number, term: number) => boolean;
  /**
   * Checks other files in the data directory, such as state machine databases, and calls `report`
   * for each problem. Called with the directory locked. `regions` is undefined if the log is
   * unreadable. A thrown error is also reported as a problem.
   */
  readonly checkOtherFiles?: (
    report: (problem: string) => void,
    regions: readonly RegionReport[] | undefined,
  ) => void;
  /**
   * Directory for the temporary copy needed to read a database that has a WAL.
   *
   * @default the system's temporary directory
   */
  readonly scratchDirectory?: string;
}

/**
 * The log and state of one region.
 * @ignore
 */
export interface RegionReport {
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** ID of this replica within the region. */
  readonly peerId: PeerId;
  /** Persisted term, vote and commit index. */
  readonly hardState: HardState;
  /** Current Raft configuration. */
  readonly confState: ConfState;
  /** Index of the entry that produced `confState`. */
  readonly confStateIndex: number;
  /** Member list as of `confStateIndex`. */
  readonly members: MemberList;
  /** The first index of the log; one past `lastIndex` when it is empty. */
  readonly firstIndex: number;
  /** Index of the last log entry. */
  readonly lastIndex: number;
  /** Term of the last log entry. */
  readonly lastTerm: number;
  /**
   * Whether the replica lost acknowledged entries. If so, it cannot vote until a leader of a later
   * term restores them.
   */
  readonly hasLostEntries: boolean;
  /** The index of the stored snapshot, if there is one. */
  readonly snapshotIndex: number | undefined;
  /** Applied index of the state machine: 0 if it has no state yet, undefined if unknown. */
  readonly appliedIndex: number | undefined;
}

/** Result of {@linkcode verifyStorage}. */
export interface StorageReport {
  /** The directory that was verified. */
  readonly directory: string;
  /** True if no problems were found. */
  readonly valid: boolean;
  /** True if a running node has the storage open, in which case nothing was verified. */
  readonly locked: boolean;
  /** Descriptions of the first 100 problems. */
  readonly problems: readonly string[];
  /** Number of problems not listed in `problems`. */
  readonly problemsOmitted: number;
  /** Cluster and node that own the data, if readable. */
  readonly identity: NodeIdentity | undefined;
  /** On-disk format version, if readable. */
  readonly formatVersion: number | undefined;
  /** The size of the database file. */
  readonly databaseBytes: number;
  /** Unused bytes in the database file. */
  readonly freeBytes: number | undefined;
  /** The size of the write-ahead log. */
  readonly walBytes: number;
  /** Result of the write-ahead log scan, or undefined if it did not succeed. */
  readonly wal: WalScan | undefined;
  /** The regions that could be read, in ascending order. */
  readonly regions: readonly RegionReport[];
}

/** A mutable report under construction. */
type Draft = { -readonly [Key in keyof StorageReport]: StorageReport[Key] } & {
  problems: string[];
};

/**
 * Verifies the storage in a directory. If the node is running, the report only says so. A node
 * cannot start during verification.
 *
 * Detects corrupt rows, tables and used pages, log gaps, decreasing terms, inconsistent indexes,
 * and WAL corruption before the last transaction.
 *
 * @throws StorageError if the directory has no storage or is unreadable.
 */
export function verifyStorage(options: VerifyOptions): StorageReport {
  const directory = resolve(options.directory);
  const path = join(directory, DATABASE_FILE);
  checkPresence(directory, path);
  try {
    return withDirectoryLock(directory, () => verifyClosed(directory, path, options));
  } catch (error) {
    if (!(error instanceof StorageError && error.code === "STORAGE_LOCKED")) throw error;
    return { ...emptyDraft(directory, path), locked: true, problems: [error.message] };
  }
}

/** Verifies a storage whose directory the caller has already locked. */
export function verifyClosed(
  directory: string,
  path: string,
  options: VerifyOptions,
): StorageReport {
  const draft = emptyDraft(directory, path);
  const report = (problem: string): void => {
    if (draft.problems.length < PROBLEMS_MAX) draft.problems.push(problem);
    else draft.problemsOmitted++;
  };
  draft.wal = attempt(report, path, () => checkWal(path));
  let regions: RegionReport[] | undefined;
  // With a corrupt WAL, SQLite would return stale data, so skip the database checks.
  if (draft.wal !== undefined) {
    const read = (database: Connection) => inspect(database, path, options, draft, report);
    regions = attempt(
      report,
      path,
      () => withReadOnlyConnection(path, read, options.scratchDirectory),
    );
  }
  draft.regions = regions ?? [];
  attempt(report, path, () => options.checkOtherFiles?.(report, regions));
  draft.valid = draft.problems.length === 0;
  return draft;
}

/** Throws `STORAGE_FORMAT` if neither the database nor its WAL exists. */
export function checkPresence(directory: string, path: string): void {
  if (existsSync(path) || existsSync(`${path}-wal`)) return;
  throw new StorageError(
    "STORAGE_FORMAT",
    `there is no storage in ${directory}: it has no ${DATABASE_FILE}`,
  );
}

function emptyDraft(directory: string, path: string): Draft {
  const size = (file: string): number => existsSync(file) ? statSync(file).size : 0;
  return {
    directory,
    valid: false,
    locked: false,
    problems: [],
    problemsOmitted: 0,
    identity: undefined,
    formatVersion: undefined,
    databaseBytes: size(path),
    freeBytes: undefined,
    walBytes: size(`${path}-wal`),
    wal: undefined,
    regions: [],
  };
}

/** Runs a verification step and reports any thrown error as a problem. */
function attempt<T>(report: (problem: string) => void, path: string, step: () => T): T | undefined {
  try {
    return step();
  } catch (error) {
    const failure = error instanceof RaftError ? error : toStorageError(error, `read ${path}`);
    // Strip the recovery advice, which would be repeated for every problem.
    report(failure.message.replace(`; ${CORRUPT_ADVICE}`, ""));
    return undefined;
  }
}

/** Verifies the database and returns its regions, or undefined if they are unreadable. */
function inspect(
  database: Connection,
  path: string,
  options: VerifyOptions,
  draft: Draft,
  report: (problem: string) => void,
): RegionReport[] | undefined {
  const version = attempt(report, path, () => readVersion(database, path));
  draft.formatVersion = version;
  if (version === undefined) return undefined;
  if (version === 0) {
    report(`${path} has no tables: its initialization did not complete`);
    return undefined;
  }
  attempt(report, path, () => checkPages(database, path, draft, report));
  draft.identity = attempt(report, path, () => readIdentity(database, version, path));
  attempt(report, path, () => {
    const record = readBootstrapRecord(database, path);
    options.onBootstrapRecord?.(record);
  });
  attempt(report, path, () => loadTombstones(database, path));
  const regions = attempt(
    report,
    path,
    () => checkRegions(database, 0, (found) => report(`in ${path}, ${found}`)),
  );
  return regions
    ?.map((region) => {
      const guarded = <T>(callback: () => T): T | undefined => attempt(report, path, callback);
      const { truncatedIndex: index, truncatedTerm: term, lastIndex, lastTerm } = region.state;
      const log = { firstIndex: index + 1, lastIndex, lastTerm };
      const applied = guarded(() =>
        options.appliedIndex?.(region.regionId, log, region.state.facts)
      );
      const arrived = (): boolean =>
        guarded(() => options.hasReceivedSnapshot?.(region.regionId, index, term)) === true;
      return regionReport(region, applied, arrived, report);
    })
    .sort((a, b) => a.regionId - b.regionId);
}

function checkPages(
  database: Connection,
  path: string,
  draft: Draft,
  report: (problem: string) => void,
): void {
  const first = (sql: string): number => database.prepare(sql).first()?.[0] as number;
  draft.freeBytes = first("PRAGMA freelist_count") * first("PRAGMA page_size");
  for (const [found] of database.prepare(`PRAGMA integrity_check(${PAGE_PROBLEMS_MAX})`).all()) {
    if (found !== "ok") {
      report(
        `in ${path}, SQLite's integrity check reports: ${String(found).replaceAll("\n", " ")}`,
      );
    }
  }
}

function regionReport(
  { regionId, peerId, state }: LoadedRegion,
  appliedIndex: number | undefined,
  hasReceivedSnapshot: () => boolean,
  report: (problem: string) => void,
): RegionReport {
  const { hardState, confState, confStateIndex, members } = state;
  const { truncatedIndex, lastIndex, lastTerm } = state;
  if (appliedIndex !== undefined && appliedIndex > lastIndex) {
    report(
      `the state machine of region ${regionId} has applied index ${appliedIndex}, but its log ` +
        `ends at ${lastIndex}`,
    );
  }
  // A new replica starts at index 1, before its state machine has applied anything.
  const behind = appliedIndex !== undefined && appliedIndex < truncatedIndex && truncatedIndex > 1;
  if (behind && !hasReceivedSnapshot()) {
    report(
      `the state machine of region ${regionId} has applied index ${appliedIndex}, but its log ` +
        `begins at ${truncatedIndex + 1}: the entries in between are missing`,
    );
  }
  return {
    regionId,
    peerId,
    hardState,
    confState,
    confStateIndex,
    members,
    firstIndex: truncatedIndex + 1,
    lastIndex,
    lastTerm,
    hasLostEntries: state.facts.lostTerm > 0 && lastTerm <= state.facts.lostTerm,
    snapshotIndex: state.snapshot?.index,
    appliedIndex,
  };
}
