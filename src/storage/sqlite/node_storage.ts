/**
 * The SQLite implementation of `NodeStorage`. Opens, validates and closes the database that a
 * node's regions share.
 *
 * @module
 */

import { join, resolve } from "node:path";
import { checkOptionNames } from "../../base/option_names.ts";
import type { Histogram } from "../../base/histogram.ts";
import type { OptionTable, PeerId } from "../../raft/mod.ts";
import type { NodeIdentity, NodeStorage, RaftStorage, RegionInit } from "../contract.ts";
import { closedError, StorageError } from "../errors.ts";
import {
  checkBootstrapRecord,
  checkIdentity,
  checkNewRegion,
  checkStorageInteger,
  createRegionState,
} from "../region_state.ts";
import { type Connection, PAGE_BYTES, sizeLimit } from "../../base/sqlite.ts";
import { openDatabaseFile, openError, prepareDirectory, readBootstrapRecord } from "./files.ts";
import { type CommitCounters, GroupCommitter } from "./writer/group_commit.ts";
import { lockDirectory } from "./lock.ts";
import { LogCache } from "./log_cache.ts";
import { LogReader } from "./reader.ts";
import { type SharedDatabase, SqliteRaftStorage } from "./region_storage.ts";
import { INDEX_MAX, SLOT_MAX } from "./schema.ts";
import { type LoadedRegion, loadRegions, loadTombstones, throwingReport } from "./load.ts";
import { LogWriter } from "./writer/writer.ts";
import type { SnapshotStore } from "../snapshot_store.ts";
import { DataDirectory, LOG_FILE } from "../directory/mod.ts";

/** The options of {@linkcode SqliteNodeStorage.open}. */
export interface SqliteStorageOptions extends NodeIdentity {
  /** Directory for `raft.db` and `lock.db`, on a local file system. Created if missing. */
  readonly data: string;
  /**
   * Size limit of each region's entry cache, in bytes; 0 disables the cache. Entries that are not
   * yet durable are kept regardless, and only about 1,000 committed ones are. A command that is a view
   * of a larger buffer retains the whole buffer. Lower the limit on nodes with many regions.
   *
   * @default 16 MiB
   */
  readonly cacheBytesMax?: number;
  /**
   * Entry bytes at which a group commit is full and further writes go into the next transaction. A
   * single write is never split.
   *
   * @default 8 MiB
   */
  readonly transactionBytesMax?: number;
  /**
   * Approximate WAL size, in bytes, that triggers a checkpoint. Checkpoints delay writes. A larger
   * value means fewer pauses and less write amplification, but slower recovery.
   *
   * @default 4 MiB
   */
  readonly checkpointBytes?: number;
  /**
   * Maximum database size in bytes, rounded down to 4096-byte pages. Exceeding it permanently fails
   * the storage with `STORAGE_FULL`.
   *
   * @default unlimited
   */
  readonly databaseBytesMax?: number;
}

const MIB = 1024 * 1024;

const STORAGE_OPTIONS = {
  id: true,
  cluster: true,
  data: true,
  cacheBytesMax: { default: 16 * MIB, min: 0 },
  transactionBytesMax: { default: 8 * MIB, min: 1 },
  checkpointBytes: { default: 4 * MIB, min: PAGE_BYTES },
  databaseBytesMax: { min: PAGE_BYTES },
} satisfies OptionTable<SqliteStorageOptions>;

/** Durable storage in SQLite (WAL mode, every transaction synced): one database, many regions. */
export class SqliteNodeStorage implements NodeStorage {
  /** Cluster and node that own the data. */
  readonly identity: NodeIdentity;
  /** The data directory. Its path is absolute. */
  readonly directory: DataDirectory;
  readonly #unlock: () => void;
  readonly #writer: LogWriter;
  readonly #committer: GroupCommitter;
  readonly #shared: SharedDatabase;
  readonly #regions = new Map<number, SqliteRaftStorage>();
  readonly #slots = new Set<number>();
  /** All lower slots are in use. */
  #lowestFreeSlot = 1;
  readonly #tombstones: Map<number, PeerId>;
  /** Regions being created. */
  readonly #reserved = new Set<number>();
  #bootstrapRecord: string | undefined;
  #closed: Promise<void> | undefined = undefined;

