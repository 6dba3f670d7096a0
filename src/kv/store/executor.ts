/**
 * Carrying out commands: puts, deletions and transactions with etcd's rules. A command either changes
 * the store as one revision, or is refused as a failure and changes nothing; it never throws because
 * of what it asks for.
 *
 * @module
 */

import type { Access } from "../auth/access.ts";
import type { AuthFailureReason } from "../model/auth_messages.ts";
import { NOBODY } from "../model/caller.ts";
import type { CalledCommand, CommandRejection } from "../model/command_codec.ts";
import { KvAccessError, KvReadError } from "../model/errors.ts";
import { ComparisonLimit, holds } from "../mvcc/comparison.ts";
import { keyRangeOf, successor } from "../model/key_range.ts";
import { checkRevision } from "../mvcc/range.ts";
import { readAll } from "../mvcc/range_cursor.ts";
import type { AlarmTable, LeaseTable } from "../mvcc/lease_table.ts";
import type { Meta } from "../sqlite/schema.ts";
import {
  type DeleteRangeOutcome,
  type DeleteRangeRequest,
  type KvCommand,
  type KvFailure,
  type KvFailureReason,
  type KvHash,
  type KvOutcome,
  type KvRequests,
  NO_BYTES,
  NO_LEASE,
  type OutcomeSuccess,
  type PutOutcome,
  type PutRequest,
  type RangeOutcome,
  type TxnOperation,
  type TxnOutcome,
  type TxnRequest,
} from "../model/types.ts";
import { rangeRequest } from "../model/requests.ts";
import { leaseFromColumn } from "../mvcc/version_rows.ts";
import type { VersionTable } from "../mvcc/version_table.ts";

/**
 * Keys that the comparisons of one command may look at: every member does so before it applies
 * anything else. Constant, as every member must decide alike.
 */
export const COMPARED_KEYS_MAX = 4_096;

/** Keys that a command changes at a time. */
const KEYS_AT_A_TIME = 64;

/** Why a command is refused while an alarm is raised. */
const ALARMED = {
  "corrupt": "Cannot write as the members hold different data",
  "no-space": "Cannot write as a member has raised the alarm for its space",
};

/** A command under way: each `next()` does a piece of it, the last one returns the outcome. */
export type Execution<Outcome = KvOutcome> = Generator<undefined, Outcome, undefined>;

/** Carries out commands, one after the other, inside a database transaction that its owner holds. */
export class Executor {
  readonly #versions: VersionTable;
  readonly #meta: Meta;
  readonly #leases: LeaseTable;
  readonly #alarms: AlarmTable;
  readonly #access: Access;
  readonly #onHash: (hash: KvHash) => void;
  /** Whether the command under way has changed something: then its revision has begun. */
  #changed = false;

  /**
   * @param meta is moved on by every command that changes something.
   * @param onHash is told what the leader's history hashed to.
   */
  constructor(
    versions: VersionTable,
    meta: Meta,
    leases: LeaseTable,
    alarms: AlarmTable,
    access: Access,
    onHash: (hash: KvHash) => void,
  ) {
    this.#access = access;
    this.#onHash = onHash;
    this.#versions = versions;
    this.#meta = meta;
    this.#leases = leases;
    this.#alarms = alarms;
  }

  /** Carries out one command of a log entry, a few keys at a time. */
  *execute(
    command: CalledCommand | CommandRejection,
    entry: { term: number; index: number },
  ): Execution {
    if (command.kind === "refused") return this.#failure(command.reason, command.message);
    const alarm = this.#alarms.against(command);
    if (alarm !== undefined) return this.#failure(alarm, ALARMED[alarm]);
    const denied = this.#access.isEnabled ? this.#checkAccess(command) : undefined;
    if (denied !== undefined) return denied;
    this.#changed = false;
    const result = yield* this.#dispatch(command, entry);
    if (this.#changed) this.#meta.revision++;
    return result;
  }

  #checkAccess(command: CalledCommand): KvFailure | undefined {
    try {
      this.#access.requireCommand(command.caller ?? NOBODY, command);
    } catch (error) {
      if (!(error instanceof KvAccessError)) throw error;
      return this.#failure(error.reason, error.message);
    }
    return undefined;
  }

