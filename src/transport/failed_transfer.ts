/**
 * Result for a snapshot transfer that cannot start.
 *
 * @module
 */

import type { OutgoingSnapshot, SnapshotTransfer } from "./contract.ts";

/** Closes the snapshot's source and returns a transfer that has already failed. */
export function failedTransfer(snapshot: OutgoingSnapshot, reason: string): SnapshotTransfer {
  snapshot.chunks[Symbol.asyncIterator]().return?.()?.then(undefined, () => {});
  return {
    done: Promise.resolve({ ok: false, reason }),
    progress: () => ({ storedBytes: 0, resumptions: 0 }),
    abort: () => {},
  };
}
