/**
 * Detects that another program has written to the database, by counting commits. A marker file
 * remembers it until a snapshot replaces the database.
 *
 * `PRAGMA data_version` would not do. It also changes when another program only truncates the WAL,
 * and does not tell one commit of our worker thread from that commit and a foreign one.
 *
 * @module
 */

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { PRIVATE_FILE_MODE, syncDirectory } from "../../../base/files.ts";

/** Watches one open database. */
export class ForeignWrites {
  readonly #path: string;
  readonly #commitCount: () => number;
  #expected: number;
  /** Whether this member holds the write lock and is committing, so that the next commit is its. */
  #isCommitting = false;
  #isFound: boolean;
  #isMarked: boolean;

  constructor(path: string, commitCount: () => number) {
    this.#path = path;
    this.#commitCount = commitCount;
    this.#expected = commitCount();
    this.#isFound = this.#isMarked = existsSync(markerOf(path));
  }

  /** Returns whether another program has written. If not, all that was read so far is genuine. */
  check(): boolean {
    if (this.#isFound || this.#newCommits > (this.#isCommitting ? 1 : 0)) this.found();
    return this.#isFound;
  }

  /** Records that another program has written, or is about to. */
  found(): void {
    this.#isFound = true;
    if (this.#isMarked) return;
    try {
      writeFileSync(markerOf(this.#path), "", { mode: PRIVATE_FILE_MODE });
      syncDirectory(dirname(this.#path));
      this.#isMarked = true;
    } catch {
      // A full disk must not keep the member in service. The next check tries again.
    }
  }

  /** Runs the commit of a transaction that holds the write lock. */
  own(commit: () => void): void {
    this.#beginCommit();
    commit();
    this.#endCommit();
  }

  /** Like `own`, for a transaction on another thread. */
  async ownInBackground(commit: () => Promise<void>): Promise<void> {
    this.#beginCommit();
    await commit();
    this.#endCommit();
  }

  get #newCommits(): number {
    return (this.#commitCount() - this.#expected) >>> 0;
  }

  #beginCommit(): void {
    this.check();
    this.#isCommitting = true;
  }

  #endCommit(): void {
    // SQLite does not count a transaction that has changed no page.
    this.#expected += Math.min(1, this.#newCommits);
    this.#isCommitting = false;
  }
}

/** Removes the marker of a database that has been replaced. */
export function forgetForeignWrites(path: string): void {
  if (!existsSync(markerOf(path))) return;
  // A power failure could otherwise keep the old database and lose its marker.
  syncDirectory(dirname(path));
  rmSync(markerOf(path));
}

/** Returns the path of the file whose existence marks a database as modified. */
export function markerOf(path: string): string {
  return `${path}-modified`;
}