  *#dispatch(command: KvCommand, entry: { term: number; index: number }): Execution {
    switch (command.kind) {
      case "put":
        return this.#checkPut(command.request) ?? this.#put(command.request);
      case "delete-range":
        return this.#checkKey(command.request.key) ?? (yield* this.#deleteRange(command.request));
      case "txn":
        return yield* this.#transaction(command.request);
      case "compact":
        return this.#compact(command.request.revision);
      case "lease-grant":
        return this.#grantLease(command.request, entry.index);
      case "lease-revoke":
        return yield* this.#endLease(command.request.id);
      case "lease-expire":
        return yield* this.#expireLease(command.request, entry.term);
      case "lease-renew":
        return yield* this.#renewLeases(command.request.ids, entry.index);
      case "hash":
        this.#onHash(command.request);
        return this.#done();
      case "alarm":
        this.#alarms.change(command.request);
        return this.#done();
      case "auth":
        return this.#doneUnless(this.#access.change(command.request));
      case "login":
        return this.#doneUnless(this.#access.login(command.request));
    }
  }

  #doneUnless(reason: AuthFailureReason | undefined): KvOutcome {
    if (reason === undefined) return this.#done();
    return this.#failure(reason, `Cannot change users or roles: ${reason}`);
  }

  #done(): KvOutcome {
    return { kind: "done", revision: this.#revision() };
  }

  #compact(revision: number): KvOutcome {
    const { revision: newest, compactedRevision } = this.#meta;
    if (revision <= compactedRevision) {
      return this.#failure("compacted", `Revision ${revision} has been compacted`);
    }
    if (revision > newest) {
      return this.#failure("future-revision", `The store is at revision ${newest}`);
    }
    this.#meta.compactedRevision = revision;
    return this.#done();
  }

  #grantLease({ id, ttl }: KvRequests["lease-grant"], renewedIndex: number): KvOutcome {
    if (this.#leases.all.has(id)) {
      return this.#failure("lease-exists", `Cannot grant lease ${id} as there is one`);
    }
    this.#leases.write(id, { ttl, renewedIndex });
    return this.#done();
  }

  *#renewLeases(ids: readonly bigint[], renewedIndex: number): Execution {
    for (let at = 0; at < ids.length; at++) {
      const lease = this.#leases.all.get(ids[at]);
      if (lease !== undefined) this.#leases.write(ids[at], { ...lease, renewedIndex });
      if (at % KEYS_AT_A_TIME === KEYS_AT_A_TIME - 1) yield;
    }
    return this.#done();
  }

  *#expireLease(
    { id, term, index }: KvRequests["lease-expire"],
    entryTerm: number,
  ): Execution {
    if (term !== entryTerm) return this.#done();
    const { renewedIndex = 0 } = this.#leases.all.get(id) ?? {};
    return renewedIndex > index ? this.#done() : yield* this.#endLease(id);
  }

  *#endLease(id: bigint): Execution {
    if (!this.#leases.all.has(id)) return this.#noLease(id);
    yield* this.#deleteAll((after) => this.#versions.attached.ofLease(id, KEYS_AT_A_TIME, after));
    this.#leases.delete(id);
    return this.#done();
  }

  #noLease(id: bigint): KvFailure {
    return this.#failure("lease-not-found", `There is no lease ${id}`);
  }

  #failure(reason: KvFailureReason, message: string): KvFailure {
    return { kind: "failure", revision: this.#meta.revision, reason, message };
  }

  #checkKey(key: Uint8Array): KvFailure | undefined {
    if (key.length > 0) return undefined;
    return this.#failure("key-not-provided", "Cannot apply command as its key is empty");
  }

  #checkPut(request: PutRequest): KvFailure | undefined {
    const failure = this.#checkKey(request.key);
    if (failure !== undefined) return failure;
    if (request.lease !== NO_LEASE && !this.#leases.all.has(request.lease)) {
      return this.#noLease(request.lease);
    }
    if (!request.ignoreValue && !request.ignoreLease) return undefined;
    const head = this.#versions.head(request.key);
    if (head !== undefined && head.version > 0) return undefined;
    return this.#failure("key-not-found", "Cannot keep the value or lease of a key that is absent");
  }

  #put(request: PutRequest): PutOutcome {
    const { key } = request;
    const revision = this.#meta.revision + 1;
    // Gone when the same transaction deleted it just before.
    const kept = request.ignoreValue || request.ignoreLease
      ? this.#versions.find(key, this.#meta.sequence, request.ignoreValue)
      : undefined;
    const head = this.#versions.head(key);
    const exists = head !== undefined && head.version > 0;
    this.#versions.append(++this.#meta.sequence, {
      key,
      revision,
      createRevision: exists ? head.createRevision : revision,
      version: exists ? head.version + 1 : 1,
      lease: request.ignoreLease ? leaseFromColumn(kept?.lease ?? null) : request.lease,
      value: request.ignoreValue ? kept?.value ?? NO_BYTES : request.value,
    }, head);
    this.#changed = true;
    return { kind: "put", revision, previous: request.prevKv && exists ? head.sequence : 0 };
  }

  *#deleteRange(
    { key, rangeEnd, prevKv }: DeleteRangeRequest,
  ): Execution<DeleteRangeOutcome> {
    const before = this.#readPoint();
    const range = keyRangeOf(key, rangeEnd);
    const deleted = range === undefined
      ? Number(this.#delete(key))
      : yield* this.#deleteAll((after = range.key) =>
        this.#versions.newestKeys({ key: after, end: range.end }, KEYS_AT_A_TIME)
      );
    const previous = prevKv && deleted > 0
      ? { ...before, request: rangeRequest({ key, rangeEnd }) }
      : undefined;
    return { kind: "delete-range", revision: this.#revision(), deleted, previous };
  }

  /**
   * Deletes keys in their order, and counts those that existed.
   *
   * @param next the next keys from `first` on, or from the beginning; none at the end.
   */
  *#deleteAll(next: (first?: Uint8Array) => Uint8Array[]): Execution<number> {
    let deleted = 0;
    for (let keys = next(); keys.length > 0; keys = next(successor(keys[keys.length - 1]))) {
      for (const key of keys) {
        if (this.#delete(key)) deleted++;
      }
      yield;
    }
    return deleted;
  }

  #delete(key: Uint8Array): boolean {
    const head = this.#versions.head(key);
    if (head === undefined || head.version === 0) return false;
    this.#versions.append(++this.#meta.sequence, {
      key,
      revision: this.#meta.revision + 1,
      createRevision: 0,
      version: 0,
      lease: NO_LEASE,
      value: NO_BYTES,
    }, head);
    this.#changed = true;
    return true;
  }

  /** The revision of the store as the command under way sees it. */
  #revision(): number {
    return this.#meta.revision + (this.#changed ? 1 : 0);
  }

  /** Where a read is to be made that the command asks for now. */
  #readPoint(): Omit<RangeOutcome, "kind" | "request"> {
    const { sequence, revision: base } = this.#meta;
    return { revision: this.#revision(), sequence, base };
  }

  /**
   * Every comparison, nested ones included, sees the state before the transaction; all that could
   * fail is checked before anything is written.
   */
  *#transaction(request: TxnRequest): Execution {
    const path: boolean[] = [];
    try {
      this.#compareAll(request, path, new ComparisonLimit(COMPARED_KEYS_MAX));
    } catch (error) {
      if (!(error instanceof KvReadError)) throw error;
      return this.#failure("too-many-compared", error.message);
    }
    const failure = this.#checkBranch(request, path.values());
    return failure ?? (yield* this.#runBranch(request, path.values()));
  }

  /** Appends which branch is taken, of the transaction and then of those nested in that branch. */
  #compareAll(request: TxnRequest, path: boolean[], limit: ComparisonLimit): void {
    const succeeded = request.compare.every((compare) =>
      readAll(holds(this.#versions, compare, this.#meta.sequence, limit))
    );
    path.push(succeeded);
    for (const operation of succeeded ? request.success : request.failure) {
      if (operation.kind === "txn") this.#compareAll(operation.request, path, limit);
    }
  }

  #checkBranch(request: TxnRequest, path: Iterator<boolean>): KvFailure | undefined {
    const operations = path.next().value === true ? request.success : request.failure;
    for (const operation of operations) {
      const failure = operation.kind === "txn"
        ? this.#checkBranch(operation.request, path)
        : this.#checkOperation(operation);
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  #checkOperation(operation: TxnOperation): KvFailure | undefined {
    if (operation.kind === "put") return this.#checkPut(operation.request);
    if (operation.kind === "delete-range") return this.#checkKey(operation.request.key);
    if (operation.kind !== "range") return undefined;
    const failure = this.#checkKey(operation.request.key);
    if (failure !== undefined) return failure;
    try {
      checkRevision(operation.request.revision, this.#meta);
    } catch (error) {
      if (!(error instanceof KvReadError)) throw error;
      const reason = error.code === "KV_COMPACTED" ? "compacted" : "future-revision";
      return this.#failure(reason, error.message);
    }
    return undefined;
  }

  *#runBranch(request: TxnRequest, path: Iterator<boolean>): Execution<TxnOutcome> {
    const succeeded = path.next().value === true;
    const outcomes: OutcomeSuccess[] = [];
    for (const operation of succeeded ? request.success : request.failure) {
      outcomes.push(yield* this.#runOperation(operation, path));
    }
    return { kind: "txn", revision: this.#revision(), succeeded, outcomes };
  }

  *#runOperation(
    operation: TxnOperation,
    path: Iterator<boolean>,
  ): Execution<OutcomeSuccess> {
    switch (operation.kind) {
      case "range": {
        return { kind: "range", ...this.#readPoint(), request: operation.request };
      }
      case "put":
        return this.#put(operation.request);
      case "delete-range":
        return yield* this.#deleteRange(operation.request);
      case "txn":
        return yield* this.#runBranch(operation.request, path);
      case "none":
        return { kind: "none" };
    }
  }
}
