/**
 * Interface of the snapshot store. It holds received snapshots until they are installed, and the
 * newest snapshot of each in-memory state machine. A `DataDirectory` keeps them in synced,
 * checksummed files, and a `MemoryNodeStorage` in memory.
 *
 * @module
 */

import { RaftError, type SnapshotMetadata } from "../raft/mod.ts";
import type { SnapshotChunks } from "../base/snapshot_chunks.ts";

/** Snapshot data could not be stored or read back, or is no longer needed. See `cause`. */
export class SnapshotStoreError extends RaftError {
  static {
    this.brand("SnapshotStoreError");
  }

  /** Creates an error with code `SNAPSHOT_STORE`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("SNAPSHOT_STORE", message, options);
  }
}

/** A complete snapshot in the store. */
export interface StoredSnapshot {
  /** ID of the region. */
  readonly regionId: number;
  /** The metadata that was passed to `create`, with all its fields. */
  readonly metadata: SnapshotMetadata;
  /** Size of the snapshot data. */
  readonly bytes: number;
  /** File path or other location, for log and error messages. */
  readonly location: string;
  /**
   * Streams the data from the start, independently of other readers. A store whose data can become
   * corrupt verifies a checksum before it yields the last chunk, so that a corrupt snapshot is never
   * read in full.
   *
   * @throws SnapshotStoreError if the data is corrupt or unreadable.
   */
  read(): SnapshotChunks;
  /**
   * Deletes the snapshot once it has no readers. Idempotent. Never rejects: `clean` deletes
   * leftovers at the next start.
   */
  remove(): Promise<void>;
}

/** The sealed snapshots of a region. */
export interface StoredSnapshots {
  /** Snapshots with valid metadata, by descending index. Their data need not be verified. */
  readonly valid: readonly StoredSnapshot[];
  /** Snapshots with corrupt metadata, whose `index` is known otherwise, as from a file name. */
  readonly corrupt: readonly { readonly index: number; readonly location: string }[];
}

/**
 * Writes the data of one snapshot, one call at a time. A failed call rejects with a
 * {@linkcode SnapshotStoreError}; the node then discards the snapshot and tries again later.
 */
export interface SnapshotWriter {
  /** Appends a chunk. The caller may reuse `bytes` once the promise resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Atomically completes the snapshot, and resolves once it is durable. Older snapshots must stay:
   * the node may still reject this one.
   */
  seal(): Promise<StoredSnapshot>;
  /**
   * Instead of `seal`, makes the data durable as a backup that is never deleted or replaced. A node
   * saves a diverged state this way before it replaces it. Without this method and
   * `SnapshotStore.kept`, such a member cannot be rebuilt, and must be removed and added again.
   *
   * @returns Its path or other location, which contains `name`.
   */
  keep?(name: string): Promise<string>;
  /**
   * Deletes the snapshot unless it was sealed. May be called at any time, even during another call.
   * Idempotent; never rejects.
   */
  discard(): Promise<void>;
}

/**
 * Checks that a snapshot operation leaves enough disk space for the log.
 *
 * @param bytes Size of the write that follows. Defaults to 0.
 * @throws SnapshotStoreError if it does not.
 * @ignore
 */
export type SpaceGuard = (bytes?: number) => void;

/**
 * The snapshot store of a node. It must be as durable as the log, because the node discards the
 * entries that a sealed snapshot covers.
 */
export interface SnapshotStore {
  /** Starts writing a snapshot. It is independent of any other, even of the same region and index. */
  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter>;
  /** Returns the locations from `SnapshotWriter.keep` that still exist, oldest first. */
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
   * Called at startup, so it also deletes the unsealed data that a crash has left.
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
