/**
 * `KvStore`: the multi-version key-value state machine. It lives in `kv.db` (SQLite, WAL) in the
 * node's directory; commands, `lastApplied` and the node's state commit in one transaction.
 *
 * A transaction is kept open over several batches, until {@linkcode KvStoreOptions.commitRows} rows
 * or {@linkcode KvStoreOptions.commitBytes} bytes are written: pages that many batches touch are then
 * written once. Reads go over the same connection and see it all. A crash loses the open transaction
 * whole, and a power cut may lose committed ones that no checkpoint has synced; never a part of one.
 * Either way `lastApplied()` says after the restart what is there, and the log brings the rest again.
 * `durableIndex()` moves only when a checkpoint has synced everything up to it.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDirectory, rewriteFile, syncDirectory } from "../../base/files.ts";
import { Histogram } from "../../base/histogram.ts";
import { type Clock, SYSTEM_CLOCK } from "../../node/contract/clock.ts";
import type {
  ApplyBatch,
  DurableStateMachine,
  ResultCodec,
  SnapshotChunks,
} from "../../node/contract/state_machine.ts";
import type { RaftError } from "../../raft/mod.ts";
import type { AuthState, Login } from "../model/auth_messages.ts";
import type { Caller } from "../model/caller.ts";
import { checkStored } from "../verify/consistency.ts";
import { decodeCommand } from "../model/command_codec.ts";
import { Database, databaseError, withKvErrors } from "../sqlite/database.ts";
import { KvUsageError } from "../model/errors.ts";
import { EventReader } from "../mvcc/event_reader.ts";
import type { Execution } from "./executor.ts";
import { changeMany } from "./write_estimate.ts";
import { LiveDatabase } from "./live_database.ts";
import { readAll } from "../mvcc/range_cursor.ts";
import { installRestoration, removeRestoration, writeRestoration } from "../snapshot/restore.ts";
import { RESULT_CODEC } from "../model/result_codec.ts";
import { prepareSchema } from "../sqlite/schema.ts";
import { checkStoreOptions, type KvStoreOptions, type StoreLimits } from "./options.ts";
import { type StoreListener, StoreTables } from "./tables.ts";
import { StoreView } from "./view.ts";
import type { Alarm, KvHash, KvOutcome, Lease } from "../model/types.ts";
import { Maintenance } from "./maintenance.ts";
import { WatchHub } from "../watch/dispatcher.ts";

/** The name of the store's file in its directory. */
export const KV_FILE = "kv.db";

/** For how long a batch that changes many keys is applied in one tick of the event loop, in milliseconds. */
const SLICE_MS = 2;

/** For how long more reads are expected after one that did not ask the leader, in milliseconds. */
const READS_EXPECTED_MS = 60_000;

/** The replicated key-value store of one member. */
export class KvStore implements DurableStateMachine<KvOutcome> {
  /** The file it lives in. */
  readonly path: string;
  /** How its results are kept for client sessions. */
  readonly resultCodec: ResultCodec<KvOutcome> = RESULT_CODEC;
  /**
   * Told of every lease that is granted, renewed or ended, as it is applied; of undefined when a snapshot
   * has replaced them all. It must not throw.
   */
  onLeaseChange: ((id: bigint | undefined) => void) | undefined;
  /** Told of every user who logs in, as that is applied. It must not throw. */
  onLogin: ((login: Login) => void) | undefined;
  /** Told what the leader's history hashed to, as that is applied. It must not throw. */
  onHash: ((expected: KvHash) => void) | undefined;
  /** How long commits took since the store was opened; only some are synced. */
  readonly commitDurations: Histogram = new Histogram();
  /**
   * Resolves when the store can be of no more use, with the reason: its database failed, or holds a
   * damaged row, which a read may find as well as `apply`. Never rejects.
   */
  readonly failed: Promise<RaftError>;
  readonly #limits: StoreLimits;
  readonly #clock: Clock;
  readonly #database: LiveDatabase;
  readonly #upkeep: Maintenance;
  readonly #watchers: WatchHub;
  #readsUntil = -Infinity;

  private constructor(options: KvStoreOptions) {
    this.#limits = checkStoreOptions(options);
    const { clock = SYSTEM_CLOCK, watchLimits } = options;
    this.#clock = clock;
    this.path = join(options.directory, KV_FILE);
    this.#database = new LiveDatabase(this.path);
    this.failed = this.#database.failed;
    this.#watchers = new WatchHub((read) => this.#readInBackground(read), clock, watchLimits);
    this.#upkeep = new Maintenance(this.#database, clock);
    withKvErrors("open the store", this.path, () => {
      makePrivateDirectory(options.directory);
      checkStored(this.path);
      removeRestoration(this.path);
    });
    const log = `${this.path}-wal`;
    withKvErrors("write what a process left once more", log, () => {
      if (!existsSync(log)) return;
      // A checkpoint would copy frames that are in memory alone, and a power cut leave half of them.
      rewriteFile(log);
      syncDirectory(options.directory);
    });
    this.#attach();
    // SQLite does so too, but says nothing when it fails.
    withKvErrors("open the store", this.path, () => syncDirectory(options.directory));
    this.#upkeep.wake();
  }

