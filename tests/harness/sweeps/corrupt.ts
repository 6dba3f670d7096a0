/**
 * Corrupts individual pages of a SQLite database and frames of its WAL.
 *
 * @module
 */

import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { SeededRandom } from "./sweep.ts";

const PAGE_BYTES = 4096;
const WAL_HEADER_BYTES = 32;
const FRAME_BYTES = 24 + PAGE_BYTES;

/** A byte range of a file to corrupt. */
export interface Target {
  readonly file: string;
  /** Label for reports: `page 3`, `frame 7` or `log's header`. */
  readonly what: string;
  readonly offset: number;
  readonly bytes: number;
}

/** Lists the pages and frames in the directory `image`. `files` names the database and its WAL. */
export function targetsOf(image: string, files: readonly string[]): Target[] {
  const [database, log] = files.map((name) => {
    const path = join(image, name);
    return existsSync(path) ? statSync(path).size : 0;
  });
  const targets: Target[] = [];
  for (let offset = 0; offset < database; offset += PAGE_BYTES) {
    const what = `page ${offset / PAGE_BYTES + 1}`;
    targets.push({ file: files[0], what, offset, bytes: PAGE_BYTES });
  }
  if (log > 0) {
    targets.push({ file: files[1], what: "log's header", offset: 0, bytes: WAL_HEADER_BYTES });
  }
  for (let offset = WAL_HEADER_BYTES; offset + FRAME_BYTES <= log; offset += FRAME_BYTES) {
    const what = `frame ${(offset - WAL_HEADER_BYTES) / FRAME_BYTES + 1}`;
    targets.push({ file: files[1], what, offset, bytes: FRAME_BYTES });
  }
  return targets;
}

/**
 * Returns a corrupted copy of the target's file and a description of the corruption. `kind % 4`
 * selects a bit flip, zeros, a bit flip in the first 24 bytes, or random bytes.
 */
export function corruptedCopy(
  image: string,
  target: Target,
  kind: number,
  random: SeededRandom,
): { content: Uint8Array; corruption: string } {
  const content = new Uint8Array(readFileSync(join(image, target.file)));
  const part = content.subarray(target.offset, target.offset + target.bytes);
  if (kind % 4 === 1) part.fill(0);
  if (kind % 4 === 3) { for (let i = 0; i < part.length; i++) part[i] = random.below(256); }
  const at = kind % 4 === 2 ? random.below(Math.min(24, part.length)) : random.below(part.length);
  const bit = 1 << random.below(8);
  if (kind % 2 === 0) part[at] ^= bit;
  const corruption = kind % 2 === 0 ? `byte ${at} xor ${bit}` : kind % 4 === 1 ? "zeros" : "noise";
  return { content, corruption };
}
