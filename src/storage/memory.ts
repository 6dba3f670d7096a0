/**
 * In-memory storage for tests and simulations. It meets the storage contract, except that data is
 * lost when the process exits. A {@linkcode MemoryDisk} retains the data across close and reopen.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../base/option_names.ts";
import type { ConfState, PeerId, RaftLogEntry, Snapshot } from "../raft/mod.ts";
import type { MemberList } from "../base/members.ts";
import type { LogWrite, NodeIdentity, NodeStorage, RaftStorage, RegionInit } from "./contract.ts";
import { LogImage } from "./log_image.ts";
import { type MemorySnapshot, MemorySnapshotStore } from "./memory_snapshots.ts";
import type { SnapshotStore } from "./snapshot_store.ts";
import { closedError, destroyedError, StorageError } from "./errors.ts";
import {
  checkBootstrapRecord,
  checkIdentity,
  checkNewRegion,
  checkOwner,
  checkRegionInit,
  RegionReads,
  type RegionState,
  snapshotMetadata,
} from "./region_state.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * Region data that survives closing a {@linkcode MemoryStorage}.
 * @ignore
 */
interface MemoryRegion {
  readonly regionId: number;
  readonly peerId: PeerId;
  readonly log: LogImage;
  snapshotData: Uint8Array;
  isDestroyed: boolean;
}

/**
 * Backing data of a {@linkcode MemoryNodeStorage}, retained across close and reopen.
 * @ignore
 */
export class MemoryDisk {
  /** Cluster and node that own the data. Set on first open. */
  identity: NodeIdentity | undefined = undefined;
  /** The saved cluster bootstrap record. */
  bootstrapRecord: string | undefined = undefined;
  /** Whether a storage has this disk open. */
  locked = false;
  /** If set, the next write rejects with this error and permanently fails the storage. */
  failNextWrite: StorageError | undefined = undefined;
  /** @internal */
  readonly regions: Map<number, MemoryRegion> = new Map();
  /** @internal */
  readonly snapshots: Set<MemorySnapshot> = new Set();
  /** @internal */
  readonly backups: Map<string, readonly Uint8Array[]> = new Map();
  /** Peer ID of the last destroyed replica, by region ID. */
  readonly tombstones: Map<number, PeerId> = new Map();
}

/**
 * In-memory storage for one region. Writes take effect synchronously, and their promises resolve
 * immediately. Can be used without a {@linkcode MemoryNodeStorage}.
 *
 * @example
 * ```ts ignore
 * const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
 * await storage.append({ entries, hardState });
 * ```
 */
export class MemoryStorage extends RegionReads implements RaftStorage {
  readonly #region: MemoryRegion;
  readonly #owner: MemoryNodeStorage | undefined;
  #failure: StorageError | undefined = undefined;

  /** Creates a region. Only {@linkcode MemoryNodeStorage} passes `owner` and `region`. */
  constructor(init: RegionInit, owner?: MemoryNodeStorage, region?: MemoryRegion) {
    checkRegionInit(init);
    super(init);
    this.#owner = owner;
    this.#region = region ?? createMemoryRegion(init);
  }

  /** @internal */
  protected override state(): RegionState {
    return this.#log.state;
  }

  /** Returns the entries in [low, high), limited to `sizeMax` bytes but at least one entry. */
  entries(low: number, high: number, sizeMax: number): RaftLogEntry[] {
    return this.#log.slice(low, high, sizeMax);
  }

  /** Returns the term of the entry at `index`. */
  term(index: number): number {
    return this.#log.term(index);
  }

