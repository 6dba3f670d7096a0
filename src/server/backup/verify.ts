/**
 * Offline verification of a data directory that may hold the key-value store.
 *
 * @module
 */

import {
  checkWal,
  type MachineVerifier,
  TOO_NEW_ADVICE,
  verifyWith,
  withReadOnlyPath,
} from "../../api/internal.ts";
import {
  BackupError,
  type DataDirectoryOptions,
  type DataDirectoryReport,
} from "../../api/backup.ts";
import type { MachineDescriptor } from "../../api/node.ts";
import { StorageError } from "../../api/storage.ts";
import { KV_FILE, STORE_VERSION, type StoreReport, verifyStore } from "../kv/mod.ts";

/** The key-value store, as a data directory records it. */
export const KEY_VALUE_STORE: MachineDescriptor = { format: "kv", path: KV_FILE };

/**
 * Verification result for the key-value store (`kv.db`).
 * @ignore
 */
export interface VerifiedStore extends StoreReport {
  /**
   * Location of corruption in the store's WAL, if any. Not counted as a problem: the discarded
   * writes are replayed from the Raft log.
   */
  readonly walCorruption: string | undefined;
}

/**
 * Like `verifyDataDirectory` of `@flaredb/raft/backup`, and also verifies the key-value store.
 * `store` is undefined if the store is missing, unreadable or skipped.
 *
 * @throws StorageError if the directory contains no node data.
 */
export function verifyDataDirectory(
  directory: string,
  options: DataDirectoryOptions = {},
): DataDirectoryReport & { readonly store: VerifiedStore | undefined } {
  const verifier = new StoreVerifier(options.scratchDirectory);
  const report = { ...verifyWith(directory, options, verifier), store: verifier.store };
  const agreed = report.regions.at(0)?.members.upgrades?.at(-1)?.versions;
  const tooNew = storeVersionProblem(report.machine?.format, agreed?.version);
  return tooNew ? { ...report, valid: false, problems: [tooNew], problemsOmitted: 0 } : report;
}

/** Describes the problem if data of this format and application version is a newer store's. */
function storeVersionProblem(format: string | undefined, version = 0): string | undefined {
  if (format !== KEY_VALUE_STORE.format || version <= STORE_VERSION) return undefined;
  return `the data is at store version ${version}, but this release supports only ` +
    `${STORE_VERSION}: ${TOO_NEW_ADVICE}`;
}

/** Throws the result of `storeVersionProblem`, if any, as a `BackupError`. */
export function checkStoreVersion(format: string, version: number | undefined): void {
  const problem = storeVersionProblem(format, version);
  if (problem !== undefined) throw new BackupError("BACKUP", problem);
}

/** Verifies `kv.db`, and keeps the result. */
export class StoreVerifier implements MachineVerifier {
  readonly machine: MachineDescriptor = KEY_VALUE_STORE;
  store: VerifiedStore | undefined;
  readonly #scratchDirectory: string | undefined;

  constructor(scratchDirectory: string | undefined) {
    this.#scratchDirectory = scratchDirectory;
  }

  verify(file: string, report: (problem: string) => void): number | undefined {
    this.store = {
      ...withReadOnlyPath(file, (path) => verifyStore(path, report), this.#scratchDirectory),
      walCorruption: walCorruption(file),
    };
    return this.store.appliedIndex;
  }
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
    const location = /^.*? \(offset \d+/.exec(error.message)?.[0];
    return location === undefined ? error.message : `${location})`;
  }
}
