/**
 * In-memory snapshot store for nodes without a data directory. Suits tests and small states.
 *
 * @module
 */

import type { SnapshotMetadata } from "../../raft/mod.ts";
import {
  type SnapshotStore,
  SnapshotStoreError,
  type SnapshotWriter,
  type StoredSnapshot,
  type StoredSnapshots,
} from "../../storage/snapshot_store.ts";

/** Maximum size of an in-memory snapshot. */
export const MEMORY_SNAPSHOT_BYTES_MAX: number = 64 * 1024 * 1024;

/** Keeps snapshots in memory. A crash loses them. */
export class MemorySnapshotStore implements SnapshotStore {
  readonly isDurable: boolean = false;

  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    let chunks: Uint8Array[] = [];
    let bytes = 0;
    return Promise.resolve({
      write(chunk) {
        bytes += chunk.length;
        if (bytes > MEMORY_SNAPSHOT_BYTES_MAX) {
          return Promise.reject(
            new SnapshotStoreError(
              `the snapshot exceeds the in-memory limit of ${MEMORY_SNAPSHOT_BYTES_MAX} bytes: ` +
                "use a storage with a data directory",
            ),
          );
        }
        chunks.push(chunk.slice());
        return Promise.resolve();
      },
      seal: () => Promise.resolve(sealed(regionId, metadata, bytes, chunks)),
      keep: () =>
        Promise.reject(
          new SnapshotStoreError(
            "cannot keep the replaced state, because the storage has no directory: set its " +
              "`directory`, or remove the member and add it again",
          ),
        ),
      discard() {
        chunks = [];
        return Promise.resolve();
      },
    });
  }

  list(): Promise<StoredSnapshots> {
    return Promise.resolve({ valid: [], corrupt: [] });
  }

  clean(): Promise<void> {
    return Promise.resolve();
  }

  purge(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function sealed(
  regionId: number,
  metadata: SnapshotMetadata,
  bytes: number,
  chunks: Uint8Array[],
): StoredSnapshot {
  return {
    regionId,
    metadata,
    bytes,
    location: "in memory",
    async *read() {
      for (const chunk of chunks) yield await Promise.resolve(chunk);
    },
    // Keep the chunks for open readers; garbage collection frees them.
    remove: () => Promise.resolve(),
  };
}
