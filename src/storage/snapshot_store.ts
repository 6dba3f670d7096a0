/**
 * Interface of the snapshot store. It holds received snapshots until they are installed, and the
 * newest snapshot of each in-memory state machine. Nodes with a data directory use synced,
 * checksummed files; others use memory.
 *
 * @module
 */

import { RaftError, type SnapshotMetadata } from "../raft/mod.ts";
import type { SnapshotChunks } from "../base/snapshot_chunks.ts";

/** Snapshot data could not be stored or read back, or is no longer needed. See `cause`. */
export class SnapshotStoreError extends RaftError {
  /** Creates an error with code `SNAPSHOT_STORE`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("SNAPSHOT_STORE", message, options);
  }
}

/** A complete snapshot in the store. */
export interface StoredSnapshot {
  readonly regionId: number;
  readonly metadata: SnapshotMetadata;
  /** Size of the snapshot data. */
  readonly bytes: number;
  /** File path or other location, for log and error messages. */
  readonly location: string;
  /**
   * Streams the data. The last chunk is yielded only after the checksum is verified, so a corrupt
   * snapshot is never read in full.
   *
   * @throws SnapshotStoreError if the data is corrupt or unreadable.
   */
  read(): SnapshotChunks;
  /**
   * Deletes the snapshot once it has no readers. Never rejects: leftovers are deleted at the next
   * start.
   */
  remove(): Promise<void>;
}

/** The sealed snapshots of a region. */
export interface StoredSnapshots {
  /** Snapshots with a valid footer, newest first. Their data has not been verified. */
  readonly valid: readonly StoredSnapshot[];
  /** Snapshots with a corrupt footer. `index` comes from the file name. */
  readonly corrupt: readonly { readonly index: number; readonly location: string }[];
}

/** Writes the data of one snapshot. Calls must not overlap. */
export interface SnapshotWriter {
  /** Appends a chunk. */
  write(bytes: Uint8Array): Promise<void>;
  /** Completes the snapshot and makes it durable. The region's older snapshots may be dropped. */
  seal(): Promise<StoredSnapshot>;
  /**
   * Instead of `seal`, makes the data durable as a backup file that is never deleted or replaced.
   *
   * @returns Its path, which begins with `name` after the directory.
   */
  keep(name: string): Promise<string>;
  /** Deletes the incomplete snapshot. Never rejects. */
  discard(): Promise<void>;
}

/**
 * Checks that a snapshot operation leaves enough disk space for the log.
 *
 * @param bytes Size of the write that follows. Defaults to 0.
 * @throws SnapshotStoreError if it does not.
 */
export type SpaceGuard = (bytes?: number) => void;

/** The snapshot store of a node. */
export interface SnapshotStore {
  /** Whether sealed snapshots survive a restart. */
  readonly isDurable: boolean;
  /** Starts writing a snapshot. */
  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter>;
  /** Returns the paths of the files from `SnapshotWriter.keep` that still exist, oldest first. */
  kept?(): string[];
  /** Starts guarding a state machine operation that uses the store's disk, if it has one. */
  guardSpace?(): SpaceGuard;
  /**
   * Lists the sealed snapshots of a region.
   *
   * @throws SnapshotStoreError if they cannot be read.
   */
  list(regionId: number): Promise<StoredSnapshots>;
  /**
   * Deletes all snapshots except those in `kept`, and those of the regions in `keptRegions`.
   *
   * @throws SnapshotStoreError if one cannot be read or has an unsupported version.
   */
  clean(kept: readonly StoredSnapshot[], keptRegions?: ReadonlySet<number>): Promise<void>;
  /**
   * Durably deletes the sealed snapshots of a region, even those that are being read.
   *
   * @throws SnapshotStoreError if one cannot be deleted.
   */
  purge(regionId: number): Promise<void>;
  /** Waits for in-flight writes and deletions. Nothing is deleted afterwards. Never rejects. */
  close(): Promise<void>;
}
