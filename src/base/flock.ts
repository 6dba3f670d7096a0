/**
 * Locks a directory with `flock(2)`. Such a lock belongs to one open file description. Unlike a
 * POSIX record lock, it survives when the process closes another descriptor of the file. It also
 * excludes other containers, and ends with the process.
 *
 * `node:fs` has no such call. Deno has its own, and macOS has a flag for `open`. On Linux, `flock(1)`
 * locks an inherited descriptor, and the lock remains after it exits.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import process from "node:process";

/** `O_SHLOCK` and `O_EXLOCK` of macOS. */
const DARWIN_FLAGS = { shared: 0x10, exclusive: 0x20 };

/** Shared locks exclude only an exclusive one. */
export type LockMode = "shared" | "exclusive";

interface DenoFiles {
  openSync(path: string): {
    tryLockSync(exclusive: boolean): boolean;
    unlockSync(): void;
    close(): void;
  };
}

/**
 * Locks `directory` without waiting. Takes no lock where the system or file system offers none.
 *
 * @returns A function to call once to release the lock, or undefined if a conflicting one is held.
 * @throws The system error if the directory cannot be opened.
 */
export function tryFlock(directory: string, mode: LockMode): (() => void) | undefined {
  if (process.platform === "win32") return () => {};
  const deno = (globalThis as { Deno?: DenoFiles }).Deno;
  if (deno !== undefined) {
    const file = deno.openSync(directory);
    let isHeld = false;
    return keepUnless(() => !(isHeld = file.tryLockSync(mode === "exclusive")), () => {
      // A process that another thread is starting shares the descriptor until it executes.
      if (isHeld) file.unlockSync();
      file.close();
    });
  }
  if (process.platform === "darwin") return openLocked(directory, mode);
  const file = openSync(directory, "r");
  return keepUnless(() => {
    const options = ["-n", mode === "shared" ? "-s" : "-x", "0"];
    const { status, stderr } = spawnSync("flock", options, { stdio: [file, "ignore", "pipe"] });
    // BusyBox also exits with 1 after an error, which it prints.
    return status === 1 && stderr.length === 0;
  }, () => closeSync(file));
}

/** Tries a lock on an open file. Returns `close`, or calls it if there is a conflict. */
function keepUnless(conflicts: () => boolean, close: () => void): (() => void) | undefined {
  try {
    if (!conflicts()) return close;
  } catch {
    // The file system has no such locks, or the process may not start another.
    return close;
  }
  close();
  return undefined;
}

function openLocked(directory: string, mode: LockMode): (() => void) | undefined {
  try {
    const file = openSync(directory, constants.O_NONBLOCK | DARWIN_FLAGS[mode]);
    return () => closeSync(file);
  } catch (error) {
    const { code } = error as { code?: unknown };
    if (code === "EAGAIN") return undefined;
    if (code === "ENOTSUP") return () => {};
    throw error;
  }
}
