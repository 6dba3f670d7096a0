/**
 * Read-only verification of a stopped node's storage. Runs the checks performed on open, SQLite's
 * integrity check, and the caller's check of the state machines. Reports all problems instead of
 * stopping at the first.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { RaftError } from "../../../raft/mod.ts";
import type { NodeIdentity } from "../../contract.ts";
import { LOG_FILE } from "../../directory/mod.ts";
import { StorageError } from "../../errors.ts";
import type { RegionState } from "../../region_state.ts";
import type { Connection } from "../../../base/sqlite.ts";
import { CORRUPT_ADVICE, toStorageError } from "../disk_errors.ts";
import { checkWal, readBootstrapRecord, readIdentity, readVersion } from "../files.ts";
import { checkTables, loadRegions, loadTombstones } from "../load.ts";
import { withDirectoryLock } from "../lock.ts";
import { withReadOnlyConnection } from "./read_only.ts";
import type { RegionRow } from "../rows.ts";
import type { WalScan } from "../wal.ts";

/** Maximum number of problems listed in a report. Further problems are only counted. */
const PROBLEMS_MAX = 100;

/** Collects the problems of one verification. */
export class Problems {
  readonly listed: string[] = [];
  omitted = 0;
  readonly #path: string;

  /** `path` identifies the log database in the messages of driver errors. */
  constructor(path: string) {
    this.#path = path;
  }

  add(problem: string): void {
    if (this.listed.length < PROBLEMS_MAX) this.listed.push(problem);
    else this.omitted++;
  }

  /** Runs a verification step and adds any thrown error as a problem. */
  attempt<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      const failure = error instanceof RaftError
        ? error
        : toStorageError(error, `read ${this.#path}`);
      // Strip the recovery advice, which would be repeated for every problem.
      this.add(failure.message.replace(`; ${CORRUPT_ADVICE}`, ""));
      return undefined;
    }
  }
}

/** The contents of the log database. A field is undefined if it is missing or unreadable. */
export interface LogContents
  extends Partial<Pick<StorageReport, "identity" | "formatVersion" | "freeBytes">> {
  readonly bootstrap?: string | undefined;
  /** In ascending order. */
  readonly regions?: readonly RegionRow[] | undefined;
}

/** Options for {@linkcode verifyStorage}. */
export interface VerifyOptions {
  /** The directory of the storage. */
  readonly directory: string;
  /**
   * Checks the state machines against the log, with the directory locked. Returns the applied index
   * of each of `regions`, if known. A thrown error is reported as a problem.
   */
  readonly checkMachines?: (log: LogContents, problems: Problems) => (number | undefined)[];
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
export interface RegionReport extends
  Pick<RegionRow, "regionId" | "peerId">,
  Pick<
    RegionState,
    "hardState" | "confState" | "confStateIndex" | "members" | "lastIndex" | "lastTerm"
  > {
  /** The first index of the log; one past `lastIndex` when it is empty. */
  readonly firstIndex: number;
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
  try {
    return whileStopped(options.directory, (path) => verifyClosed(path, options));
  } catch (error) {
    if (!(error instanceof StorageError && error.code === "STORAGE_LOCKED")) throw error;
    const path = resolve(options.directory, LOG_FILE);
    return { ...emptyReport(path), locked: true, problems: [error.message] };
  }
}

/**
 * Calls `work` with the path of the log database, under a shared lock on its directory.
 *
 * @throws StorageError `STORAGE_LOCKED`, or `STORAGE_FORMAT` if neither database nor WAL exists.
 */
export function whileStopped<T>(directory: string, work: (path: string) => T): T {
  const path = resolve(directory, LOG_FILE);
  if (existsSync(path) || existsSync(`${path}-wal`)) {
    return withDirectoryLock(dirname(path), "shared", () => work(path));
  }
  throw new StorageError(
    "STORAGE_FORMAT",
    `there is no storage in ${dirname(path)}: it has no ${LOG_FILE}`,
  );
}

/** Verifies a storage whose directory the caller has already locked. */
export function verifyClosed(path: string, options: VerifyOptions): StorageReport {
  const problems = new Problems(path);
  const wal = problems.attempt(() => checkWal(path));
  const read = () =>
    withReadOnlyConnection(path, (it) => inspect(it, path, problems), options.scratchDirectory);
  // With a corrupt WAL, SQLite would return stale data, so skip the database checks.
  const log = (wal && problems.attempt(read)) ?? {};
  const applied = problems.attempt(() => options.checkMachines?.(log, problems));
  const { bootstrap: _, regions = [], ...found } = log;
  return {
    ...emptyReport(path),
    ...found,
    valid: problems.listed.length === 0,
    problems: problems.listed,
    problemsOmitted: problems.omitted,
    wal,
    regions: regions.map((region, at) => regionReport(region, applied?.[at])),
  };
}

function emptyReport(path: string): StorageReport {
  const size = (file: string): number => existsSync(file) ? statSync(file).size : 0;
  return {
    directory: dirname(path),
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

/** Verifies the database. */
function inspect(database: Connection, path: string, problems: Problems): LogContents {
  const formatVersion = readVersion(database, path);
  if (formatVersion === 0) {
    problems.add(`${path} has no tables: its initialization did not complete`);
    return { formatVersion };
  }
  const report = (found: string): void => problems.add(`in ${path}, ${found}`);
  const first = (sql: string): number => database.prepare(sql).first()?.[0] as number;
  const freeBytes = problems.attempt(() =>
    first("PRAGMA freelist_count") * first("PRAGMA page_size")
  );
  problems.attempt(() => database.integrityProblems().forEach(report));
  problems.attempt(() => checkTables(database, report));
  const identity = problems.attempt(() => readIdentity(database, path));
  const bootstrap = problems.attempt(() => readBootstrapRecord(database, path));
  problems.attempt(() => loadTombstones(database, path));
  const regions = problems.attempt(() => loadRegions(database, 0, report))
    ?.sort((a, b) => a.regionId - b.regionId);
  return { formatVersion, freeBytes, identity, bootstrap, regions };
}

function regionReport(
  { regionId, peerId, state }: RegionRow,
  appliedIndex: number | undefined,
): RegionReport {
  const { hardState, confState, confStateIndex, members } = state;
  const { truncatedIndex, lastIndex, lastTerm } = state;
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
    hasLostEntries: state.facts.isSuperseded ||
      (state.facts.lostTerm > 0 && lastTerm <= state.facts.lostTerm),
    snapshotIndex: state.snapshot?.index,
    appliedIndex,
  };
}
