/**
 * Locks and elections of a client. Their keys are those of the services and of etcd's Go package
 * `concurrency`, so that all who use one name exclude each other.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import type { KeyValue, RangeRequest, TxnRequest } from "../../kv/model/mod.ts";
import type { WatchOptions } from "./options.ts";
import { EtcdError } from "../api/errors.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { HeldLease, type LeaseCalls, lostError } from "./lease.ts";
import {
  awaitTurn,
  enterQueue,
  type KeyChange,
  observeFirst,
  type Place,
  proclaim,
  type QueueStore,
  readFirst,
} from "../api/lock_queue.ts";
import type { RangeResponse, TxnResponse } from "../api/messages.ts";

/** How long to wait before a call that failed is repeated, in milliseconds. */
const AGAIN_MS = 100;

/** How a lock or an election is asked for. */
export interface LockOptions {
  /**
   * After how many seconds others get it when this process is gone without a word. Default 10; at least
   * 2, as leases of servers.
   */
  readonly ttl?: number;
  /** Gives up waiting when it is aborted. */
  readonly signal?: AbortSignal;
}

/** What is asked of a client. */
export interface LockCalls extends LeaseCalls {
  /** See `EtcdClient`. */
  txn(request: TxnRequest): Promise<TxnResponse>;
  /** See `EtcdClient`. */
  range(request: RangeRequest): Promise<RangeResponse>;
  /** See `EtcdClient`. */
  watch(key: Uint8Array, options: WatchOptions): AsyncIterable<KeyChange>;
}

/** A lock that is held. */
export class EtcdLock {
  /** The key that holds it: a transaction that compares its creation with `revision` is fenced. */
  readonly key: Uint8Array;
  /** The revision at which the key was created: greater than that of all who held the lock before. */
  readonly revision: number;
  readonly #lease: HeldLease;

  /** Of `EtcdClient.lock`. */
  constructor({ key, revision }: Place, lease: HeldLease) {
    this.key = key;
    this.revision = revision;
    this.#lease = lease;
  }

  /**
   * Aborted when others may have the lock, though it was not released: this process, or its connection,
   * stood still for too long.
   */
  get lost(): AbortSignal {
    return this.#lease.lost;
  }

  /** Lets others have it. @throws EtcdError by rejection; they get it after its time to live then */
  release(): Promise<void> {
    return this.#lease.revoke();
  }

  /** The same, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** An election that was won; `release` resigns. */
export class EtcdLeadership extends EtcdLock {
  readonly #client: LockCalls;

  /** Of `EtcdClient.campaign`. */
  constructor(place: Place, lease: HeldLease, client: LockCalls) {
    super(place, lease);
    this.#client = client;
  }

  /** Tells observers another value. @throws EtcdError by rejection, also when it leads no more */
  async proclaim(value: string | Uint8Array): Promise<void> {
    const header = await proclaim(queueStore(this.#client), this, Buffer.from(value as string));
    if (header === undefined) throw lostError("another one leads");
  }
}

/** Waits for the first place in a queue. @throws EtcdError by rejection, or the reason of the signal */
export async function acquire(
  client: LockCalls,
  name: Uint8Array,
  value: Uint8Array,
  { ttl = 10, signal }: LockOptions,
): Promise<{ readonly place: Place; readonly lease: HeldLease }> {
  signal?.throwIfAborted();
  const lease = await HeldLease.grant(client, ttl);
  const ended = signal === undefined ? lease.lost : AbortSignal.any([lease.lost, signal]);
  const store = queueStore(client, ended);
  try {
    const place = await enterQueue(store, name, lease.id, value);
    if (!place.isFirst && await awaitTurn(store, name, place, ended) === undefined) {
      throw lostError("the place in the queue is gone");
    }
    ended.throwIfAborted();
    return { place, lease };
  } catch (error) {
    // Its key goes with it; should that fail, the lease ends by itself.
    await lease.revoke().catch(() => {});
    throw error;
  }
}

/** The leader of an election, with what it has proclaimed. @throws EtcdError by rejection */
export async function readLeader(
  client: LockCalls,
  name: Uint8Array,
): Promise<KeyValue | undefined> {
  return (await readFirst(queueStore(client), name)).kvs[0];
}

/** Tells each leader of an election, and each value that it proclaims. @throws EtcdError by rejection */
export async function* observeLeaders(
  client: LockCalls,
  name: Uint8Array,
  signal: AbortSignal = new AbortController().signal,
): AsyncGenerator<KeyValue> {
  for await (const { kv } of observeFirst(queueStore(client, signal), name, signal)) yield kv;
}

/**
 * The way to the store.
 *
 * @param signal calls are repeated until it is aborted, when they may come to another end: each has the
 *   same effect once as many times. Default: they are not repeated.
 */
function queueStore(client: LockCalls, signal?: AbortSignal): QueueStore {
  return {
    txn: (request) => insist(() => client.txn(request), signal),
    range: (request) => insist(() => client.range(request), signal),
    async *watch(key, rangeEnd, startRevision, signal) {
      try {
        yield* client.watch(key, { rangeEnd, startRevision, signal });
      } catch (error) {
        // It is compacted from where the watch would begin: its caller looks again.
        if (!(error instanceof EtcdError) || error.status !== GrpcStatus.OUT_OF_RANGE) throw error;
      }
    },
  };
}

async function insist<Response>(
  call: () => Promise<Response>,
  signal: AbortSignal | undefined,
): Promise<Response> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const mayPass = error instanceof EtcdError &&
        (error.status === GrpcStatus.UNAVAILABLE || error.status === GrpcStatus.DEADLINE_EXCEEDED);
      if (!mayPass || signal === undefined) throw error;
      await setTimeout(AGAIN_MS);
      signal.throwIfAborted();
    }
  }
}
