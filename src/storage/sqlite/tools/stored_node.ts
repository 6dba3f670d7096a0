/**
 * Reads the cluster ID and node ID of a data directory, for callers that need them to open it.
 *
 * @module
 */

import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDirectory, syncDirectory } from "../../../base/files.ts";
import { connect } from "../../../base/sqlite.ts";
import type { NodeIdentity } from "../../contract.ts";
import { LOG_FILE, MARKER_FILE, SNAPSHOT_DIRECTORY } from "../../directory/mod.ts";
import { StorageError } from "../../errors.ts";
import { withStorageErrors } from "../disk_errors.ts";
import { checkWal, readBootstrapRecord, readExisting, readIdentity } from "../files.ts";
import { corruptRegion, throwingReport } from "../load.ts";
import { withDirectoryLock } from "../lock.ts";
import { decodeRegion, REGION_COLUMNS, type RegionRow } from "../rows.ts";

/** The owner and the regions of a log database. */
export interface StoredNode {
  /** IDs of the cluster and the node. */
  readonly identity: NodeIdentity;
  /** False if the database holds nothing but the IDs: the node never reached another member. */
  readonly isUsed: boolean;
  /** The bootstrap record, if any. */
  readonly bootstrap: string | undefined;
  /** Stored state of each region, without its log. */
  readonly regions: readonly RegionRow[];
}

/**
 * Reads the owner and the regions of a stopped node's storage, or returns undefined if there is none.
 *
 * @throws StorageError such as `STORAGE_LOCKED`, `STORAGE_CORRUPT` or `STORAGE_FORMAT`.
 */
export function readStoredNode(directory: string): StoredNode | undefined {
  return whileLocked(directory, read);
}

/**
 * Deletes the log database if it holds nothing but IDs, so that a node whose first start failed can
 * start with other IDs. See {@linkcode readStoredNode} for errors.
 *
 * @param isUsed Decides, under the directory lock, whether the database must be kept.
 */
export function discardUnusedStorage(
  directory: string,
  isUsed: (stored: StoredNode) => boolean = (stored) => stored.isUsed,
): void {
  whileLocked(directory, (path) => {
    const stored = read(path);
    if (stored === undefined || isUsed(stored)) return;
    // Delete the WAL first. Otherwise a crash could leave it without its database, which the next
    // start would report as corruption.
    for (const suffix of ["-shm", "-wal", ""]) {
      rmSync(path + suffix, { force: true });
      syncDirectory(directory);
    }
  });
}

/**
 * Moves a stopped node's files into a subdirectory, and returns its path. Overwrites nothing, and can
 * be repeated after a crash. See {@linkcode readStoredNode} for errors.
 *
 * @param machineFile Name of the state machine's file, if it has one.
 * @param isObsolete Decides, under the directory lock, whether to move anything.
 */
export function setStorageAside(
  directory: string,
  machineFile: string | undefined,
  isObsolete: (stored: StoredNode) => boolean,
): string | undefined {
  return whileLocked(directory, (path) => {
    const stored = read(path);
    if (stored === undefined || !isObsolete(stored)) return undefined;
    // The log and its WAL cannot move atomically. Without the WAL, the log could forget its refusal.
    emptyWal(path);
    const others = readdirSync(directory).filter((name) =>
      [SNAPSHOT_DIRECTORY, MARKER_FILE, machineFile].includes(name) ||
      [LOG_FILE, machineFile].some((file) => file && name.startsWith(`${file}-`))
    );
    let [target, number] = ["", 0];
    do target = join(directory, `superseded-${++number}`); while (
      [...others, LOG_FILE].some((name) => existsSync(join(target, name)))
    );
    makePrivateDirectory(target);
    syncDirectory(directory);
    // The log moves last. Otherwise a new member could start on the old state after a crash.
    for (const names of [others, [LOG_FILE]]) {
      for (const name of names) renameSync(join(directory, name), join(target, name));
      syncDirectory(target);
      syncDirectory(directory);
    }
    return target;
  });
}

function emptyWal(path: string): void {
  const database = connect(path);
  try {
    database.run("PRAGMA synchronous = FULL");
    const [isBusy] = database.prepare("PRAGMA wal_checkpoint(TRUNCATE)").first()!;
    if (!isBusy) return;
    throw new StorageError(
      "STORAGE_LOCKED",
      `cannot move ${path} as it is being read: close the reader`,
    );
  } finally {
    database.close();
  }
}

function whileLocked<T>(directory: string, work: (path: string) => T): T | undefined {
  const path = join(directory, LOG_FILE);
  if (!existsSync(path)) return undefined;
  const guarded = () => withStorageErrors(`read ${path}`, () => work(path));
  return withDirectoryLock(directory, "exclusive", guarded);
}

function read(path: string): StoredNode | undefined {
  checkWal(path);
  return readExisting(path, (database) => {
    const identity = readIdentity(database, path);
    const regions = database.prepare(`SELECT ${REGION_COLUMNS} FROM raft_state`).all()
      .map((row) => decodeRegion(row) ?? throwingReport(path)(corruptRegion(row)));
    const bootstrap = readBootstrapRecord(database, path);
    return { identity, isUsed: regions.length > 0 || bootstrap !== undefined, bootstrap, regions };
  });
}
