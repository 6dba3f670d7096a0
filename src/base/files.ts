/**
 * Files and folders for every room that keeps data: what it takes that they are on the disk and not in
 * the system's memory alone, and that they are their owner's alone.
 *
 * @module
 */

import { closeSync, fsyncSync, mkdirSync, openSync, readSync, statSync, writeSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import process from "node:process";

const CHUNK_BYTES = 1024 * 1024;

/**
 * Makes the names in a directory durable, where the system can (not on Windows): without it a power cut
 * may take the name of a file whose content is on the disk.
 *
 * @throws whatever the system says: the directory cannot be opened or synced.
 */
export function syncDirectory(directory: string): void {
  if (process.platform === "win32") return;
  const handle = openSync(directory, "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

/**
 * Writes a file once more, as it is read, to where it is, and syncs it. Where the last sync of a process
 * failed, the system may go on showing as written what never reached the disk: it tries no page twice,
 * and no later sync tells of it. After this all of it is there. Every sector gets the bytes that it has
 * or should have had, so that a crash meanwhile changes nothing. Nobody may write to the file meanwhile.
 *
 * @throws whatever the system says: the file is absent, or cannot be read, written or synced.
 */
export function rewriteFile(path: string): void {
  const file = openSync(path, "r+");
  try {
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
  } finally {
    closeSync(file);
  }
}

/** The owner may read and write the file, and nobody else. */
const PRIVATE_FILE_MODE = 0o600;

/** What others may do who are neither the owner nor of its group. */
const MODE_OF_OTHERS = 0o007;

/** Makes a folder, and those above it, unless they exist. @throws whatever the system says */
export function makePrivateDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
}

/**
 * Creates a file and opens it for writing. What is at its place is removed first: it may be of somebody
 * else, or lead elsewhere.
 *
 * @throws whatever the system says
 */
export async function createPrivateFile(path: string): Promise<FileHandle> {
  await rm(path, { force: true });
  return await open(path, "wx", PRIVATE_FILE_MODE);
}

/** Whether every user of the machine may use a file or folder. False where the system cannot tell. */
export function isOpenToOthers(path: string): boolean {
  if (process.platform === "win32") return false;
  const mode = statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
  return (mode & MODE_OF_OTHERS) !== 0;
}

/**
 * Creates an empty file where a database will be, unless there is one: SQLite would let everybody read a
 * file that it creates. What it puts beside a database gets the permissions of that. A file that exists is
 * not opened: on POSIX systems, closing it again would release every lock that this process has on it.
 *
 * @param location a path, or another name of SQLite's, for which nothing is done.
 * @throws whatever the system says
 */
export function createPrivateDatabase(location: string | URL): void {
  if (typeof location !== "string" || location === ":memory:") return;
  try {
    closeSync(openSync(location, "wx", PRIVATE_FILE_MODE));
  } catch (error) {
    if ((error as { code?: unknown }).code !== "EEXIST") throw error;
  }
}
