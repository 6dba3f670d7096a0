/**
 * Reads the counters in the header of SQLite's WAL index, the `-shm` file, which all connections of
 * all processes share. See https://sqlite.org/walformat.html.
 *
 * @module
 */

import { readSync } from "node:fs";

/** Positions of `iChange`, `mxFrame` and `nBackfill`, in 32-bit words of native byte order. */
const [COMMITS, FRAMES, CHECKPOINTED_FRAMES] = [2, 4, 24];

const WORDS = new Uint32Array(CHECKPOINTED_FRAMES + 1);
const BYTES = new Uint8Array(WORDS.buffer);

/** Returns the number of transactions that have changed the database, modulo 2^32. */
export function commitCount(walIndex: number): number {
  readSync(walIndex, BYTES, 0, BYTES.length, 0);
  return WORDS[COMMITS];
}

/** Returns the number of committed frames that no checkpoint has copied yet. */
export function backlogFrames(walIndex: number): number {
  readSync(walIndex, BYTES, 0, BYTES.length, 0);
  return WORDS[FRAMES] - WORDS[CHECKPOINTED_FRAMES];
}
