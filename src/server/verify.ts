/**
 * What is verified of a stopped node beside its log: the key-value store in `kv.db`, whether it is sound,
 * and whether the two belong together.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { KV_FILE, type StoreReport, verifyStore } from "../kv/mod.ts";
import { checkStoredSnapshot, INITIAL_INDEX } from "../node/mod.ts";
import { StorageError } from "../storage/mod.ts";
import { checkWal, type VerifyOptions, withReadOnlyPath } from "../storage/sqlite/mod.ts";
import { CommandFailedError, errorMessage } from "../cli/common/errors.ts";

/** The region that the key-value store belongs to. */
export const STORE_REGION = 1;

/** The folder of `--data`, for a node that begins anew. @throws CommandFailedError when it holds data already */
export function newDataDirectory(path: string): string {
  const folder = resolve(path);
  if (["raft.db", "kv.db"].some((name) => existsSync(join(folder, name)))) {
    throw new CommandFailedError(`${folder} holds data already: name another folder`);
  }
  return folder;
}

/** What was found, and where the write-ahead log is damaged. */
export interface FoundStore extends StoreReport {
  /**
   * Where the write-ahead log of the store is damaged, so that what follows in it is dropped: no
   * problem of its own, as the log of the node brings it again.
   */
  readonly logDamage: string | undefined;
}

/** What of a stopped node is verified. */
export interface NodeData extends VerifyOptions {
  /** The key-value store, once the log was verified; absent where that is left out. */
  readonly foundStore?: () => FoundStore | undefined;
}

/** All data of the node in `directory`. @param scratchDirectory see `VerifyOptions`. */
export function nodeData(directory: string, scratchDirectory?: string): NodeData {
  const store = new LazyStore(directory, scratchDirectory);
  return {
    directory,
    scratchDirectory,
    foundStore: () => store.found,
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

/** The key-value store in a directory, looked at once, when it is first asked for. */
class LazyStore {
  found: FoundStore | undefined = undefined;
  readonly problems: string[] = [];
  readonly #directory: string;
  readonly #scratchDirectory: string | undefined;
  #looked = false;

  constructor(directory: string, scratchDirectory: string | undefined) {
    this.#directory = directory;
    this.#scratchDirectory = scratchDirectory;
  }

  /** What the store has applied: nothing when there is none; undefined when it could not be read. */
  appliedIndex(): number | undefined {
    this.#look();
    if (this.found !== undefined) return this.found.appliedIndex;
    return this.problems.length === 0 ? 0 : undefined;
  }

  #look(): void {
    if (this.#looked) return;
    this.#looked = true;
    const report = (problem: string): void => void this.problems.push(problem);
    try {
      this.found = findStore(this.#directory, this.#scratchDirectory, report);
    } catch (error) {
      report(errorMessage(error));
    }
  }
}

/** Verifies the key-value store in `directory`; undefined when there is none. */
function findStore(
  directory: string,
  scratchDirectory: string | undefined,
  report: (problem: string) => void,
): FoundStore | undefined {
  const path = join(directory, KV_FILE);
  if (!existsSync(path)) return undefined;
  const verify = (location: string | URL): StoreReport =>
    verifyStore(location, (found) => report(`In ${path}, ${found}`));
  return { ...withReadOnlyPath(path, verify, scratchDirectory), logDamage: logDamage(path) };
}

/**
 * Where the write-ahead log of the store at `path` is damaged, if it is. Its commits are not synced
 * one by one, so that a power cut may leave this too.
 */
export function logDamage(path: string): string | undefined {
  try {
    checkWal(path);
    return undefined;
  } catch (error) {
    if (!(error instanceof StorageError && error.code === "STORAGE_CORRUPT")) throw error;
    return /^.*? is damaged \(offset \d+/.exec(error.message)?.[0] ?? error.message;
  }
}
