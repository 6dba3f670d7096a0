/**
 * The store as one caller may use it. What is asked for is checked in the same turn in which it is read,
 * so that no change of users or roles comes in between.
 *
 * @module
 */

import type { SnapshotChunks } from "../../node/contract/state_machine.ts";
import type { Access } from "../auth/access.ts";
import { type AttachedKey, AttachedKeys } from "../mvcc/lease_keys.ts";
import { ROOT } from "../auth/changes.ts";
import { type Permission, PermissionType, type User } from "../model/auth_messages.ts";
import { type AuthTable, inOrder } from "../auth/table.ts";
import type { Caller } from "../model/caller.ts";
import { KvAccessError, KvReadError } from "../model/errors.ts";
import { successor } from "../model/key_range.ts";
import type { LiveDatabase } from "./live_database.ts";
import { readRange, type ReadState } from "../mvcc/range.ts";
import { RangeParts } from "./range_chunks.ts";
import { readAll, type Reading, ResponseSize } from "../mvcc/range_cursor.ts";
import { oldestRevision, readOutcome, readTransaction } from "../mvcc/transaction_reads.ts";
import {
  type KvHash,
  type KvOutcome,
  type KvResult,
  NO_BYTES,
  type RangeRequest,
  type RangeResult,
  type TxnRequest,
  type TxnResult,
} from "../model/types.ts";
import type { Maintenance } from "./maintenance.ts";
import type { VersionTable } from "../mvcc/version_table.ts";
import type { WatchHub } from "../watch/dispatcher.ts";
import type { Watch, WatchRequest, WatchSink } from "../watch/watcher.ts";

/** What a caller must be to have something done that concerns no keys. */
export type Standing = "user" | "root";

/** Keys of a lease that are read in one piece. */
const KEYS_AT_ONCE = 1_000;

/** As in etcd the permission of the role root, whatever was granted to it. */
const EVERYTHING: Permission = {
  type: PermissionType.readWrite,
  key: NO_BYTES,
  rangeEnd: Uint8Array.of(0),
};

/** The store for one caller. Its methods throw a `KvAccessError` for what that one may not do. */
export class StoreView {
  readonly #database: LiveDatabase;
  readonly #watchers: WatchHub;
  readonly #upkeep: Maintenance;
  readonly #caller: Caller;

  /** @internal Made by `KvStore.as`. */
  constructor(database: LiveDatabase, watchers: WatchHub, upkeep: Maintenance, caller: Caller) {
    this.#database = database;
    this.#watchers = watchers;
    this.#upkeep = upkeep;
    this.#caller = caller;
  }

