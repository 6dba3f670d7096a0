/**
 * The Lock and Election services. Both use the key queue in `../protocol/lock_queue.ts`, so they
 * interoperate with the `concurrency` package of etcd's Go client.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import { CallRejection, GrpcStatus, type StreamCall } from "../../client_port/mod.ts";
import { encodeCommand, NO_BYTES } from "../../kv/mod.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import {
  awaitTurn,
  enterQueue,
  type Entry,
  entryTxn,
  hasValue,
  leaveQueue,
  observeFirst,
  proclaim,
  type QueueSlot,
  readFirst,
  stopWaiting,
} from "../protocol/lock_queue.ts";
import { grantLease } from "./lease.ts";
import { type ApiMethod, type LeaderKey, METHODS, type RequestOf } from "../protocol/methods.ts";
import type { ResponseHeader } from "../protocol/messages.ts";
import type { EtcdHandlers } from "./kv.ts";
import { detached, ServerQueueStore } from "./lock_backend.ts";

/** TTL in seconds of the lease granted to a caller that supplies no lease, as in etcd. */
const LEASE_TTL = 60;

/** Number of attempts to delete a disconnected client's lock key, and the delay between them. */
const LEAVE_ATTEMPTS = 10;
const LEAVE_PAUSE_MS = 1_000;

/** Memory of a waiting call, besides its name, its value and its two watches. */
const WAITER_BYTES = 4096;

/** Number of copies of the lock name that a waiting call keeps in keys and ranges. */
const NAME_COPIES = 4;

type AnyCall = StreamCall<unknown, unknown>;

/** Handles one request and sends one or more responses. */
type Serve<Request, Response> = (
  request: Request,
  call: StreamCall<Request, Response>,
  queue: ServerQueueStore,
) => Promise<void>;

/** A slot that has reached the head of its lock queue. */
interface Turn extends Entry {
  /** Header of the response that showed the slot at the head of the queue. */
  readonly turnHeader: ResponseHeader;
  /** The lease that the key is attached to. */
  readonly lease: bigint;
}

/** Handlers for the Lock and Election services. */
export class LockHandlers {
  readonly #handlers: EtcdHandlers;
  /** Number of calls in flight for each queue slot, keyed by lock name and lease. */
  readonly #calls = new Map<string, number>();

  constructor(handlers: EtcdHandlers) {
    this.#handlers = handlers;
  }

  /** Registers the Lock and Election methods. */
  register(): void {
    const handlers = this.#handlers;
    const add = <Request, Response>(
      method: ApiMethod<Request, Response>,
      serve: Serve<Request, Response>,
      { isReadOnly = false } = {},
    ) =>
      handlers.addStream(method, async (request, call) => {
        try {
          await serve(request, call, new ServerQueueStore(handlers, call, isReadOnly));
        } catch (error) {
          // As in etcd, these services report every error with code UNKNOWN.
          if (!call.signal.aborted) throw rejection(handlers.statusOf(error).details);
        }
      });
    add(METHODS.lock, async (request, call) => {
      const turn = await this.#awaitTurn(request, undefined, call, SESSION_EXPIRED);
      call.send({ header: turn.turnHeader, key: turn.key });
    });
    add(METHODS.unlock, async ({ key }, call, queue) => {
      call.send({ header: await queue.delete(key) });
    });
    add(METHODS.campaign, async (request, call) => {
      const turn = await this.#awaitTurn(request, request.value, call, NOT_LEADER);
      const { header, key, revision, lease } = turn;
      call.send({ header, leader: { name: request.name, key, revision, lease } });
    });
    add(METHODS.proclaim, async (request, call, queue) => {
      const header = await proclaim(queue, checkLeader(request.leader), request.value);
      if (header === undefined) throw rejection(NOT_LEADER);
      call.send({ header });
    });
    add(METHODS.resign, async ({ leader }, call, queue) => {
      call.send({ header: await leaveQueue(queue, checkLeader(leader)) });
    });
    add(METHODS.leader, async ({ name }, call, queue) => {
      const { header, kvs: [kv] } = await readFirst(queue, name);
      if (kv === undefined) throw rejection("election: no leader");
      call.send({ header, kv });
    }, { isReadOnly: true });
    add(METHODS.observe, async ({ name }, call, queue) => {
      let retainedBytes = 0;
      try {
        for await (const { revision, kv } of observeFirst(queue, name, call.signal)) {
          // An idle stream keeps the leader's first and latest pair in memory.
          const bytes = 2 * (kv.key.length + kv.value.length);
          if (bytes > retainedBytes) {
            if (!call.retain(bytes - retainedBytes)) {
              throw new CallRejection(EtcdStatus.tooManyRequests);
            }
            retainedBytes = bytes;
          }
          await call.send({ header: { ...handlers.header(), revision }, kv });
        }
      } finally {
        call.retain(-retainedBytes);
      }
    }, { isReadOnly: true });
  }

