/**
 * Storage in memory: for tests, simulations and scripted scenarios. It keeps every promise of the
 * contract except that it does not outlive the process; a {@linkcode MemoryDisk} plays the disk that
 * storages are closed and opened on.
 *
 * @module
 */

import type {
  ConfState,
  InitialState,
  MemberList,
  PeerId,
  RaftLogEntry,
  Snapshot,
} from "../raft/mod.ts";
import type {
  LogWrite,
  NodeIdentity,
  NodeStorage,
  RaftStorage,
  RegionBootstrap,
} from "./contract.ts";
import { LogImage } from "./log_image.ts";
import { closedError, StorageError } from "./errors.ts";
import { checkBootstrap, checkFounding, checkIdentity, snapshotMetadata } from "./region_state.ts";

const NO_BYTES = new Uint8Array(0);

/** What a {@linkcode MemoryStorage} keeps when it is closed. */
interface MemoryRegion {
  readonly regionId: number;
  readonly peerId: PeerId;
  readonly log: LogImage;
  snapshotData: Uint8Array;
}

/** The contents of a {@linkcode MemoryNodeStorage}, which outlive its closing. */
export class MemoryDisk {
  /** Who the contents belong to, once it was opened for the first time. */
  identity: NodeIdentity | undefined = undefined;
  /** What was saved of the bootstrap of the cluster. */
  bootstrap: string | undefined = undefined;
  /** Whether a storage is open on it. */
  locked = false;
  /** When set, the next write fails with this error, and so is final. */
  failNextWrite: StorageError | undefined = undefined;
  /** @internal */
  readonly regions: Map<number, MemoryRegion> = new Map();
}

/**
 * The storage of one region in memory. Writes take effect at the call; their promises resolve at
 * once. Standing alone it needs no {@linkcode MemoryNodeStorage}.
 *
 * @example
 * ```ts ignore
 * const storage = new MemoryStorage({ regionId: 1, peerId: 1, initial });
 * await storage.append({ entries, hardState });
 * ```
 */
export class MemoryStorage implements RaftStorage {
  /** The region. */
  readonly regionId: number;
  /** The replica. */
  readonly peerId: PeerId;
  readonly #region: MemoryRegion;
  readonly #owner: MemoryNodeStorage | undefined;
  #failure: StorageError | undefined = undefined;

  /** Starts from `bootstrap`. The other parameters are for {@linkcode MemoryNodeStorage}. */
  constructor(bootstrap: RegionBootstrap, owner?: MemoryNodeStorage, region?: MemoryRegion) {
    checkBootstrap(bootstrap);
    this.regionId = bootstrap.regionId;
    this.peerId = bootstrap.peerId;
    this.#owner = owner;
    this.#region = region ?? createMemoryRegion(bootstrap);
  }

  /** What a restart begins from. */
  initialState(): InitialState {
    const { hardState, confState } = this.#log.state;
    return { hardState, confState };
  }

  /** The index of the entry that made the configuration. */
  confStateIndex(): number {
    return this.#log.state.confStateIndex;
  }

  /** The members as of that entry. */
  members(): MemberList {
    return this.#log.state.members;
  }

  /** The latest term whose leader counted on entries that were lost here. */
  lostTerm(): number {
    return this.#log.state.lostTerm;
  }

  /** The entries from `low`, without `high`, up to `sizeMax` bytes but at least one. */
  entries(low: number, high: number, sizeMax: number): RaftLogEntry[] {
    return this.#log.slice(low, high, sizeMax);
  }

  /** The term of an entry. */
  term(index: number): number {
    return this.#log.term(index);
  }

  /** The first index at hand. */
  firstIndex(): number {
    return this.#log.truncatedIndex + 1;
  }

  /** The last index of the log. */
  lastIndex(): number {
    return this.#log.lastIndex;
  }

