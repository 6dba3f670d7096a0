/**
 * The storage contract. A `NodeStorage` is a node's database, shared by all its regions (Raft
 * groups); a `RaftStorage` holds the log and state of one region. Reads are synchronous. Writes are
 * asynchronous, atomic, and durable once their promise resolves.
 *
 * Failures are permanent. After a disk write or sync fails, all in-flight and later writes to any
 * region reject with the same `StorageError`; nothing is retried or acknowledged. A write that
 * violates a log invariant, such as a gap or a decreasing term, is a bug in the caller: it changes
 * nothing, and all later writes to that region reject with the same error. Reads still work after a
 * failure, for diagnosis, but may return data that was never persisted. After `close`, reads throw
 * and writes reject with `STORAGE_CLOSED`.
 *
 * Use `storageConformance` to test a custom implementation against these guarantees.
 *
 * @module
 */

import type {
  ConfState,
  HardState,
  LogStorage,
  PeerId,
  RaftLogEntry,
  Snapshot,
  SnapshotMetadata,
} from "../raft/mod.ts";
import type { MemberList } from "../base/members.ts";
import type { OpenBackup } from "./backup_format.ts";
import type { SnapshotStore } from "./snapshot_store.ts";

/** Cluster and node that own a database. Written once and checked on every open. */
export interface NodeIdentity {
  /** Cluster ID: 1 to 128 characters, identical on all nodes of the cluster. */
  readonly cluster: string;
  /** Node ID: a positive integer. */
  readonly id: number;
}

/** Durable facts about one replica. They are local: no snapshot or compaction changes them. */
export interface ReplicaFacts {
  /**
   * The last term in which this log was found to lack acknowledged entries, for example after a
   * disk rollback. The replica is refused until its log has an entry from a later term. A write
   * never lowers it.
   * @default 0
   */
  readonly lostTerm: number;
  /**
   * Whether the other members know this replica with another disk or history, so that it must never
   * vote or serve again.
   * @default false
   */
  readonly isSuperseded: boolean;
  /**
   * For each member, the latest committed entry that it is known to have stored, and on which disk.
   * All values are safe integers. A busy replica writes them about once per heartbeat.
   * @default []
   */
  readonly marks: readonly Readonly<Record<"peerId" | "disk" | "term" | "index", number>>[];
  /**
   * IDs of the replicas whose unconfirmed state this replica's state derives from.
   * @default []
   */
  readonly sources: readonly number[];
  /**
   * Format and file of the replica's state machine, for offline tools. Set on multi-region nodes
   * that have a data directory, at which a relative path starts.
   * @default absent
   */
  readonly machine?: { readonly format: string; readonly path?: string | undefined };
}

/** The facts of a new replica. */
export const NO_FACTS: ReplicaFacts = { lostTerm: 0, isSuperseded: false, marks: [], sources: [] };

/** An atomic write to a region. Omitted fields leave the stored values unchanged. */
export interface LogWrite {
  /**
   * Entries to append, with consecutive indexes and non-decreasing terms. If they overlap the log,
   * it is first truncated at the first new index, in the same transaction. That index must be above
   * the commit index, because committed entries are never replaced.
   */
  readonly entries?: readonly RaftLogEntry[];
  /**
   * New hard state. The term must not decrease, and a cast vote must not change within a term. The
   * commit index is raised to the highest index already known to be committed from an earlier hard
   * state, snapshot, configuration or compaction.
   */
  readonly hardState?: HardState | undefined;
  /**
   * Snapshot received from the leader. Replaces the whole log, the configuration and, if its
   * metadata includes them, the members (see `decodeMemberList`). Its index must be at least the
   * commit index and becomes the new commit index. Entries in the same write are appended after the
   * snapshot.
   */
  readonly snapshot?: Snapshot | undefined;
  /** New values for `facts()`. Each given field replaces the stored one; the others are kept. */
  readonly facts?: Partial<ReplicaFacts> | undefined;
}