  /** Returns the latest snapshot. */
  snapshot(): Snapshot {
    const log = this.#log;
    const metadata = snapshotMetadata(log.state, (index) => log.term(index));
    return { metadata, data: this.#region.snapshotData };
  }

  /** Writes entries, hard state and snapshot atomically. */
  append(write: LogWrite): Promise<void> {
    return this.#write((region) => {
      region.log.append(write);
      if (write.snapshot !== undefined) region.snapshotData = write.snapshot.data;
    });
  }

  /** Saves the configuration and members produced by the entry at `index`. */
  saveConfState(confState: ConfState, index: number, members?: MemberList): Promise<void> {
    return this.#write(({ log }) => log.saveConfState(confState, index, members));
  }

  /** Discards log entries up to and including `index`. */
  compact(index: number, snapshot?: Snapshot): Promise<void> {
    return this.#write((region) => {
      region.log.compact(index, snapshot);
      if (snapshot !== undefined) region.snapshotData = snapshot.data;
      if (region.log.state.snapshot === undefined) region.snapshotData = NO_BYTES;
    });
  }

  #write(change: (region: MemoryRegion) => void): Promise<void> {
    return new Promise((resolve) => {
      const failure = this.#owner?.failureOfNextWrite() ?? this.#failure;
      if (failure !== undefined) throw failure;
      if (this.#region.isDestroyed) throw destroyedError(this.regionId);
      try {
        resolve(change(this.#region));
      } catch (error) {
        if (error instanceof StorageError) this.#failure = error;
        throw error;
      }
    });
  }

  /** The log, for reads. Throws if the storage is closed. */
  get #log(): LogImage {
    if (this.#owner?.isClosed()) throw closedError();
    if (this.#region.isDestroyed) throw destroyedError(this.regionId);
    return this.#region.log;
  }
}

const IDENTITY_NAMES: OptionNames<NodeIdentity> = { id: true, cluster: true };

/** An in-memory {@linkcode NodeStorage}. */
export class MemoryNodeStorage implements NodeStorage {
  /** Cluster and node that own the data. */
  readonly identity: NodeIdentity;
  readonly #disk: MemoryDisk;
  readonly #regions = new Map<number, MemoryStorage>();
  #failure: StorageError | undefined = undefined;
  #closed = false;

  /**
   * Opens the storage on `disk`, a new one by default.
   *
   * @throws StorageError `STORAGE_OPTION`, `STORAGE_LOCKED`, `STORAGE_IDENTITY`.
   */
  constructor(identity: NodeIdentity, disk: MemoryDisk = new MemoryDisk()) {
    checkOptionNames(identity, IDENTITY_NAMES);
    checkIdentity(identity);
    if (disk.locked) {
      throw new StorageError(
        "STORAGE_LOCKED",
        "the memory disk is already in use: close the other storage first",
      );
    }
    const owner = disk.identity ?? identity;
    checkOwner("the memory disk", owner, identity);
    this.identity = { cluster: owner.cluster, id: owner.id };
    this.#disk = disk;
    disk.identity = this.identity;
    disk.locked = true;
    for (const region of disk.regions.values()) {
      this.#regions.set(region.regionId, new MemoryStorage(region, this, region));
    }
  }

  /** Returns a store that keeps snapshots in memory, like the log. */
  openSnapshots(): SnapshotStore {
    return new MemorySnapshotStore(this.#disk.snapshots, this.#disk.backups);
  }

  /**
   * Returns a copy of the state that a rebuild has replaced, as the chunks of a backup file, or
   * undefined if there is none at that location.
   *
   * @param location The rebuild's `keptAt`.
   */
  keptBackup(location: string): Uint8Array[] | undefined {
    return this.#disk.backups.get(location)?.map((chunk) => chunk.slice());
  }

  /** Returns the saved cluster bootstrap record, if any. */
  bootstrapRecord(): string | undefined {
    if (this.#closed) throw closedError();
    return this.#disk.bootstrapRecord;
  }

  /** Replaces the cluster bootstrap record. */
  saveBootstrapRecord(record: string): Promise<void> {
    return this.#write(() => {
      checkBootstrapRecord(record);
      this.#disk.bootstrapRecord = record;
    });
  }

  /** Returns the IDs of all regions, in ascending order. */
  regionIds(): number[] {
    if (this.#closed) throw closedError();
    return [...this.#regions.keys()].sort((a, b) => a - b);
  }

  /** Returns a region's storage, or undefined if the region does not exist. */
  region(regionId: number): RaftStorage | undefined {
    if (this.#closed) throw closedError();
    return this.#regions.get(regionId);
  }

  /** Creates a region and returns its storage. */
  createRegion(init: RegionInit): Promise<RaftStorage> {
    return this.#write(() => {
      const { regionId } = init;
      checkNewRegion(init, this.#regions.has(regionId), this.#disk.tombstones);
      const region = createMemoryRegion(init);
      this.#disk.regions.set(regionId, region);
      const storage = new MemoryStorage(init, this, region);
      this.#regions.set(regionId, storage);
      return storage;
    });
  }

  /** Deletes a region, if it exists, and stores its tombstone. */
  destroyRegion(regionId: number): Promise<void> {
    return this.#write(() => {
      const region = this.#disk.regions.get(regionId);
      if (region === undefined) return;
      region.isDestroyed = true;
      this.#disk.tombstones.set(regionId, region.peerId);
      this.#disk.regions.delete(regionId);
      this.#regions.delete(regionId);
    });
  }

  /** Returns the peer ID of the last destroyed replica, by region ID. */
  tombstones(): ReadonlyMap<number, PeerId> {
    if (this.#closed) throw closedError();
    return this.#disk.tombstones;
  }

  #write<Result>(change: () => Result): Promise<Result> {
    return new Promise((resolve) => {
      const failure = this.failureOfNextWrite();
      if (failure !== undefined) throw failure;
      resolve(change());
    });
  }

  /** Closes the storage and unlocks its disk. Idempotent. */
  close(): Promise<void> {
    if (!this.#closed) {
      this.#closed = true;
      this.#disk.locked = false;
    }
    return Promise.resolve();
  }

  /** Whether `close` was called. */
  isClosed(): boolean {
    return this.#closed;
  }

  /**
   * Returns the error that the next write must reject with, if the storage is closed, has failed or
   * has an injected fault.
   */
  failureOfNextWrite(): StorageError | undefined {
    if (this.#closed) return closedError();
    if (this.#failure === undefined && this.#disk.failNextWrite !== undefined) {
      this.#failure = this.#disk.failNextWrite;
      this.#disk.failNextWrite = undefined;
    }
    return this.#failure;
  }
}

function createMemoryRegion(init: RegionInit): MemoryRegion {
  return {
    regionId: init.regionId,
    peerId: init.peerId,
    log: new LogImage(init.initial),
    snapshotData: NO_BYTES,
    isDestroyed: false,
  };
}
