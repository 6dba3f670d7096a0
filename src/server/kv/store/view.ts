/**
 * Per-caller access to the store. Permissions are checked in the same event loop turn that starts
 * the read, so no user or role change can intervene.
 *
 * @module
 */

import type { SnapshotChunks } from "../../../api/transport.ts";
import type { Access } from "../permissions/access.ts";
import type { AttachedKey, LeaseIndex } from "../index/attached_keys.ts";
import { ROOT } from "../permissions/changes.ts";
import { type Permission, PermissionType, type User } from "../model/auth_messages.ts";
import { type AuthTable, sortNames } from "../permissions/table.ts";
import type { Caller } from "../model/caller.ts";
import { decodeCommand } from "../model/command_codec.ts";
import { KvAccessError, KvReadError } from "../model/errors.ts";
import { successor } from "../model/key_range.ts";
import type { LiveDatabase } from "./live_database.ts";
import { readRange, type ReadState } from "../mvcc/range.ts";
import { RangeChunks } from "./range_chunks.ts";
import { type IncrementalRead, readAll, ResponseSize } from "../mvcc/range_cursor.ts";
import {
  oldestRevision,
  oldestRevisionOf,
  readOutcome,
  readTransaction,
} from "../mvcc/transaction_reads.ts";
import {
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
import type { WatchDispatcher } from "../watch/dispatcher.ts";
import type { Watch, WatchRequest, WatchSink } from "../watch/watcher.ts";

/** Privilege required for an operation that involves no keys: any authenticated user, or root. */
export type Privilege = "user" | "root";

/** Number of lease keys read between yields. */
const KEYS_PER_STEP = 1_000;

/** Permission reported for the root role regardless of its grants, as in etcd. */
const ROOT_PERMISSION: Permission = {
  type: PermissionType.readWrite,
  key: NO_BYTES,
  rangeEnd: Uint8Array.of(0),
};

/** A view of the store for one caller. Methods throw `KvAccessError` if permission is missing. */
export class StoreView {
  readonly #database: LiveDatabase;
  readonly #watchers: WatchDispatcher;
  readonly #maintenance: Maintenance;
  readonly #caller: Caller;

  /**
   * Created by `KvStore.as`.
   *
   * @internal
   */
  constructor(
    database: LiveDatabase,
    watchers: WatchDispatcher,
    maintenance: Maintenance,
    caller: Caller,
  ) {
    this.#database = database;
    this.#watchers = watchers;
    this.#maintenance = maintenance;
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

  /** Throws `KvAccessError` unless the caller has the given privilege. */
  requirePrivilege(privilege: Privilege): void {
    if (privilege === "root") this.#access.requireRoot(this.#caller);
    else this.#access.requireUser(this.#caller);
  }

  /** Throws `KvAccessError` if applying an encoded command now would deny the caller. */
  requireCommand(bytes: Uint8Array): void {
    if (this.#access.hasFullAccess(this.#caller)) return this.requirePrivilege("user");
    const command = decodeCommand(bytes);
    if (command.kind === "rejected") return;
    this.#database.read(({ access }) => access.requireCommand(this.#caller, command));
  }

  /**
   * Reads a range synchronously, at the latest applied revision or an earlier one.
   *
   * @throws KvReadError if the revision is compacted or in the future.
   * @throws KvStorageError or KvCorruptError on a database failure or corrupt row. The store is
   * then unusable.
   */
  range(request: RangeRequest): RangeResult {
    return readAll(this.readRange(request));
  }

  /**
   * Reads a range incrementally. Writes may be applied between steps.
   *
   * @param bytesMax Maximum response size. Unlimited by default.
   */
  *readRange(request: RangeRequest, bytesMax?: number): IncrementalRead<RangeResult> {
    this.#access.requireKeys(this.#caller, "read", request);
    return yield* this.#read(
      request.revision,
      (versions, state) => readRange(versions, request, state, new ResponseSize(bytesMax)),
    );
  }

  /** Evaluates a read-only transaction incrementally; see {@linkcode readRange}. */
  *readTransaction(request: TxnRequest, bytesMax?: number): IncrementalRead<TxnResult> {
    this.#access.requireTransaction(this.#caller, request);
    return yield* this.#read(
      oldestRevision(request),
      (versions, state) => readTransaction(versions, request, state, new ResponseSize(bytesMax)),
    );
  }

  /**
   * Builds an applied command's full result by incrementally loading the key-value pairs that its
   * compact outcome references; see {@linkcode readRange}.
   */
  *readResult(outcome: KvOutcome, bytesMax?: number): IncrementalRead<KvResult> {
    const { compactedRevision } = this.#database.tables.meta;
    this.#access.requireOutcome(this.#caller, outcome, compactedRevision);
    return yield* this.#read(
      oldestRevisionOf(outcome),
      (versions, { compactedRevision }) =>
        readOutcome(versions, outcome, compactedRevision, new ResponseSize(bytesMax)),
    );
  }

  /**
   * Runs an incremental read, aborting if a restore or compaction invalidates it.
   *
   * @param oldest Lowest revision that the read needs, or 0 for the latest.
   */
  *#read<Result>(
    oldest: number,
    begin: (versions: VersionTable, state: ReadState) => IncrementalRead<Result>,
  ): IncrementalRead<Result> {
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
      const step = this.#database.guard("read", () => reading.next());
      if (step.done === true) return step.value;
      yield;
    }
  }

  /**
   * Returns a cursor that reads a range in chunks at one revision. The caller must apply the
   * request's sort order, limit and filters.
   *
   * @throws KvReadError if the revision is compacted or in the future.
   */
  rangeChunks(request: RangeRequest): RangeChunks {
    this.#access.requireKeys(this.#caller, "read", request);
    return new RangeChunks(this.#database, request);
  }

  /**
   * Delivers each change to the watched keys to `sink` exactly once and in order, until the caller
   * loses read permission. Under backpressure, events are not buffered but are reread from history
   * on resume.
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

  /** Throws `KvAccessError` unless the caller may watch the given keys. */
  requireWatch(request: Pick<WatchRequest, "key" | "rangeEnd">): void {
    this.#access.requireKeys(this.#caller, "read", request);
  }

  /**
   * Returns the keys attached to a lease, in key order. Requires read permission on all of them.
   */
  *keysOfLease(id: bigint): IncrementalRead<Uint8Array[]> {
    const keys: Uint8Array[] = [];
    for (let first: Uint8Array = NO_BYTES;; first = successor(keys.at(-1)!)) {
      this.#access.requireLease(this.#caller, "read", id, "applied");
      const page = this.#leases.ofLease("applied", id, KEYS_PER_STEP, first);
      for (const key of page) keys.push(key);
      if (page.length === 0) return keys;
      yield;
    }
  }

  get #leases(): LeaseIndex {
    return this.#database.read(({ versions }) => versions.index.leases);
  }

  /** Throws `KvAccessError` unless the caller may read every key that is attached to any lease. */
  *requireAttachedKeys(): IncrementalRead<void> {
    this.requirePrivilege("user");
    let page: AttachedKey[] = [];
    do {
      if (this.#access.hasFullAccess(this.#caller)) return;
      page = this.#leases.all("applied", KEYS_PER_STEP, page.at(-1));
      for (const { key } of page) {
        this.#access.requireKeys(this.#caller, "read", { key, rangeEnd: NO_BYTES });
      }
      yield;
    } while (page.length > 0);
  }

  /** Whether the caller may renew a lease, which requires write permission on all its keys. */
  mayRenew(id: bigint): boolean {
    this.requirePrivilege("user");
    try {
      this.#access.requireLease(this.#caller, "write", id, "applied");
      return true;
    } catch (error) {
      if (error instanceof KvAccessError) return false;
      throw error;
    }
  }

  /** See `KvStore.snapshot`. */
  snapshot(): SnapshotChunks {
    this.requirePrivilege("root");
    return this.#database.snapshot();
  }

  /** Defragmentation and hashes, which require the root role. */
  get maintenance(): Pick<Maintenance, "defragment" | "hashKv" | "compactionHash" | "hash"> {
    this.requirePrivilege("root");
    return this.#maintenance;
  }

  /**
   * Returns a user's password hash: empty if there is no password, undefined for an unknown user.
   */
  passwordOf(name: string): string | undefined {
    this.requirePrivilege("root");
    return this.#auth.users.get(name)?.password;
  }

  /** The names of all users. */
  userNames(): string[] {
    this.requirePrivilege("root");
    return sortNames(this.#auth.users.keys());
  }

  /** The names of all roles. */
  roleNames(): string[] {
    this.requirePrivilege("root");
    return sortNames(this.#auth.roles.keys());
  }

  /** Returns a user record. Only root may read the records of other users. */
  user(name: string): User {
    this.#access.requireUserRecord(this.#caller, name);
    const user = this.#auth.users.get(name);
    if (user === undefined) throw new KvAccessError("user-not-found");
    return user;
  }

  /** Returns a role's permissions. The caller must have that role or the root role. */
  permissionsOf(role: string): readonly Permission[] {
    this.#access.requireRoleRecord(this.#caller, role);
    const found = this.#auth.roles.get(role);
    if (found === undefined) throw new KvAccessError("role-not-found");
    return role === ROOT ? [ROOT_PERMISSION] : found.permissions;
  }
}
