/**
 * A marker file beside the database, which states that the store was closed with everything that
 * its member had ever served. It holds the applied index, so it is void for a replaced database.
 *
 * @module
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";

/**
 * Removes the marker of a database, and returns whether it was valid. The caller must sync the
 * directory before it applies anything.
 */
export function takeCleanMarker(path: string, lastApplied: number): boolean {
  const marker = `${path}-clean`;
  if (!existsSync(marker)) return false;
  const isValid = readFileSync(marker, "utf8") === `${lastApplied}\n`;
  rmSync(marker);
  return isValid;
}

/** Writes the marker of a database that is closed and synced. */
export function writeCleanMarker(path: string, lastApplied: number): void {
  try {
    writeFileSync(`${path}-clean`, `${lastApplied}\n`, { mode: 0o600 });
  } catch {
    // Without the marker, the next start only waits for a leader as it does after a crash.
  }
}