  get #access(): Access {
    return this.#database.tables.access;
  }

  get #auth(): AuthTable {
    return this.#database.tables.auth;
  }

  /** See `KvStore.revision`. */
  get revision(): number {
    return this.#database.tables.meta.revision;
  }

  /** Returns when the caller is a user who has logged in, or may do everything. */
  requireStanding(standing: Standing): void {
    if (standing === "root") this.#access.requireRoot(this.#caller);
    else this.#access.requireUser(this.#caller);
  }

  /**
   * Reads the state as of `lastApplied()`, or of a past revision, all at once.
   *
   * @throws KvReadError when the revision is in the future or compacted
   * @throws KvStorageError when the database fails, KvCorruptError when a row is damaged; the store
   *   is then of no more use
   */
  range(request: RangeRequest): RangeResult {
    return readAll(this.readRange(request));
  }

  /**
   * The result of a command that was applied, with the pairs that its outcome names, all at once.
   * Throws as `range` does.
   */
  resultOf(outcome: KvOutcome): KvResult {
    return readAll(this.readResult(outcome));
  }

  /**
   * Reads a range in pieces, between which the store may be written.
   *
   * @param bytesMax the most bytes that the response may have. Default: no limit.
   */
  *readRange(request: RangeRequest, bytesMax?: number): Reading<RangeResult> {
    this.#access.requireKeys(this.#caller, "read", request);
    return yield* this.#read(
      request.revision,
      (versions, state) => readRange(versions, request, state, new ResponseSize(bytesMax)),
    );
  }

  /** Carries out a transaction that only reads, in pieces; see {@linkcode readRange}. */
  *readTransaction(request: TxnRequest, bytesMax?: number): Reading<TxnResult> {
    this.#access.requireTransaction(this.#caller, request);
    return yield* this.#read(
      oldestRevision(request),
      (versions, state) => readTransaction(versions, request, state, new ResponseSize(bytesMax)),
    );
  }

  /** Reads what {@linkcode resultOf} does in pieces; see {@linkcode readRange}. */
  *readResult(outcome: KvOutcome, bytesMax?: number): Reading<KvResult> {
    const { compactedRevision } = this.#database.tables.meta;
    this.#access.requireOutcome(this.#caller, outcome, compactedRevision);
    const oldest = "revision" in outcome ? outcome.revision - 1 : 0;
    return yield* this.#read(
      oldest,
      (versions, { compactedRevision }) =>
        readOutcome(versions, outcome, compactedRevision, new ResponseSize(bytesMax)),
    );
  }

  /** @param oldest the oldest revision that is read; 0 for the newest. */
  *#read<Result>(
    oldest: number,
    begin: (versions: VersionTable, state: ReadState) => Reading<Result>,
  ): Reading<Result> {
    const { tables } = this.#database;
    const { meta } = tables;
    const state = { ...meta };
    const reading = begin(tables.versions, state);
    for (;;) {
      this.#database.expectUsable("read");
      const isCompacted = meta.compactedRevision > state.compactedRevision &&
        meta.compactedRevision > (oldest || state.revision);
      if (this.#database.tables !== tables || isCompacted) {
        throw new KvReadError("KV_READ_INTERRUPTED");
      }
      const piece = this.#database.guard("read", () => reading.next());
      if (piece.done === true) return piece.value;
      yield;
    }
  }

  /**
   * Reads a range in parts, all as of one revision. Sort order, limit and filters of the request are left
   * to the caller.
   *
   * @throws KvReadError as `range`, also for a part whose revision was compacted meanwhile
   */
  rangeParts(request: RangeRequest): RangeParts {
    this.#access.requireKeys(this.#caller, "read", request);
    return new RangeParts(this.#database, request);
  }

  /**
   * Tells `sink` of every change of some keys from a revision on, in order, each once, until the caller may
   * not read the keys any more. What it has no room for is not kept in memory, but read again when it has.
   */
  watch(request: WatchRequest, sink: WatchSink): Watch {
    this.requireWatch(request);
    this.#database.expectUsable("watch");
    const watcher = this.#watchers.add(request, sink, this.#caller);
    return {
      end: () => this.#watchers.remove(watcher),
      resume: () => this.#watchers.resume(watcher),
      isSynced: () => this.#watchers.isSynced(watcher),
    };
  }

  /** Returns when the caller may watch these keys. */
  requireWatch(request: Pick<WatchRequest, "key" | "rangeEnd">): void {
    this.#access.requireKeys(this.#caller, "read", request);
  }

  /** The keys that are attached to a lease, in their order, all of which the caller may read. */
  *keysOfLease(id: bigint): Reading<Uint8Array[]> {
    const keys: Uint8Array[] = [];
    for (let first: Uint8Array | undefined;; first = successor(keys.at(-1)!)) {
      this.#requireLease("read", id);
      const page = this.#readAttached((keys) => keys.ofLease(id, KEYS_AT_ONCE, first));
      for (const key of page) keys.push(key);
      if (page.length < KEYS_AT_ONCE) return keys;
      yield;
    }
  }

  #requireLease(use: "read" | "write", id: bigint): void {
    const keysOf: AttachedKeys["ofLease"] = (...asked) =>
      this.#readAttached((keys) => keys.ofLease(...asked));
    this.#access.requireLease(this.#caller, use, id, keysOf);
  }

  #readAttached<T>(read: (keys: AttachedKeys) => T): T {
    return this.#database.read(({ versions }) => {
      if (!this.#database.isApplying) return read(versions.attached);
      // Which keys were attached before the batch is only in the last commit.
      const reader = this.#database.openReader();
      try {
        return read(new AttachedKeys(reader));
      } finally {
        this.#database.closeReader(reader);
      }
    });
  }

  /** Returns when the caller may read all keys that are attached to leases. */
  *requireAttachedKeys(): Reading<void> {
    this.requireStanding("user");
    let page: AttachedKey[] = [];
    do {
      if (this.#access.isUnlimited(this.#caller)) return;
      const last = page.at(-1);
      page = this.#readAttached((keys) => keys.all(KEYS_AT_ONCE, last));
      for (const { key } of page) {
        this.#access.requireKeys(this.#caller, "read", { key, rangeEnd: NO_BYTES });
      }
      yield;
    } while (page.length === KEYS_AT_ONCE);
  }

  /** Whether the caller may write all keys of a lease, and so keep it alive. */
  mayRenew(id: bigint): boolean {
    this.requireStanding("user");
    try {
      this.#requireLease("write", id);
      return true;
    } catch (error) {
      if (error instanceof KvAccessError) return false;
      throw error;
    }
  }

  /** See `KvStore.snapshot`. */
  snapshot(): SnapshotChunks {
    this.requireStanding("root");
    return this.#database.snapshot();
  }

  /**
   * Gives free space back to the file system, a little at a time while the store goes on.
   *
   * @throws KvStorageError by rejection when the database fails; the store is then of no more use
   */
  async defragment(): Promise<void> {
    this.requireStanding("root");
    await this.#upkeep.defragment();
  }

  /**
   * A hash of every version of a key up to `revision`, 0 for the newest. It is the same on all members
   * that hold the same and are compacted at the same revision.
   *
   * @throws KvReadError by rejection when the revision is in the future or compacted
   * @throws KvCorruptError by rejection when a row is damaged; the store is then of no more use
   */
  async hashKv(revision = 0): Promise<KvHash> {
    this.requireStanding("root");
    return await this.#upkeep.hashVersions(revision);
  }

  /** A hash of all versions, leases and alarms, an unsigned 32-bit integer. @throws as `hashKv` */
  async hash(): Promise<number> {
    this.requireStanding("root");
    return await this.#upkeep.hashAll();
  }

  /** The hash of a user's password, empty for none; undefined when there is no such user. */
  passwordOf(name: string): string | undefined {
    this.requireStanding("root");
    return this.#auth.users.get(name)?.password;
  }

  /** The names of all users. */
  userNames(): string[] {
    this.requireStanding("root");
    return inOrder(this.#auth.users.keys());
  }

  /** The names of all roles. */
  roleNames(): string[] {
    this.requireStanding("root");
    return inOrder(this.#auth.roles.keys());
  }

  /** A user: the caller itself, or any for those who may do everything. */
  user(name: string): User {
    this.#access.requireUserRecord(this.#caller, name);
    const user = this.#auth.users.get(name);
    if (user === undefined) throw new KvAccessError("user-not-found");
    return user;
  }

  /** What a role permits: one that the caller has, or any for those who may do everything. */
  permissionsOf(role: string): readonly Permission[] {
    this.#access.requireRoleRecord(this.#caller, role);
    const found = this.#auth.roles.get(role);
    if (found === undefined) throw new KvAccessError("role-not-found");
    return role === ROOT ? [EVERYTHING] : found.permissions;
  }
}
