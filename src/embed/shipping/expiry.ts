/**
 * Deletes the objects that no point within the retention period needs.
 *
 * @module
 */

import { DamagedObject } from "./destination.ts";
import { type History, listHistories } from "./history.ts";
import { verifyFull } from "./reader.ts";

/** Returns the longest time between full backups. */
export function fullIntervalMs(retentionMs: number): number {
  return Math.min(24 * 3_600_000, retentionMs / 2);
}

/** Expires objects. Each deletion rests on a full backup that was listed, never on an absence. */
export async function expire(history: History, retentionMs: number, nowMs: number): Promise<void> {
  const fulls = await history.fulls();
  if (fulls.length < 2) return;
  // A clock that jumps ahead dates only the newest full backup, and so expires nothing by itself.
  const cutoffMs = Math.min(nowMs, fulls.at(-2)!.timeMs) - retentionMs;
  // Searching from the oldest ignores a later one that a slow clock has dated too early.
  const keptAt = fulls.findIndex(({ timeMs }) => timeMs > cutoffMs) - 1;
  if (keptAt < 0) return;
  // A destination that corrupts new objects must not lose its old ones.
  await verifyFull(history, fulls.at(-1)!, undefined);
  await deleteAll(history, fulls.slice(0, keptAt));
  await deleteAll(history, await history.segments(0, fulls[keptAt].index));
  for (const earlier of await listHistories(history.archive)) {
    if (earlier.generation >= history.generation) continue;
    const old = await earlier.fulls();
    // Its log can extend one interval beyond its last full backup.
    const isRecent = old.some(({ timeMs }) => timeMs + fullIntervalMs(retentionMs) > cutoffMs);
    if (old.length === 0 || isRecent) continue;
    // Its cluster may still run, with a longer retention or with failing full backups.
    const head = await earlier.head();
    if (!(head instanceof DamagedObject) && head.completeMs > cutoffMs) continue;
    await deleteAll(earlier, await earlier.segments(0));
    await deleteAll(earlier, old);
    await deleteAll(earlier, Object.values(earlier.markers).map((name) => ({ name })));
  }
}

async function deleteAll({ archive }: History, objects: readonly { name: string }[]) {
  const { concurrentDeletes = 1 } = archive.destination;
  for (let at = 0; at < objects.length; at += concurrentDeletes) {
    const batch = objects.slice(at, at + concurrentDeletes);
    await Promise.all(batch.map(({ name }) => archive.destination.delete(name, archive.signal)));
  }
}