  get #tables(): StoreTables {
    return this.#database.tables;
  }

  /** Opens the database, and takes what is read again and again into memory. */
  #attach(): void {
    const { cacheBytes, databaseBytesMax: bytesMax } = this.#limits;
    const pages = { cacheBytes: cacheBytes / 2, synchronous: "normal", bytesMax } as const;
    const database = new Database(this.path, pages);
    const told: StoreListener = {
      changed: () => this.#watchers.recheck(this.#tables.access),
      loggedIn: (login) => this.onLogin?.(login),
      leaseChanged: (id) => this.onLeaseChange?.(id),
      hashed: (expected) => this.onHash?.(expected),
    };
    try {
      prepareSchema(database);
      const tables = new StoreTables(database, this.#limits, this.commitDurations, told);
      this.#database.tables = tables;
      const { versions, meta } = tables;
      this.#watchers.attach(new EventReader(database, versions, meta), meta);
      this.#watchers.recheck(tables.access);
      versions.onAppend = (row) => this.#watchers.record(row);
      tables.pace.checkpoint();
    } catch (cause) {
      database.abandon();
      throw databaseError("read", this.path, cause);
    }
  }

  /**
   * Opens the store of a directory, or creates it. Every row is read and checked; a store that is
   * refused is left as it is. Nobody else may have it open: who opens it holds the lock of the node's
   * storage in the same directory, as its write-ahead log is written once more.
   *
   * @throws ConfigError when a limit is not a positive integer
   * @throws KvStorageError when the file cannot be opened, or is of a newer version
   * @throws KvCorruptError when stored data is damaged
   */
  static open(options: KvStoreOptions): KvStore {
    return new KvStore(options);
  }

  /** The main revision: 1 for an empty store, one more with each command that changed something. */
  get revision(): number {
    return this.#tables.meta.revision;
  }

  /** Reads before this revision are refused; -1 when nothing was ever compacted. */
  get compactedRevision(): number {
    return this.#tables.meta.compactedRevision;
  }

  /** The leases that were granted and have not ended, by id. */
  get leases(): ReadonlyMap<bigint, Lease> {
    return this.#tables.leases.all;
  }

  /** What members have raised alarms about. */
  get alarms(): readonly Alarm[] {
    return this.#tables.alarms.all;
  }

  /** Whether users count, and the revision of users and roles. */
  get authState(): AuthState {
    return this.#tables.auth.state;
  }

  /** The store as a caller may read it, and work on it apart from commands; `MEMBER` may do everything. */
  as(caller: Caller): StoreView {
    return new StoreView(this.#database, this.#watchers, this.#upkeep, caller);
  }

  /** The last index whose effects the store holds. */
  lastApplied(): number {
    return this.#tables.meta.lastApplied;
  }

  /** The last index whose effects survive a crash. */
  durableIndex(): number {
    return this.#tables.pace.durableIndex;
  }

  /** Whether somebody wants to see at once what is applied: watchers, or who `expectReads` is for. */
  isWatched(): boolean {
    return this.#watchers.isInUse || this.#clock.now() < this.#readsUntil;
  }

  /**
   * Takes note of a read that did not ask the leader. More may come, and shall not be a heartbeat behind:
   * programs use them to see what they have just written.
   */
  expectReads(): void {
    this.#readsUntil = this.#clock.now() + READS_EXPECTED_MS;
  }

  /** What the node keeps in the store, by key. */
  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.#tables.nodeState;
  }

  /** Bytes of the write-ahead log's file, which grows while a snapshot is read. */
  logBytes(): number {
    return statSync(`${this.path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Bytes of the database, and bytes of it in use; what is still in the write-ahead log included. */
  size(): { bytes: number; inUseBytes: number } {
    this.#database.expectUsable("size");
    return this.#tables.database.size();
  }

  /**
   * Applies a batch. A command that cannot be carried out is a `KvFailure` in its place.
   *
   * A batch that changes more than 1,000 keys takes a few milliseconds at a time, and returns a promise.
   * Until that resolves everybody sees the state before it, and no other batch may come.
   *
   * @throws KvUsageError when the batch is not after `lastApplied()`: it would be applied twice
   * @throws KvStorageError when the database fails, KvCorruptError when a row is damaged; the store
   *   is then of no more use, and what it holds on disk is the state as of the last commit
   */
  apply(batch: ApplyBatch): KvOutcome[] | Promise<KvOutcome[]> {
    this.#expectIdle("apply");
    this.#checkOrder(batch);
    return this.#database.guard("apply", () => {
      const commands = batch.commands.map(({ bytes }) => decodeCommand(bytes));
      const execution = this.#tables.execute(batch, commands);
      if (changeMany(this.#tables.versions, commands)) return this.#applyInPieces(execution);
      this.#tables.pace.begin();
      const results = readAll(execution);
      this.#upkeep.wake();
      return results;
    });
  }

  /**
   * Others have the processor between the pieces, and see the state before the batch: reads go by the
   * counters, which move at its end, and other connections by the last commit.
   */
  async #applyInPieces(execution: Execution<KvOutcome[]>): Promise<KvOutcome[]> {
    this.#tables.pace.commit();
    this.#tables.pace.begin();
    this.#database.isApplying = true;
    this.#watchers.hold();
    try {
      for (;;) {
        const end = this.#clock.now() + SLICE_MS;
        const piece = this.#database.guard("apply", () => {
          let done = execution.next();
          while (done.done !== true && this.#clock.now() < end) done = execution.next();
          return done;
        });
        if (piece.done === true) return piece.value;
        await new Promise<void>((resolve) => void this.#clock.after(0, resolve));
        this.#database.expectOpen("apply");
      }
    } finally {
      this.#database.isApplying = false;
      this.#watchers.release();
      this.#upkeep.wake();
    }
  }

  #readInBackground(read: () => void): boolean {
    try {
      this.#database.read(read);
      return true;
    } catch {
      // Whoever runs the store was told.
      return false;
    }
  }

  /** Resolves when what compaction has made unreadable is removed as well, or the store is closed. */
  compacted(): Promise<void> {
    return this.#upkeep.compacted();
  }

  /**
   * Commits what is applied and syncs it to the disk: `durableIndex()` reaches `lastApplied()`, unless a
   * snapshot is being read, or a batch applied in pieces.
   */
  flush(): void {
    this.#database.flush();
  }

  /**
   * The whole state as of this call, as a stream that is read while the store goes on. Until it ends
   * or is given up (`return()`), it holds a connection, and the write-ahead log cannot shrink.
   *
   * @throws KvSnapshotError (by rejection) when the store is closed meanwhile
   */
  snapshot(): SnapshotChunks {
    return this.#database.snapshot();
  }

  /**
   * Replaces the whole state by a snapshot. It is written to a file of its own, which takes the place
   * of the store's once the whole stream was found sound and is on the disk. Reads see the old state
   * until then; snapshots of it that are still being read end with an error.
   *
   * @param lastApplied the index the snapshot was taken at, which it must agree with.
   * @throws KvSnapshotError when the stream is damaged; the old state remains
   * @throws KvStorageError when the database fails; the old state remains on the disk
   */
  async restore(chunks: SnapshotChunks, lastApplied: number): Promise<void> {
    this.#expectIdle("restore");
    this.flush();
    this.#database.status = "restoring";
    try {
      await writeRestoration(this.path, chunks, lastApplied, this.#limits.databaseBytesMax);
    } catch (cause) {
      if (this.#database.status === "restoring") this.#database.status = "open";
      throw databaseError("restore a snapshot", this.path, cause);
    }
    if (this.#database.status !== "restoring") {
      withKvErrors("restore a snapshot", this.path, () => removeRestoration(this.path));
      throw this.#database.unusable("restore");
    }
    this.#moveToRestored();
    this.#database.status = "open";
    this.onLeaseChange?.(undefined);
    this.#upkeep.wake();
  }

  #moveToRestored(): void {
    try {
      this.#database.disconnect();
      installRestoration(this.path);
      this.#attach();
    } catch (cause) {
      const error = databaseError("restore a snapshot", this.path, cause);
      this.#database.fail(error);
      throw error;
    }
  }

  /**
   * Commits, syncs and closes; snapshots being read end with an error. After a failure it only closes.
   * Idempotent.
   *
   * @throws KvStorageError when the database fails, KvCorruptError when it is damaged; it is closed then
   *   as well, and the log brings what it lacks
   */
  close(): void {
    this.#watchers.close();
    this.#database.close();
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
      `Cannot apply commands ${first?.index ?? "none"} to ${last?.index ?? "none"} as of index ` +
        `${batch.lastApplied}: the store has applied everything up to ${lastApplied}`,
    );
  }

  #expectIdle(what: string): void {
    this.#database.expectOpen(what);
    if (!this.#database.isApplying) return;
    throw new KvUsageError(`Cannot ${what} as a batch is being applied`);
  }
}
