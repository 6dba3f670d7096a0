/**
 * The MVCC key-value state machine, stored in `kv.db` (SQLite in WAL mode). Command effects, the
 * applied index and client sessions commit atomically.
 *
 * A transaction spans several batches, until {@linkcode KvStoreOptions.commitRows} or {@linkcode
 * KvStoreOptions.commitBytes} is reached, so shared pages are written once. Reads use the same
 * connection and see uncommitted changes. A crash loses the open transaction, and a power failure
 * may also lose commits since the last checkpoint, but never part of a transaction. After a
 * restart, the Raft log is replayed from `lastApplied()`. `durableIndex()` advances only on a
 * complete checkpoint.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  Histogram,
  makePrivateDirectory,
  rewriteFile,
  syncDirectory,
  SYSTEM_CLOCK,
} from "../../../api/internal.ts";
import type {
  ApplyBatch,
  Clock,
  Codec,
  DigestChunk,
  DurableStateMachine,
  MachineDescriptor,
} from "../../../api/node.ts";
import type { SnapshotChunks } from "../../../api/transport.ts";
import type { RaftError } from "../../../api/raft.ts";
import type { AuthState, Login } from "../model/auth_messages.ts";
import type { Caller } from "../model/caller.ts";
import type { HistoryIndex } from "../index/history_index.ts";
import { checkStored, loadIndex } from "../verify/consistency.ts";
import { Database, databaseError, withKvErrors } from "../database/database.ts";
import { KvUsageError } from "../model/errors.ts";
import { EventReader } from "../mvcc/event_reader.ts";
import { takeCleanMarker, writeCleanMarker } from "./clean_close.ts";
import { StoreCounts } from "./counts.ts";
import { type Execution, Executor, type StoreListener } from "./executor.ts";
import { BatchEstimate } from "./write_estimate.ts";
import { LiveDatabase } from "./live_database.ts";
import { STEP_PAUSE_MS } from "../mvcc/work_meter.ts";
import { readAll } from "../mvcc/range_cursor.ts";
import { installRestoreFile, removeRestoreFile, writeRestoreFile } from "../snapshot/restore.ts";
import { RESULT_CODEC } from "../model/result_codec.ts";
import { prepareSchema } from "../database/schema.ts";
import { checkStoreOptions, type KvStoreOptions, type StoreLimits } from "./options.ts";
import { StoreTables } from "./tables.ts";
import { StoreView } from "./view.ts";
import type { Alarm, KvOutcome, Lease } from "../model/types.ts";
import { Maintenance } from "./maintenance.ts";
import { WatchDispatcher } from "../watch/dispatcher.ts";

/** File name of the key-value database in the data directory. */
export const KV_FILE = "kv.db";

/** Time after a serializable read during which more are expected, in milliseconds. */
const READS_EXPECTED_MS = 60_000;

/** Limit on the old and the new index together during a restore, in multiples of `indexBytesMax`. */
const RESTORE_INDEX_FACTOR = 1.5;

/**
 * Time that a long batch runs for each millisecond that it has yielded. Every write and linearizable
 * read waits for the batch, so it takes priority over whatever else occupies the event loop.
 */
const APPLY_WEIGHT = 3;

/** Time after which a long batch yields in any case, so that heartbeats and renewals are served. */
const APPLY_SLICE_MS_MAX = 40;

/** Time to apply a batch above which it counts as slow, as in etcd. */
const SLOW_APPLY_MS = 100;

