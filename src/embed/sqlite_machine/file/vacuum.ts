/**
 * Returns free pages to the file system, in short steps. Each member does so on its own: unlike
 * `VACUUM`, which may renumber rowids, incremental vacuum changes nothing that a write can see.
 *
 * @module
 */

import type { DatabaseFile } from "./database_file.ts";

/** Free space that is kept for new rows: up to 1 MiB, or up to a quarter of the file. */
const [FREE_PAGES_KEPT, FREE_SHARE_KEPT] = [256, 1 / 4];
/** Pages that one step releases. */
const STEP_PAGES = 256;

/** The incremental vacuum of one database. */
export class Vacuum {
  readonly #file: DatabaseFile;
  #isRunning = false;

  constructor(file: DatabaseFile) {
    this.#file = file;
  }

  /** Returns whether a step is needed. Once begun, the vacuum continues until no page is free. */
  isDue(): boolean {
    const { free, total } = this.#file.pageCounts();
    const kept = this.#isRunning ? 0 : Math.max(FREE_PAGES_KEPT, total * FREE_SHARE_KEPT);
    return this.#isRunning = free > kept;
  }

  /** Runs one step, which needs the writer. The next checkpoint truncates the file. */
  step(): void {
    const file = this.#file;
    file.run("BEGIN IMMEDIATE");
    file.run(`PRAGMA incremental_vacuum(${STEP_PAGES})`);
    file.foreignWrites.own(() => file.run("COMMIT"));
  }
}
