/**
 * The services Lock and Election. Both wait in queues of keys (`../api/lock_queue.ts`), so that their clients and
 * those who use etcd's Go package `concurrency` exclude each other.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import {
  CallRejection,
  GrpcStatus,
  type Method,
  type StreamCall,
  type StreamMethod,
} from "../../grpc/mod.ts";
import { encodeCommand, NO_BYTES } from "../../kv/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";
import {
  awaitTurn,
  enterQueue,
  type Entry,
  leaveQueue,
  observeFirst,
  type Place,
  proclaim,
  readFirst,
  stopWaiting,
} from "../api/lock_queue.ts";
import { grantLease } from "./lease.ts";
import { type ApiMethod, type LeaderKey, METHODS, type RequestOf } from "../api/methods.ts";
import type { ResponseHeader } from "../api/messages.ts";
import type { RareMethods } from "../member/async_methods.ts";
import type { ReadableStore } from "../member/options.ts";
import { detached, ServedQueue } from "./lock_backend.ts";

/** The time to live of the lease of who brings none, in seconds, as in etcd. */
const LEASE_TTL = 60;

/** How often it is tried to give up the place of a client that is gone, and the pause between, in ms. */
const LEAVE_ATTEMPTS = 10;
const LEAVE_PAUSE_MS = 1_000;

/** A call, whatever its messages are. */
type AnyCall = StreamCall<unknown, unknown>;

/** Serves a request of a call, which it may answer more than once. */
type Serve<Request, Response> = (
  request: Request,
  call: StreamCall<Request, Response>,
  queue: ServedQueue,
) => Promise<void>;

/** A turn that has come. */
interface Turn extends Entry {
  /** That of the response that told so. */
  readonly turnHeader: ResponseHeader;
  /** The lease that the key is attached to. */
  readonly lease: bigint;
}

/** Serves the two services. */
export class LockHandlers {
  readonly #methods: RareMethods;
  readonly #store: ReadableStore;
  /** How many calls are about each place, by name and lease. */
  readonly #calls = new Map<string, number>();

  constructor(methods: RareMethods, store: ReadableStore) {
    this.#methods = methods;
    this.#store = store;
  }

  /** Registers the methods. */
  addTo(served: Map<string, Method>): void {
    const add = <Request, Response>(
      method: ApiMethod<Request, Response>,
      serve: Serve<Request, Response>,
    ) => served.set(method.path, this.#method(method, serve));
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
      if (header === undefined) throw refusal(NOT_LEADER);
      call.send({ header });
    });
    add(METHODS.resign, async ({ leader }, call, queue) => {
      call.send({ header: await leaveQueue(queue, checkLeader(leader)) });
    });
    add(METHODS.leader, async ({ name }, call, queue) => {
      const { header, kvs: [kv] } = await readFirst(queue, name);
      if (kv === undefined) throw refusal("election: no leader");
      call.send({ header, kv });
    });
    add(METHODS.observe, async ({ name }, call, queue) => {
      for await (const { revision, kv } of observeFirst(queue, name, call.signal)) {
        await call.send({ header: { ...this.#methods.handlers.header(), revision }, kv });
      }
    });
  }

  #method<Request, Response>(
    { request, response }: ApiMethod<Request, Response>,
    serve: Serve<Request, Response>,
  ): StreamMethod<Request, Response> {
    return {
      kind: "stream",
      decode: (bytes) => request.decode(bytes),
      encode: (message) => response.encode(message),
      handle: async (call) => {
        for await (const message of call.requests) {
          try {
            return await serve(
              message,
              call,
              new ServedQueue(this.#methods.handlers, this.#store, call),
            );
          } catch (error) {
            if (call.signal.aborted) return;
            // As in etcd, where these services are clients of the others and do not pass codes on.
            throw refusal(this.#methods.handlers.statusOf(error).details);
          }
        }
      },
    };
  }

  /**
   * Takes a place in a queue and waits for its turn. A client that is gone before gives up its place; one
   * with a lease of its own keeps it once its turn has come, as it may have asked elsewhere meanwhile.
   *
   * @param value what the key is to hold; undefined for nothing, or what it holds already.
   * @param lost what the client is told when the place is lost.
   */
  async #awaitTurn(
    { name, lease: given }: RequestOf<"lock">,
    value: Uint8Array | undefined,
    call: AnyCall,
    lost: string,
  ): Promise<Turn> {
    const lease = given || await this.#grantLease(call);
    const queue = new ServedQueue(this.#methods.handlers, this.#store, call);
    const id = `${Buffer.from(name).toString("latin1")}/${lease}`;
    this.#calls.set(id, (this.#calls.get(id) ?? 0) + 1);
    let entry: Entry | undefined;
    let isTold = false;
    try {
      entry = await enterQueue(queue, name, lease, value ?? NO_BYTES);
      if (value !== undefined && Buffer.compare(entry.value, value) !== 0) {
        await proclaim(queue, entry, value);
      }
      const turnHeader = entry.isFirst
        ? entry.header
        : await awaitTurn(queue, name, entry, call.signal);
      call.signal.throwIfAborted();
      if (turnHeader === undefined) throw refusal(lost);
      isTold = true;
      return { ...entry, turnHeader, lease };
    } finally {
      const others = this.#calls.get(id)! - 1;
      if (others === 0) this.#calls.delete(id);
      else this.#calls.set(id, others);
      // The client of a member that stops asks another one for the same place.
      const isSentAway = call.signal.reason instanceof CallRejection;
      if (!isTold && given === 0n) void this.#insist(() => this.#revokeLease(lease, call));
      // A place that others wait for stays.
      else if (!isTold && !isSentAway && others === 0 && entry?.isFirst === false) {
        void this.#insist(() => stopWaiting(queue, name, entry!));
      }
    }
  }

  async #grantLease(call: AnyCall): Promise<bigint> {
    return (await grantLease(this.#methods, { id: 0n, ttl: LEASE_TTL }, detached(call))).id;
  }

  /** Others would wait for a place that nobody wants: to give it up is worth more than one attempt. */
  async #insist(leave: () => Promise<unknown>): Promise<void> {
    for (let attempt = 0; attempt < LEAVE_ATTEMPTS; attempt++) {
      try {
        return void await leave();
      } catch (error) {
        const status = this.#methods.handlers.statusOf(error);
        if (status.code !== GrpcStatus.UNAVAILABLE || status === EtcdStatus.stopped) return;
        await setTimeout(LEAVE_PAUSE_MS, undefined, { ref: false });
      }
    }
  }

  /** Ends a lease that nobody was told of, and with it its place. */
  #revokeLease(lease: bigint, call: AnyCall): Promise<unknown> {
    return this.#methods.propose(
      encodeCommand("lease-revoke", { id: lease }),
      detached(call),
    );
  }
}

const SESSION_EXPIRED = "mutex: session is expired";
const NOT_LEADER = "election: not leader";

function refusal(details: string): CallRejection {
  return new CallRejection({ code: GrpcStatus.UNKNOWN, details });
}

function checkLeader(leader: LeaderKey | undefined): Place {
  if (leader === undefined) throw refusal('"leader" field must be provided');
  return leader;
}