/** The replicated key-value store of one member. */
export class KvStore implements DurableStateMachine<Uint8Array, KvOutcome> {
  /** Path of the database file. */
  readonly path: string;
  /** Description for backups and offline tools. */
  readonly descriptor: MachineDescriptor;
  /** Format of `digestChunks`. */
  readonly digestFormat: string = "kv 1";
  /** Codec for the command outcomes that client sessions cache. */
  readonly resultCodec: Codec<KvOutcome> = RESULT_CODEC;
  /**
   * Called with the lease ID when a grant, revocation or expiry is applied, or with
   * undefined after a snapshot restore. Must not throw.
   */
  onLeaseChange: ((id: bigint | undefined) => void) | undefined;
  /** Called when a user's login is applied, with the entry's `timeMs`. Must not throw. */
  onLogin: ((login: Login, timeMs: number) => void) | undefined;
  /** Commit latency since open, in seconds. Most commits do not include a sync. */
  readonly commitDurations: Histogram = new Histogram();
  /** Operations since open. The server adds the reads that it serves. */
  readonly counts: StoreCounts = new StoreCounts();
  /**
   * Resolves with the cause when the store fails permanently, because a read or write hit a
   * database error or corruption. Never rejects.
   */
  readonly failed: Promise<RaftError>;
  /**
   * Index up to which the store must apply the log to hold everything that its member has ever
   * served. 0 if it did so when it was closed. Otherwise `Infinity`, until the server lowers it.
   */
  recoveryIndex: number = Infinity;
  readonly #limits: StoreLimits;
  readonly #clock: Clock;
  readonly #database: LiveDatabase;
  readonly #maintenance: Maintenance;
  readonly #watchers: WatchDispatcher;
  #executor!: Executor;
  #readsUntil = -Infinity;
  #applyStartedAt = 0;

  private constructor(options: KvStoreOptions) {
    this.#limits = checkStoreOptions(options);
    const { clock = SYSTEM_CLOCK, watchLimits } = options;
    this.#clock = clock;
    this.path = join(options.directory, KV_FILE);
    this.descriptor = { format: "kv", path: this.path };
    this.#database = new LiveDatabase(this.path);
    this.failed = this.#database.failed;
    this.#watchers = new WatchDispatcher(
      (read) => this.#readInBackground(read),
      clock,
      watchLimits,
    );
    this.#maintenance = new Maintenance(this.#database, clock);
    const index = withKvErrors("open the store", this.path, () => {
      makePrivateDirectory(options.directory);
      const index = checkStored(this.path, this.#limits.indexBytesMax);
      removeRestoreFile(this.path);
      return index;
    });
    const log = `${this.path}-wal`;
    withKvErrors("rewrite the recovered WAL frames", log, () => {
      if (!existsSync(log)) return;
      // WAL frames may exist only in the OS page cache. Rewrite them, or a power failure during a
      // checkpoint could leave the database partially updated.
      rewriteFile(log);
      syncDirectory(options.directory);
    });
    this.#attach(index);
    // SQLite also syncs the directory, but ignores failures.
    withKvErrors("open the store", this.path, () => {
      if (takeCleanMarker(this.path, this.lastApplied())) this.recoveryIndex = 0;
      syncDirectory(options.directory);
    });
    this.#maintenance.wake();
  }

