/**
 * Keeps snapshots from using the disk space that the log needs. A full disk stops the node, whereas
 * a failed snapshot is retried.
 *
 * @module
 */

import { statfsSync } from "node:fs";
import { SnapshotStoreError, type SpaceGuard } from "../snapshot_store.ts";

const MIB = 1024 * 1024;

/** Maximum space reserved for the log. At most a quarter of the disk is reserved. */
const RESERVED_BYTES_MAX = 256 * MIB;

/**
 * Bytes reserved per byte used. With a fixed reserve, a nearly full disk would reject even the
 * small snapshot that lets the log be compacted.
 */
const RESERVED_PER_USED = 4;

/** Returns the free and total bytes of a disk, or undefined if they are unknown. */
export type DiskSpace = () => { readonly free: number; readonly total: number } | undefined;

/** Measures the file system that contains `directory`. */
export function diskSpaceOf(directory: string): DiskSpace {
  return () => {
    try {
      const { bavail, blocks, bsize } = statfsSync(directory);
      return blocks > 0 ? { free: bavail * bsize, total: blocks * bsize } : undefined;
    } catch {
      // Some file systems do not support statfs.
      return undefined;
    }
  };
}

/** Creates a guard. All space used from now on counts, so that concurrent snapshots add up. */
export function createSpaceGuard(space: DiskSpace): SpaceGuard {
  const freeAtStart = space()?.free;
  return (bytes = 0) => {
    const disk = space();
    if (disk === undefined || freeAtStart === undefined) return;
    const left = disk.free - bytes;
    const used = Math.max(bytes, freeAtStart - left);
    const reserved = Math.min(RESERVED_BYTES_MAX, disk.total / 4, RESERVED_PER_USED * used);
    if (left >= reserved) return;
    throw new SnapshotStoreError(
      `the snapshot would leave less than ${Math.ceil(reserved / MIB)} MiB of disk space for the ` +
        "log: free space or enlarge the disk",
    );
  };
}