/** The durable log and state of one replica of one region. */
export interface RaftStorage extends LogStorage {
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** ID of this replica within the region. */
  readonly peerId: PeerId;
  /**
   * Returns the index of the entry that produced `initialState().confState`. Configuration changes
   * at or below this index are not reapplied to the Raft core during replay.
   */
  confStateIndex(): number;
  /** Returns the member list as of `confStateIndex()`, from the latest save or snapshot. */
  members(): MemberList;
  /** Returns the facts saved by {@linkcode LogWrite.facts}, with defaults for the others. */
  facts(): ReplicaFacts;
  /**
   * Applies `write` in one transaction and resolves once it is durable. Writes take effect in call
   * order and may be visible to reads before they are durable.
   *
   * Entries are not copied, so neither they nor their bytes may be modified afterwards. The caller
   * may reuse the array.
   *
   * @throws StorageError (as a rejection) if the disk fails or the write violates a rule of
   * {@linkcode LogWrite}, such as `STORAGE_GAP`. The failure is permanent.
   */
  append(write: LogWrite): Promise<void>;
  /**
   * Atomically saves the configuration and members produced by the entry at `index`, and resolves
   * once they are durable. `index` must be between `confStateIndex()` and `lastIndex()`, and is
   * marked as committed. If `members` is omitted, the stored list is kept.
   *
   * @throws StorageError (as a rejection). The failure is permanent.
   */
  saveConfState(confState: ConfState, index: number, members?: MemberList): Promise<void>;
  /**
   * Discards entries up to and including `index`, retaining the term at `index`. The index must
   * have been applied and must not exceed `lastIndex()`; it is marked as committed. An already
   * compacted index is not an error.
   *
   * `snapshot` is a locally created snapshot, saved in the same transaction and then returned by
   * `snapshot()`. It does not replace the log or configuration. Its index must be at least `index`
   * and the previous snapshot's index, and at most `lastIndex()`. Its term must match the log.
   *
   * @throws StorageError (as a rejection). The failure is permanent.
   */
  compact(index: number, snapshot?: Snapshot): Promise<void>;
  /**
   * Returns the latest received or saved snapshot, unless compaction has passed it. Otherwise
   * returns a metadata-only snapshot at the larger of `firstIndex() - 1` and `confStateIndex()`.
   * Hosts whose state machine creates snapshots substitute their own.
   */
  snapshot(): Snapshot;
}

/** IDs and initial state of a new region. */
export interface RegionInit {
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** ID of this replica within the region. */
  readonly peerId: PeerId;
  /**
   * Starting state shared by all initial members, treated as an installed snapshot: the log begins
   * at `index + 1`. Omit it on a node that joins later, which starts with no log or configuration
   * and waits for a snapshot from the leader.
   */
  readonly initial?: SnapshotMetadata;
}

/**
 * A node's access to files. `DataDirectory` implements it.
 * @ignore
 */
export interface StorageDirectory {
  /** Path of the data directory. */
  readonly path: string;
  /** @internal Opens a backup file at any path, and verifies its checksum. */
  openBackup(file: string): Promise<OpenBackup>;
  /** @internal Returns the node's markers, which the caller closes. */
  openApplyMarkers(): ApplyMarkers;
}

/**
 * The log entries that a state machine has begun to apply.
 * @ignore
 */
export interface ApplyMarker {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Whether `firstIndex` is being applied alone, after an earlier run ended in its batch. */
  readonly isRetry: boolean;
}

/**
 * At most one marker per region. Markers survive the death of the process, but may be stale after a
 * power failure. No method throws.
 * @ignore
 */
export interface ApplyMarkers {
  get(regionId: number): ApplyMarker | undefined;
  set(regionId: number, marker: ApplyMarker | undefined): void;
  close(): void;
}

/** A node's database. Only one instance may have the same data open at a time. */
export interface NodeStorage {
  /** Cluster and node that own the data. */
  readonly identity: NodeIdentity;
  /**
   * The node's data directory, if it has one: a `DataDirectory` from
   * `@flaredb/raft/storage/sqlite`. Without one, no region can be created from a backup file.
   */
  readonly directory?: StorageDirectory;
  /**
   * Returns a store of this node's state machine snapshots. A node calls this once, and closes the
   * store before the storage. A node that fails to open may not close it, so the store should
   * acquire resources only when it is used.
   */
  openSnapshots(): SnapshotStore;
  /** Returns the saved cluster bootstrap record, or undefined if there is none. */
  bootstrapRecord(): string | undefined;
  /**
   * Replaces the node's record of the cluster bootstrap, an opaque string of at most 65,536
   * characters. Resolves once the record and all earlier writes are durable.
   *
   * @throws StorageError (as a rejection) if the record is too long or the disk fails. A disk
   * failure is permanent.
   */
  saveBootstrapRecord(record: string): Promise<void>;
  /** Returns the IDs of all stored regions, in ascending order. */
  regionIds(): number[];
  /** Returns a region's storage (always the same object), or undefined if it does not exist. */
  region(regionId: number): RaftStorage | undefined;
  /**
   * Creates a region. Resolves once it is durable and available through `region()`.
   *
   * @throws StorageError (as a rejection) `STORAGE_REGION_EXISTS`, or `STORAGE_REGION_DESTROYED` if
   * the peer ID is not above the region's tombstone. The storage remains usable.
   */
  createRegion(init: RegionInit): Promise<RaftStorage>;
  /**
   * Atomically deletes a region's log, state and snapshot, and stores its peer ID as the region's
   * tombstone. Resolves once that and all earlier writes are durable. From the call on, the
   * region's `RaftStorage` behaves as if closed. Changes nothing if the region does not exist.
   *
   * @throws StorageError (as a rejection) if the disk fails. The failure is permanent.
   */
  destroyRegion(regionId: number): Promise<void>;
  /** Returns the peer ID of the last destroyed replica, by region ID. Tombstones are permanent. */
  tombstones(): ReadonlyMap<number, PeerId>;
  /** @internal A hint that no more writes follow in this event loop turn, so a batch can start. */
  startWrites?(): void;
  /**
   * Waits for in-flight writes, closes the database and releases its lock. Idempotent; never
   * rejects.
   */
  close(): Promise<void>;
}