  get #tables(): StoreTables {
    return this.#database.tables;
  }

  /**
   * Opens the database, loads the cached tables and attaches the watchers.
   *
   * @param index Index of the database, or undefined if it has no tables yet.
   */
  #attach(index: HistoryIndex | undefined): void {
    const { cacheBytes, databaseBytesMax: bytesMax } = this.#limits;
    const pages = { cacheBytes: cacheBytes / 2, synchronous: "normal", bytesMax } as const;
    const database = new Database(this.path, pages);
    const listener: StoreListener = {
      authChanged: () => this.#watchers.recheck(this.#tables.access),
      loggedIn: (login, timeMs) => this.onLogin?.(login, timeMs),
      leaseChanged: (id) => this.onLeaseChange?.(id),
      bumped: (revision) => this.#watchers.cancelBefore(revision),
    };
    try {
      prepareSchema(database);
      index ??= loadIndex(database, this.#limits.indexBytesMax);
      const tables = new StoreTables(database, index, this.#limits, this.commitDurations);
      this.#database.tables = tables;
      this.#executor = new Executor(tables, listener, this.counts);
      const { versions, meta } = tables;
      this.#watchers.attach(new EventReader(versions, meta), meta);
      this.#watchers.recheck(tables.access);
      versions.onAppend = (sequence, pair) => this.#watchers.record(sequence, pair);
      tables.commitPolicy.checkpoint();
    } catch (cause) {
      database.abandon();
      throw databaseError("read", this.path, cause);
    }
  }

  /**
   * Opens or creates the store in a directory, and verifies and indexes every row. A store that fails
   * verification is left unchanged. Opening rewrites the WAL, so the caller needs exclusive access,
   * normally by opening the node's Raft storage in the same directory first.
   *
   * @throws ConfigError if a limit is not a positive integer.
   * @throws KvStorageError if the file cannot be opened, has an unsupported version, or its index
   * does not fit in memory.
   * @throws KvCorruptError if stored data is corrupt.
   */
  static open(options: KvStoreOptions): KvStore {
    return new KvStore(options);
  }

  /** Store revision. Starts at 1 and increments with each command that modifies keys. */
  get revision(): number {
    return this.#tables.meta.revision;
  }

  /** Lowest readable revision, or -1 if the store has never been compacted. */
  get compactedRevision(): number {
    return this.#tables.meta.compactedRevision;
  }

  /** Active leases by ID. */
  get leases(): ReadonlyMap<bigint, Lease> {
    return this.#tables.leases.all;
  }

  /** Active alarms. */
  get alarms(): readonly Alarm[] {
    return this.#tables.alarms.all;
  }

  /** Whether authentication is enabled, and the auth revision. */
  get authState(): AuthState {
    return this.#tables.auth.state;
  }

  /**
   * Returns a view for reads, watches and maintenance, authorized as `caller`. Pass `MEMBER` for
   * full access.
   */
  as(caller: Caller): StoreView {
    return new StoreView(this.#database, this.#watchers, this.#maintenance, caller);
  }

  /** Returns the index of the last applied log entry. */
  lastApplied(): number {
    return this.#tables.meta.lastApplied;
  }

  /** Returns the last applied index whose effects survive a power failure. */
  durableIndex(): number {
    return this.#tables.commitPolicy.durableIndex;
  }

  /**
   * Whether commits should reach this member promptly, because it has watchers or recently served a
   * serializable read.
   */
  isWatched(): boolean {
    return this.#watchers.isInUse || this.#clock.now() < this.#readsUntil;
  }

  /**
   * Records a serializable read, so that `isWatched()` stays true for a minute. Clients use such
   * reads to see their own writes, so the member should not lag by a heartbeat interval.
   */
  expectReads(): void {
    this.#readsUntil = this.#clock.now() + READS_EXPECTED_MS;
  }

  /** Returns the stored client session records, by key. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#tables.nodeState;
  }

  /** Returns the size of the WAL file, which grows while a snapshot blocks checkpoints. */
  logBytes(): number {
    return statSync(`${this.path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Returns the total and in-use database size in bytes, including pages still in the WAL. */
  size(): { bytes: number; inUseBytes: number } {
    this.#database.expectUsable("size");
    return this.#tables.database.size();
  }

  /** Returns the number of keys, of watchers, and of the watchers that are behind the store. */
  usage(): { keys: number; watchers: number; slowWatchers: number } {
    return { keys: this.#tables.versions.index.liveKeys, ...this.#watchers.count() };
  }

  /**
   * Whether the key index uses half of {@linkcode KvStoreOptions.indexBytesMax}. The other half is
   * reserved for writes in flight and for the tombstones of deletions.
   */
  get isIndexFull(): boolean {
    return 2 * this.#tables.versions.index.bytes >= this.#limits.indexBytesMax;
  }

  /** Returns the size of a key's latest value in bytes, or 0 if the key does not exist. */
  valueBytes(key: Uint8Array): number {
    return this.#database.read(({ versions }) => versions.valueBytes(key));
  }

  /**
   * Applies a batch and returns one outcome per command. A rejected command yields a `KvFailure`.
   *
   * A batch of more than {@linkcode KvStoreOptions.stepBytes} of work may yield and return a
   * promise. Until it resolves, reads see the previous keys and no other batch may be applied.
   *
   * @throws KvUsageError if the batch does not come after `lastApplied()`.
   * @throws KvStorageError or KvCorruptError on a database failure or corrupt row. The store is
   * then unusable, and the file retains the last committed state.
   */
  apply(batch: ApplyBatch): KvOutcome[] | Promise<KvOutcome[]> {
    this.#expectIdle("apply");
    this.#checkOrder(batch);
    this.#applyStartedAt = performance.now();
    return this.#guardChange("apply", () => {
      const { versions, commitPolicy } = this.#tables;
      const { decoded, isSmall } = new BatchEstimate(versions, batch.commands);
      const execution = this.#executor.execute(batch, decoded);
      if (!isSmall) return this.#applyIncrementally(execution);
      commitPolicy.begin();
      const results = readAll(execution);
      this.#finishApply();
      return results;
    });
  }

  #finishApply(): void {
    this.#maintenance.wake();
    if (performance.now() - this.#applyStartedAt > SLOW_APPLY_MS) this.counts.slowApplies++;
  }

  /** Runs a change that cannot be rolled back in memory, so that any error fails the store. */
  #guardChange<T>(operation: string, action: () => T): T {
    try {
      return this.#database.guard(operation, action);
    } catch (error) {
      this.#database.fail(error as RaftError);
      this.#watchers.discardUnapplied();
      throw error;
    }
  }

  /**
   * Applies a batch over several event loop turns. Concurrent reads see the previous keys: the
   * revision counters advance only at the end, and other connections see only the last commit.
   */
  #applyIncrementally(execution: Execution<KvOutcome[]>): KvOutcome[] | Promise<KvOutcome[]> {
    this.#tables.commitPolicy.commitEarly();
    this.#tables.commitPolicy.begin();
    this.#watchers.hold();
    this.#tables.versions.index.leases.hold(this.#tables.meta.sequence);
    const results = this.#step(execution);
    if (results !== undefined) return results;
    const applying = this.#remainingSteps(execution);
    this.#database.applying = applying.catch(() => {});
    return applying;
  }

  async #remainingSteps(execution: Execution<KvOutcome[]>): Promise<KvOutcome[]> {
    try {
      for (;;) {
        const yieldedAt = this.#clock.now();
        await new Promise<void>((resolve) => void this.#clock.after(STEP_PAUSE_MS, resolve));
        const now = this.#clock.now();
        const end = now + Math.min(APPLY_WEIGHT * (now - yieldedAt), APPLY_SLICE_MS_MAX);
        do {
          this.#database.expectOpen("apply");
          const results = this.#guardChange("apply", () => this.#step(execution));
          if (results !== undefined) return results;
        } while (this.#clock.now() < end);
      }
    } finally {
      this.#database.applying = undefined;
    }
  }

  /**
   * Runs one step, and returns the outcomes if it completed the batch. After a failure the watchers
   * stay paused, so that they never receive part of a revision.
   */
  #step(execution: Execution<KvOutcome[]>): KvOutcome[] | undefined {
    let step = execution.next();
    while (step.done !== true && !this.#tables.versions.meter.isSpent) step = execution.next();
    if (step.done !== true) return undefined;
    this.#tables.versions.index.leases.release();
    this.#watchers.release();
    this.#finishApply();
    return step.value;
  }

  #readInBackground(read: () => void): boolean {
    try {
      this.#database.read(read);
      return true;
    } catch {
      // A database failure is already reported through `failed`.
      return false;
    }
  }

  /** Resolves once all compacted rows are physically deleted, or the store is closed. */
  compacted(): Promise<void> {
    return this.#maintenance.compacted();
  }

  /**
   * Commits and syncs all applied changes. `durableIndex()` then equals `lastApplied()`, unless a
   * snapshot holds a read transaction or a large batch is in progress.
   */
  flush(): void {
    this.#database.flush();
  }

  /**
   * Streams a point-in-time snapshot without blocking writes. The stream holds a connection until
   * it ends or is cancelled with `return()`. A compaction during that time makes it block
   * checkpoints as well.
   *
   * @throws KvClosedError (as a rejection) if the store closes during streaming.
   */
  snapshot(): SnapshotChunks {
    return this.#database.snapshot();
  }

  /**
   * Yields the store's state as of the first chunk, for the node to compare members. Verifies the
   * checksum of every row that it reads. Compacted rows are not deleted until it ends.
   */
  digestChunks(): Iterable<DigestChunk> {
    return this.#maintenance.digestChunks();
  }

  /**
   * Replaces the store's state with a snapshot. The snapshot is written to a temporary file, which
   * replaces the database once verified and synced. Until then, reads see the old state. Outgoing
   * snapshot streams and hashes that are still running at that point fail with
   * `KV_READ_INTERRUPTED`, as does maintenance that is requested during the restore.
   *
   * @param lastApplied Expected applied index of the snapshot.
   * @throws KvSnapshotError if the stream is corrupt. The old state is kept.
   * @throws KvStorageError if the database fails. The old state remains on disk.
   */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    this.#expectIdle("restore");
    this.flush();
    this.#database.status = "restoring";
    const { indexBytesMax: bytesMax } = this.#limits;
    const bytesLeft = Math.floor(RESTORE_INDEX_FACTOR * bytesMax) -
      this.#tables.versions.index.bytes;
    const limits = { ...this.#limits, indexBytesMax: Math.min(bytesMax, bytesLeft) };
    let index: HistoryIndex;
    try {
      index = await writeRestoreFile(this.path, chunks, lastApplied, limits);
      index.bytesMax = bytesMax;
    } catch (cause) {
      if (this.#database.status === "restoring") this.#database.status = "open";
      throw databaseError("restore a snapshot", this.path, cause);
    }
    if (this.#database.status !== "restoring") {
      withKvErrors("restore a snapshot", this.path, () => removeRestoreFile(this.path));
      throw this.#database.unusable("restore");
    }
    this.#guardChange("restore a snapshot", () => {
      this.#database.disconnect();
      installRestoreFile(this.path);
      this.#attach(index);
    });
    this.#database.status = "open";
    this.onLeaseChange?.(undefined);
    this.#maintenance.wake();
  }

  /**
   * Commits, syncs and closes the store. Open snapshot streams fail. A failed store is closed
   * without committing. Idempotent.
   *
   * @throws KvStorageError or KvCorruptError on a database failure or corruption. The store is
   * still closed, and uncommitted changes are replayed from the Raft log on restart.
   */
  close(): void {
    const isClean = this.#database.status === "open" && !this.#database.isApplying &&
      this.lastApplied() >= this.recoveryIndex;
    const lastApplied = isClean ? this.lastApplied() : undefined;
    this.#watchers.close();
    this.#database.close();
    if (lastApplied !== undefined) writeCleanMarker(this.path, lastApplied);
  }

  #checkOrder(batch: ApplyBatch): void {
    const first = batch.commands[0];
    const last = batch.commands.at(-1);
    const { lastApplied } = this.#tables.meta;
    if (
      batch.lastApplied > lastApplied && (first === undefined || first.index > lastApplied) &&
      (last === undefined || last.index <= batch.lastApplied)
    ) return;
    throw new KvUsageError(
      `cannot apply commands ${first?.index ?? "none"} to ${last?.index ?? "none"} as of index ` +
        `${batch.lastApplied}: the store has applied everything up to ${lastApplied}`,
    );
  }

  #expectIdle(operation: string): void {
    this.#database.expectOpen(operation);
    if (!this.#database.isApplying) return;
    throw new KvUsageError(`cannot ${operation} as a batch is being applied`);
  }
}
