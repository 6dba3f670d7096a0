/**
 * The snapshot store of a node without a directory: for tests, and for states that are small.
 *
 * @module
 */

import type { SnapshotMetadata } from "../../raft/mod.ts";
import { SnapshotStoreError } from "../contract/errors.ts";
import type { SnapshotStore, SnapshotWriter, StoredSnapshot, StoredSnapshots } from "./store.ts";

/** Most bytes of one snapshot in memory: 64 MiB. */
export const MEMORY_SNAPSHOT_BYTES_MAX: number = 64 * 1024 * 1024;

/** Keeps snapshots in memory. A crash loses them. */
export class MemorySnapshotStore implements SnapshotStore {
  readonly isDurable: boolean = false;

  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    let parts: Uint8Array[] = [];
    let bytes = 0;
    return Promise.resolve({
      write(part) {
        bytes += part.length;
        if (bytes > MEMORY_SNAPSHOT_BYTES_MAX) {
          return Promise.reject(
            new SnapshotStoreError(
              `a snapshot must have at most ${MEMORY_SNAPSHOT_BYTES_MAX} bytes to be kept in memory: ` +
                "give the node a directory",
            ),
          );
        }
        parts.push(part.slice());
        return Promise.resolve();
      },
      seal: () => Promise.resolve(sealed(regionId, metadata, bytes, parts)),
      discard() {
        parts = [];
        return Promise.resolve();
      },
    });
  }

  list(): Promise<StoredSnapshots> {
    return Promise.resolve({ sound: [], damaged: [] });
  }

  clean(): Promise<void> {
    return Promise.resolve();
  }
}

function sealed(
  regionId: number,
  metadata: SnapshotMetadata,
  bytes: number,
  parts: Uint8Array[],
): StoredSnapshot {
  return {
    regionId,
    metadata,
    bytes,
    place: "in memory",
    async *read() {
      for (const part of parts) yield await Promise.resolve(part);
    },
    // Whoever reads it goes on.
    remove: () => Promise.resolve(),
  };
}