  /** The newest snapshot. */
  snapshot(): Snapshot {
    const log = this.#log;
    const metadata = snapshotMetadata(log.state, (index) => log.term(index));
    return { metadata, data: this.#region.snapshotData };
  }

  /** Writes entries, state and snapshot in one step. */
  append(write: LogWrite): Promise<void> {
    return this.#write((region) => {
      region.log.append(write);
      if (write.snapshot !== undefined) region.snapshotData = write.snapshot.data;
    });
  }

  /** Keeps the configuration that an entry made, and its members. */
  saveConfState(confState: ConfState, index: number, members?: MemberList): Promise<void> {
    return this.#write(({ log }) => log.saveConfState(confState, index, members));
  }

  /** Drops the log up to an index. */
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
      try {
        resolve(change(this.#region));
      } catch (error) {
        if (error instanceof StorageError) this.#failure = error;
        throw error;
      }
    });
  }

  /** The log, to be read. */
  get #log(): LogImage {
    if (this.#owner?.isClosed()) throw closedError();
    return this.#region.log;
  }
}

/** A {@linkcode NodeStorage} in memory. */
export class MemoryNodeStorage implements NodeStorage {
  /** Who the data belongs to. */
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
    checkIdentity(identity);
    if (disk.locked) {
      throw new StorageError(
        "STORAGE_LOCKED",
        "Cannot open the memory disk as a storage is open on it: close that one first",
      );
    }
    const owner = disk.identity ?? identity;
    if (owner.clusterId !== identity.clusterId || owner.nodeId !== identity.nodeId) {
      throw new StorageError(
        "STORAGE_IDENTITY",
        `Cannot open the memory disk as node ${identity.nodeId} of cluster ` +
          `${JSON.stringify(identity.clusterId)}: it belongs to node ${owner.nodeId} of cluster ` +
          JSON.stringify(owner.clusterId),
      );
    }
    this.identity = { clusterId: owner.clusterId, nodeId: owner.nodeId };
    this.#disk = disk;
    disk.identity = this.identity;
    disk.locked = true;
    for (const region of disk.regions.values()) {
      this.#regions.set(region.regionId, new MemoryStorage(region, this, region));
    }
  }

  /** What was saved of the bootstrap of the cluster. */
  bootstrap(): string | undefined {
    if (this.#closed) throw closedError();
    return this.#disk.bootstrap;
  }

  /** Saves what the node knows of the bootstrap of the cluster. */
  saveBootstrap(bootstrap: string): Promise<void> {
    return this.#write(() => {
      checkFounding(bootstrap);
      this.#disk.bootstrap = bootstrap;
    });
  }

  /** The regions, in ascending order. */
  regionIds(): number[] {
    if (this.#closed) throw closedError();
    return [...this.#regions.keys()].sort((a, b) => a - b);
  }

  /** The storage of a region, if there is one. */
  region(regionId: number): RaftStorage | undefined {
    if (this.#closed) throw closedError();
    return this.#regions.get(regionId);
  }

  /** Makes the storage of a new region. */
  createRegion(bootstrap: RegionBootstrap): Promise<RaftStorage> {
    return this.#write(() => {
      checkBootstrap(bootstrap);
      const { regionId } = bootstrap;
      if (this.#regions.has(regionId)) {
        throw new StorageError(
          "STORAGE_REGION_EXISTS",
          `Cannot create region ${regionId} as it exists already`,
        );
      }
      const region = createMemoryRegion(bootstrap);
      this.#disk.regions.set(regionId, region);
      const storage = new MemoryStorage(bootstrap, this, region);
      this.#regions.set(regionId, storage);
      return storage;
    });
  }

  #write<Result>(change: () => Result): Promise<Result> {
    return new Promise((resolve) => {
      const failure = this.failureOfNextWrite();
      if (failure !== undefined) throw failure;
      resolve(change());
    });
  }

  /** Closes it; idempotent. */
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

  /** The error that the next write rejects with, if any: closed, failed before, or made to fail. */
  failureOfNextWrite(): StorageError | undefined {
    if (this.#closed) return closedError();
    if (this.#failure === undefined && this.#disk.failNextWrite !== undefined) {
      this.#failure = this.#disk.failNextWrite;
      this.#disk.failNextWrite = undefined;
    }
    return this.#failure;
  }
}

function createMemoryRegion(bootstrap: RegionBootstrap): MemoryRegion {
  return {
    regionId: bootstrap.regionId,
    peerId: bootstrap.peerId,
    log: new LogImage(bootstrap.initial),
    snapshotData: NO_BYTES,
  };
}
