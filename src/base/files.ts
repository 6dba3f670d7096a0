/**
 * File system helpers for durability and owner-only permissions.
 *
 * @module
 */

import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
  writeSync,
} from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import process from "node:process";
import { trackIo } from "./pending_io.ts";

const CHUNK_BYTES = 1024 * 1024;

/** Resolution of the coarsest file timestamps, which are FAT's. */
const TIMESTAMP_RESOLUTION_MS = 2_000;

/** Opens a file, calls `use` with its descriptor and closes the file. */
export function withFile<T>(path: string, flags: "r" | "r+", use: (file: number) => T): T {
  const file = openSync(path, flags);
  try {
    return use(file);
  } finally {
    closeSync(file);
  }
}

/** Fills `buffer` from `position`. Returns the filled part, which is shorter if the file ends. */
export function readInto(file: number, buffer: Uint8Array, position: number): Uint8Array {
  for (let done = 0; done < buffer.length;) {
    const read = readSync(file, buffer, done, buffer.length - done, position + done);
    if (read === 0) return buffer.subarray(0, done);
    done += read;
  }
  return buffer;
}

/** Fills `buffer` from `position`. Throws if the file ends first. */
export async function readExactly<Bytes extends Uint8Array>(
  handle: FileHandle,
  buffer: Bytes,
  position: number,
): Promise<Bytes> {
  for (let done = 0; done < buffer.length;) {
    const { bytesRead } = await trackIo(
      handle.read(buffer, done, buffer.length - done, position + done),
    );
    if (bytesRead === 0) throw new Error("the file is truncated");
    done += bytesRead;
  }
  return buffer;
}

/**
 * Syncs a directory, so that its entries survive a power failure. Does nothing on Windows.
 *
 * @throws The system error if the directory cannot be opened or synced.
 */
export function syncDirectory(directory: string): void {
  if (process.platform !== "win32") withFile(directory, "r", fsyncSync);
}

interface DenoGlobal {
  readonly Deno?: { permissions: { querySync(permission: object): { state: string } } };
}

/**
 * Syncs every directory above `path`, any of which may be new, so that the path survives a power
 * failure. Skips those that this process may not read, or whose file system cannot sync them.
 *
 * @throws The system error if `path` is missing, or if the disk fails or is full.
 */
export function syncAncestors(path: string): void {
  // A symbolic link and its target must both survive.
  const absolute = resolve(path);
  for (const directory of new Set([absolute, realpathSync(absolute)].flatMap(ancestorsOf))) {
    // Without this permission, Deno would prompt.
    const permission = (globalThis as DenoGlobal).Deno?.permissions
      .querySync({ name: "read", path: directory });
    try {
      if (permission === undefined || permission.state === "granted") syncDirectory(directory);
    } catch (error) {
      if (["EIO", "ENOSPC"].includes((error as { code?: string }).code ?? "")) throw error;
    }
  }
}

/** Returns the directories above an absolute path, innermost first. */
function ancestorsOf(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [] : [parent, ...ancestorsOf(parent)];
}

/** Syncs a file on which this process holds no SQLite lock. */
export async function syncFile(path: string): Promise<void> {
  const file = await trackIo(open(path, "r+"));
  await trackIo(file.sync().finally(() => file.close()));
}

/**
 * Rewrites a file in place with its own content and syncs it.
 *
 * After a failed fsync, the page cache may hold data that never reached the disk. The kernel
 * neither retries those pages nor reports the error again, so only a rewrite makes them durable.
 * The content does not change, so a crash during the rewrite is harmless. The file must have no
 * concurrent writer.
 *
 * @throws The system error if the file cannot be opened, read, written or synced.
 */
export function rewriteFile(path: string): void {
  withFile(path, "r+", (file) => {
    const buffer = new Uint8Array(CHUNK_BYTES);
    for (let offset = 0;;) {
      const read = readSync(file, buffer, 0, buffer.length, offset);
      if (read === 0) break;
      for (let done = 0; done < read;) {
        done += writeSync(file, buffer, done, read - done, offset + done);
      }
      offset += read;
    }
    fsyncSync(file);
  });
}

/** Read and write access for the owner only. */
export const PRIVATE_FILE_MODE = 0o600;

/** Permission bits for users other than the owner and group. */
const MODE_OF_OTHERS = 0o007;

/**
 * Creates a directory and any missing parents with mode 0700.
 *
 * @throws The system error on failure.
 */
export function makePrivateDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
}

/**
 * Creates a file with mode 0600 and opens it for writing. An existing file is removed first,
 * because it could be a symlink or belong to another user.
 *
 * @throws The system error on failure.
 */
export async function createPrivateFile(path: string): Promise<FileHandle> {
  await trackIo(rm(path, { force: true }));
  return await trackIo(open(path, "wx", PRIVATE_FILE_MODE));
}

/**
 * Returns a check that an open database and its WAL are still the files at their paths. Writes to a
 * deleted or replaced file succeed, but a restart does not find them. The check opens no file.
 */
export function databaseFilesCheck(path: string): () => void {
  const inodeOf = (file: string) => statSync(file, { bigint: true, throwIfNoEntry: false })?.ino;
  const files = [path, `${path}-wal`].map((file) => ({ file, inode: inodeOf(file) }));
  return () => {
    for (const { file, inode } of files) {
      if (inodeOf(file) === inode) continue;
      throw new Error(`${file} was deleted or replaced while it was open`);
    }
  };
}

/**
 * Returns a function that runs `check` unless no entry of the directory has been created, deleted or
 * renamed since `check` last passed.
 *
 * @param clock A monotonic clock in milliseconds.
 */
export function afterDirectoryChange(
  directory: string,
  check: () => void,
  clock: { now(): number } = performance,
): () => void {
  let seen = { ctimeMs: NaN, at: 0, isChecked: false };
  return () => {
    const ctimeMs = statSync(directory, { throwIfNoEntry: false })?.ctimeMs ?? NaN;
    if (ctimeMs !== seen.ctimeMs) seen = { ctimeMs, at: clock.now(), isChecked: false };
    if (seen.isChecked) return;
    // While a timestamp is recent, another change can have the same one.
    const isFinal = clock.now() - seen.at > TIMESTAMP_RESOLUTION_MS;
    check();
    seen.isChecked = isFinal;
  };
}

/** Whether a path is world-accessible. False on Windows and for a missing path. */
export function isOpenToOthers(path: string): boolean {
  if (process.platform === "win32") return false;
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & MODE_OF_OTHERS) !== 0;
}

/**
 * Creates an empty database file with mode 0600 if none exists, because SQLite would make it
 * world-readable. SQLite's auxiliary files inherit this mode. An existing file is never opened:
 * closing it would release all of this process's POSIX locks on it.
 *
 * @param location Database path. URLs and `:memory:` are ignored.
 * @throws The system error on failure.
 */
export function createPrivateDatabase(location: string | URL): void {
  if (typeof location !== "string" || location === ":memory:") return;
  try {
    closeSync(openSync(location, "wx", PRIVATE_FILE_MODE));
  } catch (error) {
    if ((error as { code?: unknown }).code !== "EEXIST") throw error;
  }
}
