/**
 * Client-side locks and elections. They use the same keys as the Lock and Election services and the
 * `concurrency` package of etcd's Go client, so all three interoperate.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { abortable } from "../../../api/internal_client.ts";
import type { KeyValue, RangeRequest, TxnRequest } from "../../kv/model/mod.ts";
import { pause } from "./deadline.ts";
import type { CallOptions, WatchOptions } from "./options.ts";
import { EtcdError } from "../protocol/errors.ts";
import { HeldLease, type LeaseCalls, lostError } from "./lease.ts";
import {
  awaitTurn,
  enterQueue,
  type KeyChange,
  observeFirst,
  proclaim,
  type QueueSlot,
  type QueueStore,
} from "../protocol/lock_queue.ts";
import type { RangeResponse, TxnResponse } from "../protocol/messages.ts";
import type { OptionTable } from "../../../api/internal.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/** Delay before a failed call is retried. */
const RETRY_WAIT_MS = 100;

/** Maximum time for which a cancelled acquisition waits for its lease to be revoked. */
const REVOKE_WAIT_MS = 1_000;

/** Options for acquiring a lock or campaigning in an election. */
export interface LockOptions {
  /**
   * Lease TTL in seconds: how long the lock outlives a crashed or disconnected holder. The server's
   * minimum is 2.
   *
   * @default 10
   */
  readonly ttl?: number;
  /** Cancels the wait when aborted. */
  readonly signal?: AbortSignal;
}

/** The table of `LockOptions`. */
export const LOCK_OPTIONS = { ttl: { default: 10 }, signal: true } satisfies OptionTable<
  LockOptions
>;

/** The `EtcdClient` methods that locks and elections use. */
export interface LockCalls extends LeaseCalls {
  /** Executes a transaction. */
  txn(request: TxnRequest, options?: CallOptions): Promise<TxnResponse>;
  /** Reads a key range. */
  range(request: RangeRequest, options?: CallOptions): Promise<RangeResponse>;
  /** Watches a key or a key range. */
  watch(key: Uint8Array, options: WatchOptions): AsyncIterable<KeyChange>;
}

/** An acquired lock. */
export class EtcdLock {
  /** The lock key. To fence a transaction, compare this key's create revision with `revision`. */
  readonly key: Uint8Array;
  /** Fencing token: the lock key's create revision, greater than that of any earlier holder. */
  readonly revision: number;
  readonly #lease: HeldLease;

  /**
   * Use `EtcdClient.lock` to create a lock.
   * @internal
   */
  constructor({ key, revision }: QueueSlot, lease: HeldLease) {
    this.key = key;
    this.revision = revision;
    this.#lease = lease;
  }

  /**
   * Aborts when the lock's lease may have expired, for example after a long process pause or a
   * network outage. Another client may then hold the lock.
   */
  get lost(): AbortSignal {
    return this.#lease.lost;
  }

  /**
   * Releases the lock.
   *
   * @throws EtcdError if the call fails. The lock is then released when its lease expires.
   */
  release(): Promise<void> {
    return this.#lease.revoke();
  }

  /** Releases the lock at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** Leadership of an election. Call `release()` to resign. */
export class EtcdLeadership extends EtcdLock {
  readonly #client: LockCalls;

  /**
   * Use `EtcdClient.campaign` to obtain leadership.
   * @internal
   */
  constructor(slot: QueueSlot, lease: HeldLease, client: LockCalls) {
    super(slot, lease);
    this.#client = client;
  }

  /**
   * Publishes a new value to the election's observers.
   *
   * @throws EtcdError if the call fails or leadership has been lost.
   */
  async proclaim(value: string | Uint8Array): Promise<void> {
    const header = await proclaim(queueStore(this.#client), this, Buffer.from(value as string));
    if (header === undefined) throw lostError("this client is no longer the election leader");
  }
}

/**
 * Joins a lock queue with a new lease and waits to reach its head.
 *
 * @throws EtcdError if a call fails, or the signal's reason if it aborts.
 */
export async function acquire(
  client: LockCalls,
  name: Uint8Array,
  value: Uint8Array,
  { ttl = LOCK_OPTIONS.ttl.default, signal }: LockOptions,
): Promise<{ readonly slot: QueueSlot; readonly lease: HeldLease }> {
  signal?.throwIfAborted();
  const granted = HeldLease.grant(client, ttl, undefined, signal);
  const lease = await granted.catch((error) => {
    throw signal?.aborted ? signal.reason : error;
  });
  const ended = signal === undefined ? lease.lost : AbortSignal.any([lease.lost, signal]);
  const store = queueStore(client, ended);
  try {
    const slot = await enterQueue(store, name, lease.id, value);
    if (!slot.isFirst && await awaitTurn(store, name, slot, ended) === undefined) {
      throw lostError("the lock key was deleted or expired while waiting");
    }
    ended.throwIfAborted();
    return { slot, lease };
  } catch (error) {
    // Revoking the lease deletes the lock key. If the call fails, the lease expires anyway.
    const revoked = lease.revoke();
    const patience = signal?.aborted ? AbortSignal.timeout(REVOKE_WAIT_MS) : undefined;
    await abortable(revoked, patience, () => error).catch(() => {});
    throw error;
  }
}

/**
 * Yields each leader of an election and each value that it proclaims, until `signal` aborts.
 *
 * @throws EtcdError if the call fails.
 */
export async function* observeLeaders(
  client: LockCalls,
  name: Uint8Array,
  signal: AbortSignal = new AbortController().signal,
): AsyncGenerator<KeyValue> {
  try {
    for await (const { kv } of observeFirst(queueStore(client, signal), name, signal)) yield kv;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/**
 * Adapts a client to the lock queue's store interface.
 *
 * @param signal if given, transient failures are retried until it aborts. All queue operations are
 * idempotent.
 */
export function queueStore(client: LockCalls, signal?: AbortSignal): QueueStore {
  return {
    txn: (request) => withRetries(() => client.txn(request, { signal }), signal),
    range: (request) => withRetries(() => client.range(request, { signal }), signal),
    async *watch(key, rangeEnd, startRevision, signal) {
      try {
        yield* client.watch(key, { rangeEnd, startRevision, signal });
      } catch (error) {
        // If the start revision is compacted, end the watch; the caller rereads the queue.
        if (!(error instanceof EtcdError) || error.status !== GrpcStatus.OUT_OF_RANGE) throw error;
      }
    },
  };
}

async function withRetries<Response>(
  call: () => Promise<Response>,
  signal: AbortSignal | undefined,
): Promise<Response> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      signal?.throwIfAborted();
      const isTransient = error instanceof EtcdError &&
        (error.status === GrpcStatus.UNAVAILABLE || error.status === GrpcStatus.DEADLINE_EXCEEDED);
      if (!isTransient || signal === undefined) throw error;
      await pause(RETRY_WAIT_MS, signal);
    }
  }
}
