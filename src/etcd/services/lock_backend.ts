/**
 * Store access for the Lock and Election services. It goes through the KV handlers, so the same
 * validation, limits and permissions apply as for a direct client call.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { type Call, CallRejection, type Respond } from "../../grpc/mod.ts";
import {
  deleteRangeRequest,
  type KvEvent,
  KvReadError,
  type LargeRevision,
  type RangeRequest,
  type TxnRequest,
} from "../../kv/mod.ts";
import { type MessageCodec, METHODS } from "../api/methods.ts";
import type { Encoded } from "../api/codec.ts";
import type { EtcdHandlers } from "./kv.ts";
import type { KeyChange, QueueStore } from "../api/lock_queue.ts";
import type { RangeResponse, ResponseHeader, TxnResponse } from "../api/messages.ts";
import type { ReadableStore } from "../member/options.ts";

/**
 * Copies a call without its deadline and cancellation. A lock operation must complete even if the
 * client disconnects, or the server would not know what to undo.
 */
export function detached({ peer, metadata, certificate }: Call): Call {
  const whenCapacity = (read: () => void): void => read();
  return { peer, metadata, certificate, deadline: Infinity, isOver: false, whenCapacity };
}

/** A `QueueStore` that acts with the permissions of one call. */
export class ServerQueueStore implements QueueStore {
  readonly #handlers: EtcdHandlers;
  readonly #store: ReadableStore;
  readonly #call: Call;

  constructor(handlers: EtcdHandlers, store: ReadableStore, call: Call) {
    this.#handlers = handlers;
    this.#store = store;
    this.#call = detached(call);
  }

  txn(request: TxnRequest): Promise<TxnResponse> {
    return callHandler(
      METHODS.txn.response,
      (respond) => this.#handlers.txn(request, this.#call, respond),
    );
  }

  range(request: RangeRequest): Promise<RangeResponse> {
    return callHandler(
      METHODS.range.response,
      (respond) => this.#handlers.range(request, this.#call, respond),
    );
  }

  /** Deletes a key. */
  async delete(key: Uint8Array): Promise<ResponseHeader> {
    const request = deleteRangeRequest({ key });
    const { header } = await callHandler(
      METHODS.deleteRange.response,
      (respond) => this.#handlers.deleteRange(request, this.#call, respond),
    );
    return header;
  }

  async *watch(
    key: Uint8Array,
    rangeEnd: Uint8Array,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<KeyChange> {
    let events: Iterable<KvEvent | undefined> | undefined;
    let [isOver, wake] = [false, () => {}];
    const end = (): void => {
      isOver = true;
      wake();
    };
    const request = { key, rangeEnd, startRevision, prevKv: false, noPut: false, noDelete: false };
    const caller = this.#handlers.authenticator.of(this.#call);
    const watch = this.#store.as(caller).watch(request, {
      get isFull() {
        return events !== undefined;
      },
      take: (more) => {
        events = more;
        wake();
      },
      takeLarge: (large) => {
        events = eventsOf(large);
        wake();
      },
      compacted: end,
      denied: end,
    });
    signal.addEventListener("abort", end);
    try {
      while (!isOver && !signal.aborted) {
        for (const event of events ?? []) {
          if (event === undefined) await setImmediate();
          else yield { type: event.pair.version > 0 ? "put" : "delete", kv: event.pair };
        }
        events = undefined;
        if (isOver) return;
        watch.resume();
        await new Promise<void>((resolve) => wake = resolve);
      }
    } catch (error) {
      // A compaction ends the watch, also in the middle of a large revision.
      if (!(error instanceof KvReadError)) throw error;
    } finally {
      signal.removeEventListener("abort", end);
      watch.end();
    }
  }
}

/** Calls a KV handler and decodes its response. Rejects with a `CallRejection` on failure. */
function callHandler<Response>(
  codec: MessageCodec<Response>,
  call: (respond: Respond<Encoded>) => void,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    call((error, parts) => {
      if (error === null) resolve(codec.decode(Buffer.concat(parts!)));
      else reject(new CallRejection(error));
    });
  });
}

function* eventsOf(large: LargeRevision): Generator<KvEvent | undefined> {
  yield* large.events();
  large.delivered();
}