  /** Like `#queue`, but charges the call's memory to `watchesBytesMax` while it waits. */
  async #awaitTurn(
    request: RequestOf<"lock">,
    value: Uint8Array | undefined,
    call: AnyCall,
    lostMessage: string,
  ): Promise<Turn> {
    const bytes = WAITER_BYTES + NAME_COPIES * request.name.length + (value?.length ?? 0);
    if (!call.retain(bytes)) throw new CallRejection(EtcdStatus.tooManyRequests);
    try {
      return await this.#queue(request, value, call, lostMessage);
    } finally {
      call.retain(-bytes);
    }
  }

  /**
   * Joins a lock queue and waits to reach its head. A client that disconnects loses its slot,
   * unless it supplied the lease and the slot is already at the head: the client may have retried
   * on another member.
   *
   * @param value the value for the key, or undefined to keep the existing value.
   * @param lostMessage the error message to return if the slot is lost.
   */
  async #queue(
    { name, lease: given }: RequestOf<"lock">,
    value: Uint8Array | undefined,
    call: AnyCall,
    lostMessage: string,
  ): Promise<Turn> {
    const lease = given || await this.#grantLease(name, value ?? NO_BYTES, call);
    const queue = new ServerQueueStore(this.#handlers, call);
    const id = `${Buffer.from(name).toString("latin1")}/${lease}`;
    this.#calls.set(id, (this.#calls.get(id) ?? 0) + 1);
    let entry: Entry | undefined;
    let isAcquired = false;
    try {
      entry = await enterQueue(queue, name, lease, value ?? NO_BYTES);
      if (value !== undefined && !entry.isNew && !await hasValue(queue, entry, value)) {
        await proclaim(queue, entry, value);
      }
      const turnHeader = entry.isFirst
        ? entry.header
        : await awaitTurn(queue, name, entry, call.signal);
      call.signal.throwIfAborted();
      if (turnHeader === undefined) throw rejection(lostMessage);
      isAcquired = true;
      return { ...entry, turnHeader, lease };
    } finally {
      const others = this.#calls.get(id)! - 1;
      if (others === 0) this.#calls.delete(id);
      else this.#calls.set(id, others);
      // Keep the slot when this member shuts down: the client retries on another member.
      const isShuttingDown = call.signal.reason instanceof CallRejection;
      if (!isAcquired && given === 0n) {
        void this.#retryCleanup(() => this.#revokeLease(lease, call));
      } // Keep the slot while other calls wait on it.
      else if (!isAcquired && !isShuttingDown && others === 0 && entry?.isFirst === false) {
        void this.#retryCleanup(() => stopWaiting(queue, name, entry!));
      }
    }
  }

  /** Grants a lease for a queue slot, unless the caller may not join the queue. */
  async #grantLease(name: Uint8Array, value: Uint8Array, call: AnyCall): Promise<bigint> {
    await this.#handlers.authorize(encodeCommand("txn", entryTxn(name, 0n, value)), call);
    return (await grantLease(this.#handlers, { id: 0n, ttl: LEASE_TTL }, detached(call))).id;
  }

  /** Retries the removal of an abandoned slot, which would otherwise block the other waiters. */
  async #retryCleanup(leave: () => Promise<unknown>): Promise<void> {
    for (let attempt = 0; attempt < LEAVE_ATTEMPTS; attempt++) {
      try {
        return void await leave();
      } catch (error) {
        const status = this.#handlers.statusOf(error);
        if (status.code !== GrpcStatus.UNAVAILABLE || status === EtcdStatus.stopped) return;
        await setTimeout(LEAVE_PAUSE_MS, undefined, { ref: false });
      }
    }
  }

  /** Revokes a lease that was never returned to the client, which also deletes its lock key. */
  #revokeLease(lease: bigint, call: AnyCall): Promise<unknown> {
    return this.#handlers.propose(encodeCommand("lease-revoke", { id: lease }), detached(call));
  }
}

const SESSION_EXPIRED = "mutex: session is expired";
const NOT_LEADER = "election: not leader";

function rejection(details: string): CallRejection {
  return new CallRejection({ code: GrpcStatus.UNKNOWN, details });
}

function checkLeader(leader: LeaderKey | undefined): QueueSlot {
  if (leader === undefined) throw rejection('"leader" field must be provided');
  return leader;
}