  private constructor(
    options: SqliteStorageOptions,
    database: Connection,
    writer: LogWriter,
    unlock: () => void,
  ) {
    const { cluster, id, cacheBytesMax = STORAGE_OPTIONS.cacheBytesMax.default } = options;
    this.identity = { cluster, id };
    this.directory = new DataDirectory(resolve(options.data));
    this.#unlock = unlock;
    this.#writer = writer;
    const path = join(this.directory.path, LOG_FILE);
    this.#committer = new GroupCommitter(writer, {
      transactionBytesMax: options.transactionBytesMax ??
        STORAGE_OPTIONS.transactionBytesMax.default,
      checkpointBytes: options.checkpointBytes ?? STORAGE_OPTIONS.checkpointBytes.default,
    }, path);
    const reader = new LogReader(database, path);
    this.#shared = { committer: this.#committer, reader, cacheBytesMax };
    this.#bootstrapRecord = readBootstrapRecord(database, path);
    this.#tombstones = loadTombstones(database, path);
  }

  /**
   * Opens the storage in `options.data`, creating it when there is none, and checks every row.
   * On failure nothing stays open or locked.
   *
   * @throws StorageError (as a rejection) `STORAGE_OPTION`, `STORAGE_LOCKED`, `STORAGE_IDENTITY`,
   *   `STORAGE_FORMAT`, `STORAGE_CORRUPT`, `STORAGE_READ_ONLY`, `STORAGE_FULL`, `STORAGE_IO`.
   *
   * @example
   * ```ts ignore
   * const storage = await SqliteNodeStorage.open({
   *   id: 1,
   *   cluster: "orders",
   *   data: "data",
   * });
   * const region = storage.region(1) ?? await storage.createRegion({ regionId: 1, peerId: 1 });
   * ```
   */
  static async open(options: SqliteStorageOptions): Promise<SqliteNodeStorage> {
    checkOptions(options);
    const directory = resolve(options.data);
    prepareDirectory(directory);
    const path = join(directory, LOG_FILE);
    let unlock: (() => void) | undefined;
    let database: Connection | undefined;
    let writer: LogWriter | undefined;
    try {
      unlock = lockDirectory(directory, "exclusive");
      database = openDatabaseFile(directory, options);
      const { databaseBytesMax = Number.MAX_SAFE_INTEGER } = options;
      database.run(sizeLimit(databaseBytesMax));
      writer = new LogWriter(database, path);
      const storage = new SqliteNodeStorage(options, database, writer, unlock);
      const regions = loadRegions(database, storage.#shared.cacheBytesMax, throwingReport(path));
      // The first checkpoint blocks the event loop. Once the node runs, it would delay heartbeats.
      await writer.checkpoint();
      for (const region of regions) storage.#add(region);
      storage.#committer.reclaim();
      return storage;
    } catch (error) {
      closeAll(writer ?? database, unlock);
      throw openError(error, directory);
    }
  }

  /**
   * Returns a copy of the commit counters, which start at zero on open.
   * @internal
   */
  counters(): Readonly<CommitCounters> {
    return { ...this.#committer.counters };
  }

  /**
   * Returns the histogram of commit latency since open, in seconds, including sync time.
   * @internal
   */
  commitDurations(): Histogram {
    return this.#committer.durations;
  }

  /** Returns the saved cluster bootstrap record, if any. */
  bootstrapRecord(): string | undefined {
    this.#checkOpen();
    return this.#bootstrapRecord;
  }

  /** Returns a store of the snapshot files in the data directory. */
  openSnapshots(): SnapshotStore {
    return this.directory.openSnapshots();
  }

  /** Durably replaces the cluster bootstrap record. */
  async saveBootstrapRecord(record: string): Promise<void> {
    if (this.#committer.failure !== undefined) throw this.#committer.failure;
    checkBootstrapRecord(record);
    const group = this.#committer.group();
    group.operations.push((transaction) => transaction.saveBootstrapRecord(record));
    await group.promise;
    this.#bootstrapRecord = record;
  }

  /** Returns the IDs of all regions, in ascending order. */
  regionIds(): number[] {
    this.#checkOpen();
    return [...this.#regions.keys()].sort((a, b) => a - b);
  }

  /** Returns a region's storage, or undefined if the region does not exist. */
  region(regionId: number): RaftStorage | undefined {
    this.#checkOpen();
    return this.#regions.get(regionId);
  }

  /** Creates a region and returns its storage. */
  async createRegion(init: RegionInit): Promise<RaftStorage> {
    if (this.#committer.failure !== undefined) throw this.#committer.failure;
    const { regionId, peerId, initial } = init;
    const exists = this.#regions.has(regionId) || this.#reserved.has(regionId);
    checkNewRegion(init, exists, this.#tombstones);
    if (initial !== undefined) {
      checkStorageInteger("the index of a snapshot", initial.index, 0, INDEX_MAX);
    }
    const ids = { slot: this.#takeSlot(), regionId, peerId };
    this.#reserved.add(regionId);
    const state = createRegionState(initial);
    const group = this.#committer.group();
    group.operations.push((transaction) => {
      transaction.createRegion(ids, state);
      if (initial !== undefined) transaction.saveSnapshot(ids, initial.index, new Uint8Array(0));
    });
    await group.promise;
    const cache = new LogCache(state.truncatedIndex + 1);
    this.#reserved.delete(regionId);
    return this.#add({ ...ids, state, cache });
  }

  /** Deletes a region, if it exists, and stores its tombstone in the same transaction. */
  async destroyRegion(regionId: number): Promise<void> {
    if (this.#committer.failure !== undefined) throw this.#committer.failure;
    const group = this.#committer.group();
    const region = this.#regions.get(regionId);
    if (region !== undefined) {
      // The slot can be reused at once: operations run in order, so this deletion cannot remove the
      // rows of the slot's next region.
      region.destroy(group);
      this.#slots.delete(region.slot);
      this.#lowestFreeSlot = Math.min(this.#lowestFreeSlot, region.slot);
      this.#regions.delete(regionId);
      this.#tombstones.set(regionId, region.peerId);
    }
    await group.promise;
  }

  /** Returns the peer ID of the last destroyed replica, by region ID. */
  tombstones(): ReadonlyMap<number, PeerId> {
    this.#checkOpen();
    return this.#tombstones;
  }

  /** @internal */
  startWrites(): void {
    this.#committer.startNow();
  }

  /** Waits for in-flight writes, then closes the files. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#committer.close().then(() => closeAll(this.#writer, this.#unlock));
    return this.#closed;
  }

  #add(region: LoadedRegion): SqliteRaftStorage {
    const storage = new SqliteRaftStorage(region, this.#shared);
    this.#slots.add(region.slot);
    this.#regions.set(region.regionId, storage);
    return storage;
  }

  #takeSlot(): number {
    for (let slot = this.#lowestFreeSlot; slot <= SLOT_MAX; slot++) {
      if (this.#slots.has(slot)) continue;
      this.#slots.add(slot);
      this.#lowestFreeSlot = slot + 1;
      return slot;
    }
    throw new StorageError(
      "STORAGE_LIMIT",
      `cannot create another region in ${this.directory.path}: the limit is ${SLOT_MAX}`,
    );
  }

  #checkOpen(): void {
    if (this.#committer.closing) throw closedError();
  }
}

function checkOptions(options: SqliteStorageOptions): void {
  checkOptionNames(options, STORAGE_OPTIONS);
  if (typeof options.data !== "string" || options.data === "") {
    throw new StorageError(
      "STORAGE_OPTION",
      `data must be a path: current value is ${JSON.stringify(options.data)}`,
    );
  }
  checkIdentity(options);
  // `applyOptionTable` would throw a `ConfigError`, but callers expect `STORAGE_OPTION`.
  for (const [name, row] of Object.entries(STORAGE_OPTIONS)) {
    if (row === true) continue;
    const value = options[name as keyof SqliteStorageOptions] ?? row.min;
    checkStorageInteger(name, value as number, row.min);
  }
}

/**
 * Closes all resources; never throws. Closing the connection checkpoints and deletes the WAL. If
 * that fails, the WAL is recovered on the next open.
 */
function closeAll(
  database: LogWriter | Connection | undefined,
  unlock: (() => void) | undefined,
): void {
  for (const close of [() => database?.close(), () => unlock?.()]) {
    try {
      close();
    } catch {
      // A failed close is safe to ignore: all acknowledged writes are already in the WAL.
    }
  }
}
