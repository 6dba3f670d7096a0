/**
 * Executes store commands with etcd's semantics. A command either takes effect atomically, in at
 * most one revision, or returns a failure and changes nothing. Invalid requests never throw.
 *
 * @module
 */

import type { AuthFailureReason, Login } from "../model/auth_messages.ts";
import { ANONYMOUS, type Caller } from "../model/caller.ts";
import {
  type CommandRejection,
  type CommandWithCaller,
  decodeCommand,
  STORE_VERSION,
} from "../model/command_codec.ts";
import { KvAccessError, KvReadError, KvUsageError } from "../model/errors.ts";
import type { StoreCounts } from "./counts.ts";
import { type Allowance, evaluateCompare } from "../mvcc/comparison.ts";
import { type KeyRange, keyRangeOf, successor } from "../model/key_range.ts";
import { checkRevision } from "../mvcc/range.ts";
import { PAGE_ROWS } from "../mvcc/range_cursor.ts";
import type { Meta } from "../database/schema.ts";
import {
  AlarmAction,
  type DeleteRangeOutcome,
  type DeleteRangeRequest,
  type KvFailure,
  type KvFailureReason,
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
import { tombstone, type VersionTable } from "../mvcc/version_table.ts";
import type { WorkMeter } from "../mvcc/work_meter.ts";
import type { ApplyBatch, LogCommand } from "../../../api/node.ts";
import type { StoreTables } from "./tables.ts";
import { IGNORE_VALUE_BYTES_DEFAULT } from "../model/limits.ts";

/** Failure messages for commands blocked by an alarm. */
const ALARM_MESSAGES = {
  "corrupt": "cannot write: the CORRUPT alarm is active because members hold different data",
  "no-space": "cannot write: the NOSPACE alarm is active; free some space, then disarm the alarm",
};

/** A command in progress. Each `next()` runs one step, and the last call returns the outcome. */
export type Execution<Outcome = KvOutcome> = Generator<undefined, Outcome, undefined>;

/** Listener for commands whose effects lie outside the tables. Its methods must not throw. */
export interface StoreListener {
  /** Called after users or roles change, or authentication is enabled or disabled. */
  authChanged(): void;
  /** Called after a user logs in, with the time of the entry in Unix milliseconds. */
  loggedIn(login: Login, timeMs: number): void;
  /** Called when a lease is granted, revoked or expires. */
  leaseChanged(id: bigint): void;
  /** Called with the new revision when a `bump-revision` command is applied. */
  bumped(revision: number): void;
}

/** Executes commands sequentially within the caller's database transaction. */
export class Executor {
  readonly #versions: VersionTable;
  readonly #meter: WorkMeter;
  /** Working copy of the store counters for the batch in progress. */
  readonly #meta: Meta;
  readonly #tables: StoreTables;
  readonly #listener: StoreListener;
  readonly #counts: StoreCounts;
  /** Whether the current command has modified a key, and so needs a new revision. */
  #changed = false;

  constructor(tables: StoreTables, listener: StoreListener, counts: StoreCounts) {
    this.#tables = tables;
    this.#versions = tables.versions;
    this.#meter = tables.versions.meter;
    this.#meta = { ...tables.meta };
    this.#listener = listener;
    this.#counts = counts;
  }

  /**
   * Executes a batch incrementally. The store counters are updated only when the batch completes.
   *
   * @param decoded The leading commands of the batch that are already decoded.
   */
  *execute(
    batch: ApplyBatch,
    decoded: readonly (CommandWithCaller | CommandRejection)[],
  ): Execution<KvOutcome[]> {
    const tables = this.#tables;
    const meta = Object.assign(this.#meta, tables.meta);
    const results: KvOutcome[] = [];
    let bytes = 0;
    const { meter, appendedBytes } = this.#versions;
    for (const [at, entry] of batch.commands.entries()) {
      if (meter.isSpent) yield;
      // Newer members can apply this entry, so rejecting it would diverge.
      if (entry.version > STORE_VERSION) {
        throw new KvUsageError(`cannot apply store version ${entry.version}: upgrade this member`);
      }
      meter.add(1, entry.bytes.length);
      bytes += entry.bytes.length;
      const { compactedRevision } = meta;
      const command = decoded[at] ?? decodeCommand(entry.bytes, entry.version);
      results.push(yield* this.#execute(command, entry));
      if (meta.compactedRevision !== compactedRevision) {
        tables.purge.previousRevision = compactedRevision;
      }
    }
    // Deletions and `ignoreValue` puts can write far more than their commands contain.
    bytes = Math.max(bytes, this.#versions.appendedBytes - appendedBytes);
    for (const [key, value] of batch.sessionChanges?.(results) ?? []) {
      tables.setNodeState(key, value);
      bytes += value?.length ?? 0;
    }
    meta.lastApplied = batch.lastApplied;
    Object.assign(tables.meta, meta);
    tables.commitPolicy.add(bytes);
    return results;
  }

  /** Executes a command, yielding whenever the step's work budget is exhausted. */
  *#execute(command: CommandWithCaller | CommandRejection, entry: LogCommand): Execution {
    if (command.kind === "rejected") return this.#failure(command.reason, command.message);
    const alarm = this.#tables.alarms.blocking(command);
    if (alarm !== undefined) return this.#failure(alarm, ALARM_MESSAGES[alarm]);
    const denied = this.#tables.access.isEnabled ? this.#checkAccess(command) : undefined;
    if (denied !== undefined) return denied;
    this.#changed = false;
    const result = yield* this.#dispatch(command, entry);
    if (this.#changed) this.#meta.revision++;
    return result;
  }

  #checkAccess(command: CommandWithCaller): KvFailure | undefined {
    try {
      this.#tables.access.requireCommand(command.caller ?? ANONYMOUS, command);
    } catch (error) {
      if (!(error instanceof KvAccessError)) throw error;
      return this.#failure(error.reason, error.message);
    }
    return undefined;
  }

  *#dispatch(command: CommandWithCaller, entry: LogCommand): Execution {
    const { limit = Infinity } = command;
    switch (command.kind) {
      case "put":
        return this.#checkPut(command.request) ?? this.#put(command.request);
      case "delete-range":
        return this.#checkKey(command.request.key) ?? (yield* this.#deleteRange(command.request));
      case "txn":
        return yield* this.#transaction(command.request, limit, command.ignoreValueLimit);
      case "compact":
        return this.#compact(command.request.revision);
      case "bump-revision":
        this.#meta.compactedRevision = this.#meta.revision += command.request.amount;
        this.#listener.bumped(this.#meta.revision);
        return this.#done();
      case "lease-grant":
        return this.#grantLease(command.request, command.caller ?? ANONYMOUS, entry.index, limit);
      case "lease-revoke":
        return yield* this.#revokeLease(command.request.id);
      case "lease-expire":
        return yield* this.#expireLease(command.request, entry.term);
      case "alarm":
        if (
          command.request.action === AlarmAction.activate && this.#tables.alarms.all.length >= limit
        ) {
          return this.#failure("too-many-alarms", `cannot raise more than ${limit} alarms`);
        }
        this.#tables.alarms.change(command.request);
        return this.#done();
      case "auth": {
        if (!this.#tables.access.hasRoomFor(command.request, limit)) {
          return this.#failure("auth-full", `cannot exceed ${limit} bytes of users and roles`);
        }
        const rejection = this.#tables.access.change(command.request);
        if (rejection === undefined) this.#listener.authChanged();
        return this.#authOutcome(rejection);
      }
      case "login": {
        const rejection = this.#tables.access.checkLogin(command.request);
        if (rejection === undefined) this.#listener.loggedIn(command.request, entry.timeMs);
        return this.#authOutcome(rejection);
      }
    }
  }

  #authOutcome(reason: AuthFailureReason | undefined): KvOutcome {
    if (reason === undefined) return this.#done();
    return this.#failure(reason, `cannot change users or roles: ${reason}`);
  }

  #done(): KvOutcome {
    return { kind: "done", revision: this.#revision() };
  }

  #compact(revision: number): KvOutcome {
    const { revision: newest, compactedRevision } = this.#meta;
    if (revision <= compactedRevision) {
      return this.#failure("compacted", `revision ${revision} has been compacted`);
    }
    if (revision > newest) {
      return this.#failure(
        "future-revision",
        `cannot compact to ${revision}: the store is at revision ${newest}`,
      );
    }
    this.#meta.compactedRevision = revision;
    return this.#done();
  }

  #grantLease(
    { id, ttl }: KvRequests["lease-grant"],
    caller: Caller,
    grantedIndex: number,
    leasesMax: number,
  ): KvOutcome {
    if (this.#tables.leases.all.has(id)) {
      return this.#failure("lease-exists", `cannot grant lease ${id}: it already exists`);
    }
    if (this.#tables.leases.all.size >= leasesMax) {
      return this.#failure("too-many-leases", `cannot grant more than ${leasesMax} leases`);
    }
    // Leases cannot be evicted, so a user must leave as many free as it holds, beyond a sixteenth
    // of the limit that is reserved for root.
    const owner = this.#tables.access.hasFullAccess(caller) ? "" : caller.user;
    const free = Math.ceil(leasesMax * 15 / 16) - this.#tables.leases.all.size;
    if (owner !== "" && this.#tables.leases.countOf(owner) >= free) {
      return this.#failure("too-many-leases", "cannot grant more leases: the user's share is used");
    }
    this.#counts.leasesGranted++;
    this.#tables.leases.write(id, { ttl, grantedIndex, owner });
    this.#listener.leaseChanged(id);
    return this.#done();
  }

  *#expireLease(
    { id, term, index }: KvRequests["lease-expire"],
    entryTerm: number,
  ): Execution {
    if (term !== entryTerm) return this.#done();
    const { grantedIndex = 0 } = this.#tables.leases.all.get(id) ?? {};
    return grantedIndex > index ? this.#done() : yield* this.#revokeLease(id);
  }

  *#revokeLease(id: bigint): Execution {
    if (!this.#tables.leases.all.has(id)) return this.#noLease(id);
    yield* this.#deleteAttached(id);
    this.#tables.leases.delete(id);
    this.#listener.leaseChanged(id);
    this.#counts.leasesRevoked++;
    return this.#done();
  }

  #noLease(id: bigint): KvFailure {
    return this.#failure("lease-not-found", `lease ${id} not found`);
  }

  #failure(reason: KvFailureReason, message: string): KvFailure {
    return { kind: "failure", revision: this.#meta.revision, reason, message };
  }

  #checkKey(key: Uint8Array): KvFailure | undefined {
    if (key.length > 0) return undefined;
    return this.#failure("key-not-provided", "cannot apply command as its key is empty");
  }

  #checkPut(request: PutRequest): KvFailure | undefined {
    const failure = this.#checkKey(request.key);
    if (failure !== undefined) return failure;
    if (request.lease !== NO_LEASE && !this.#tables.leases.all.has(request.lease)) {
      return this.#noLease(request.lease);
    }
    if (!request.ignoreValue && !request.ignoreLease) return undefined;
    if (this.#versions.find(request.key, Infinity, false) !== undefined) return undefined;
    return this.#failure(
      "key-not-found",
      "cannot use ignoreValue or ignoreLease: the key does not exist",
    );
  }

  #put(request: PutRequest): PutOutcome {
    this.#counts.puts++;
    const { key } = request;
    const revision = this.#meta.revision + 1;
    // The key may be missing if an earlier operation in this transaction deleted it.
    const head = this.#versions.find(key, Infinity, request.ignoreValue);
    this.#versions.append(++this.#meta.sequence, {
      key,
      createRevision: head?.createRevision ?? revision,
      modRevision: revision,
      version: (head?.version ?? 0) + 1,
      value: request.ignoreValue ? head?.value ?? NO_BYTES : request.value,
      lease: request.ignoreLease ? head?.lease ?? NO_LEASE : request.lease,
    });
    this.#changed = true;
    return { kind: "put", revision, previous: request.prevKv ? head?.sequence ?? 0 : 0 };
  }

  *#deleteRange(
    { key, rangeEnd, prevKv }: DeleteRangeRequest,
  ): Execution<DeleteRangeOutcome> {
    this.#counts.deletes++;
    const before = this.#readPoint();
    const range = keyRangeOf(key, rangeEnd);
    const deleted = range === undefined ? this.#deleteOne(key) : yield* this.#deleteWithin(range);
    const previous = prevKv && deleted > 0
      ? { ...before, request: rangeRequest({ key, rangeEnd }) }
      : undefined;
    return { kind: "delete-range", revision: this.#revision(), deleted, previous };
  }

  /** Deletes the keys of a range one page at a time, and returns the number deleted. */
  *#deleteWithin(range: KeyRange | undefined): Execution<number> {
    const { keys, versions } = this.#versions.index;
    let deleted = 0;
    while (range !== undefined) {
      if (this.#meter.isSpent) yield;
      const { found, rest } = this.#versions.scan(range, Infinity, PAGE_ROWS, false);
      yield* this.#deleteAll(found.map((id) => keys.copy(versions.key(id))));
      deleted += found.length;
      range = rest;
    }
    return deleted;
  }

  /** Deletes the keys attached to a lease one page at a time. */
  *#deleteAttached(id: bigint): Execution<void> {
    for (let first: Uint8Array = NO_BYTES;;) {
      const keys = this.#versions.index.leases.ofLease("latest", id, PAGE_ROWS, first);
      if (keys.length === 0) return;
      yield* this.#deleteAll(keys);
      first = successor(keys[keys.length - 1]);
    }
  }

  *#deleteAll(keys: readonly Uint8Array[]): Execution<void> {
    for (const key of keys) {
      if (this.#meter.isSpent) yield;
      this.#delete(key);
    }
  }

  /** Deletes a key if it exists, and returns the number deleted. */
  #deleteOne(key: Uint8Array): number {
    if (this.#versions.find(key, Infinity, false) === undefined) return 0;
    this.#delete(key);
    return 1;
  }

  #delete(key: Uint8Array): void {
    this.#versions.append(++this.#meta.sequence, tombstone(key, this.#meta.revision + 1));
    this.#changed = true;
  }

  /** Returns the store revision, including the current command's changes. */
  #revision(): number {
    return this.#meta.revision + (this.#changed ? 1 : 0);
  }

  /** Captures the current position in history for a deferred read. */
  #readPoint(): Omit<RangeOutcome, "kind" | "request"> {
    const { sequence, revision: base } = this.#meta;
    return { revision: this.#revision(), sequence, base };
  }

  /**
   * Executes a transaction. All comparisons, including nested ones, see the state before the
   * transaction. Operations are validated before anything is written.
   */
  *#transaction(
    request: TxnRequest,
    comparedBytesMax: number,
    keptBytesMax = IGNORE_VALUE_BYTES_DEFAULT,
  ): Execution {
    this.#counts.transactions++;
    const path: boolean[] = [];
    const compared = { bytesLeft: comparedBytesMax };
    yield* this.#compareAll(request, path, compared);
    if (compared.bytesLeft < 0) {
      const message = `cannot compare more than ${comparedBytesMax} bytes in one transaction`;
      return this.#failure("too-much-compared", message);
    }
    const failure = yield* this.#checkBranch(request, path.values(), { bytesLeft: keptBytesMax });
    return failure ?? (yield* this.#runBranch(request, path.values()));
  }

  /** Evaluates the comparisons depth-first and appends each branch decision to `path`. */
  *#compareAll(request: TxnRequest, path: boolean[], compared: Allowance): Execution<void> {
    // Decoding and authorization have visited both branches.
    this.#meter.add(request.compare.length + request.success.length + request.failure.length);
    let succeeded = true;
    for (const compare of request.compare) {
      if (this.#meter.isSpent) yield;
      succeeded = yield* evaluateCompare(this.#versions, compare, this.#meta.sequence, compared);
      if (!succeeded) break;
    }
    path.push(succeeded);
    for (const operation of succeeded ? request.success : request.failure) {
      if (compared.bytesLeft < 0) return;
      if (operation.kind === "txn") yield* this.#compareAll(operation.request, path, compared);
    }
  }

  /** @param kept Remaining allowance for the values of `ignoreValue` puts. */
  *#checkBranch(
    request: TxnRequest,
    path: Iterator<boolean>,
    kept: Allowance,
  ): Execution<KvFailure | undefined> {
    const operations = path.next().value === true ? request.success : request.failure;
    for (const operation of operations) {
      if (this.#meter.isSpent) yield;
      const failure = operation.kind === "txn"
        ? yield* this.#checkBranch(operation.request, path, kept)
        : this.#checkOperation(operation) ?? this.#checkKept(operation, kept);
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  #checkKept(operation: TxnOperation, kept: Allowance): KvFailure | undefined {
    if (operation.kind !== "put" || !operation.request.ignoreValue) return undefined;
    kept.bytesLeft -= this.#versions.valueBytes(operation.request.key);
    if (kept.bytesLeft >= 0) return undefined;
    return this.#failure(
      "too-much-kept",
      "cannot rewrite more than ignoreValueBytesMax bytes with ignoreValue: split the transaction",
    );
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
      if (this.#meter.isSpent) yield;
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
        this.#counts.ranges++;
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
