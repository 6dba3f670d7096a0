/**
 * Offline verification of a data directory: the Raft log, the key-value store, and their
 * consistency with each other.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { errorMessage } from "../base/error_message.ts";
import { KV_FILE, type StoreReport, verifyStore } from "../kv/mod.ts";
import { checkStoredSnapshot, INITIAL_INDEX } from "../node/mod.ts";
import { StorageError } from "../storage/mod.ts";
import {
  checkWal,
  type StorageReport,
  type VerifyOptions,
  verifyStorage,
  withReadOnlyPath,
} from "../storage/sqlite/mod.ts";
import { ServerError } from "./errors.ts";

/** ID of the Raft region that replicates the key-value store. */
export const STORE_REGION = 1;

/**
 * Returns the absolute path for a new data directory, without creating it.
 *
 * @throws ServerError `DATA_EXISTS` if the directory already contains node data.
 */
export function newDataDirectory(path: string): string {
  const directory = resolve(path);
  if (["raft.db", "kv.db"].some((name) => existsSync(join(directory, name)))) {
    throw new ServerError(
      "DATA_EXISTS",
      `${directory} already contains data: choose another directory`,
    );
  }
  return directory;
}

/** Verification result for the key-value store (`kv.db`). */
export interface VerifiedStore extends StoreReport {
  /**
   * Location of corruption in the store's WAL, if any. Not counted as a problem: the discarded
   * writes are replayed from the Raft log.
   */
  readonly walCorruption: string | undefined;
}

/** Options for {@linkcode verifyDataDirectory}. */
export interface DataDirectoryOptions {
  /**
   * Skips `kv.db`, for applications with their own state machine.
   *
   * @default {false}
   */
  readonly logOnly?: boolean;
  /** Directory for temporary database copies. Defaults to the system's temporary directory. */
  readonly scratchDirectory?: string;
}

/** Verification result for a data directory. */
export interface DataDirectoryReport extends StorageReport {
  /** Result for the key-value store; undefined if it is missing, unreadable or skipped. */
  readonly store: VerifiedStore | undefined;
}

/**
 * Verifies the data directory of a stopped server without modifying its data. Corruption and a
 * locked directory are listed in the report's `problems`.
 *
 * @throws StorageError if the directory contains no node data.
 */
export function verifyDataDirectory(
  directory: string,
  options: DataDirectoryOptions = {},
): DataDirectoryReport {
  const checks = storageChecks(directory, options);
  return { ...verifyStorage(checks), store: checks.verifiedStore?.() };
}

/** Storage verification options extended with the key-value store checks. */
export interface StorageChecks extends VerifyOptions {
  /** Returns the store's result after verification. Absent with `logOnly`. */
  readonly verifiedStore?: () => VerifiedStore | undefined;
}

/** Returns the options that make `verifyStorage` and `dumpStorage` check a server's data. */
export function storageChecks(
  directory: string,
  { logOnly, scratchDirectory }: DataDirectoryOptions,
): StorageChecks {
  if (logOnly) return { directory, scratchDirectory };
  const store = new LazyStore(directory, scratchDirectory);
  return {
    directory,
    scratchDirectory,
    verifiedStore: () => store.found,
    appliedIndex: (regionId) => regionId === STORE_REGION ? store.appliedIndex() : undefined,
    hasReceivedSnapshot: (regionId, index, term) =>
      checkStoredSnapshot(directory, regionId, index, term),
    checkOtherFiles: (report, regions) => {
      const applied = store.appliedIndex() ?? 0;
      for (const problem of store.problems) report(problem);
      const hasLog = regions?.some(({ regionId }) => regionId === STORE_REGION) ?? true;
      if (hasLog || applied <= INITIAL_INDEX) return;
      report(
        `The state machine of region ${STORE_REGION} has applied index ${applied}, but has no log`,
      );
    },
  };
}

/** Verifies a directory's key-value store on first use and caches the result. */
class LazyStore {
  found: VerifiedStore | undefined = undefined;
  readonly problems: string[] = [];
  readonly #directory: string;
  readonly #scratchDirectory: string | undefined;
  #verified = false;

  constructor(directory: string, scratchDirectory: string | undefined) {
    this.#directory = directory;
    this.#scratchDirectory = scratchDirectory;
  }

  /**
   * Returns the store's applied index: 0 if the store is missing, undefined if it is unreadable.
   */
  appliedIndex(): number | undefined {
    this.#verifyOnce();
    if (this.found !== undefined) return this.found.appliedIndex;
    return this.problems.length === 0 ? 0 : undefined;
  }

  #verifyOnce(): void {
    if (this.#verified) return;
    this.#verified = true;
    const report = (problem: string): void => void this.problems.push(problem);
    try {
      this.found = findStore(this.#directory, this.#scratchDirectory, report);
    } catch (error) {
      report(errorMessage(error));
    }
  }
}

/** Verifies the key-value store in `directory`. Returns undefined if it does not exist. */
function findStore(
  directory: string,
  scratchDirectory: string | undefined,
  report: (problem: string) => void,
): VerifiedStore | undefined {
  const path = join(directory, KV_FILE);
  if (!existsSync(path)) return undefined;
  const verify = (location: string | URL): StoreReport =>
    verifyStore(location, (found) => report(`In ${path}, ${found}`));
  return {
    ...withReadOnlyPath(path, verify, scratchDirectory),
    walCorruption: walCorruption(path),
  };
}

/**
 * Describes corruption in the WAL of the store at `path`, if any. Store commits are not synced
 * individually, so power loss can also cause such corruption.
 */
export function walCorruption(path: string): string | undefined {
  try {
    checkWal(path);
    return undefined;
  } catch (error) {
    if (!(error instanceof StorageError && error.code === "STORAGE_CORRUPT")) throw error;
    return /^.*? \(offset \d+/.exec(error.message)?.[0] ?? error.message;
  }
}
