/**
 * Store access for the Lock and Election services. It goes through the KV handlers, so the same
 * validation, limits and permissions apply as for a direct client call.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { abortable } from "../../../api/internal_client.ts";
import { type Call, CallRejection, type Respond, type StreamCall } from "../../client_port/mod.ts";
import {
  deleteRangeRequest,
  type KvEvent,
  KvReadError,
  type LargeRevision,
  type RangeRequest,
  type TxnRequest,
} from "../../kv/mod.ts";
import { type MessageCodec, METHODS } from "../protocol/methods.ts";
import type { Encoded } from "../protocol/codec.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import type { EtcdHandlers } from "./kv.ts";
import type { KeyChange, QueueStore } from "../protocol/lock_queue.ts";
import type { RangeResponse, ResponseHeader, TxnResponse } from "../protocol/messages.ts";
import { SHORT_MESSAGE_BYTES } from "../rpc/grpc_methods.ts";

/** Memory of a watch for a deletion, besides the copies of its key. */
const WATCH_BYTES = 1024;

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
  readonly #call: Call;
  readonly #retain: (bytes: number) => boolean;
  /** The call whose response budget applies to ranges and watches, if any. */
  readonly #reader: StreamCall<unknown, unknown> | undefined;

  /**
   * @param isReadOnly Whether the call only sends values to its client. It is then not detached:
   * its reads are subject to backpressure, and end with the call.
   */
  constructor(handlers: EtcdHandlers, call: StreamCall<unknown, unknown>, isReadOnly = false) {
    this.#handlers = handlers;
    this.#retain = (bytes) => call.retain(bytes);
    this.#reader = isReadOnly ? call : undefined;
    this.#call = this.#reader ?? detached(call);
  }

  txn(request: TxnRequest): Promise<TxnResponse> {
    return callHandler(
      METHODS.txn.response,
      (respond) => this.#handlers.txn(request, this.#call, respond),
    );
  }

  range(request: RangeRequest): Promise<RangeResponse> {
    const reader = this.#reader;
    const range = (respond: Respond<Encoded>): void =>
      this.#handlers.range(request, this.#call, (error, parts) => {
        if (reader !== undefined && parts !== undefined) {
          // Concurrent reads must see this memory before the response is sent and charged.
          const bytes = parts.reduce((sum, { length }) => sum + length, 0);
          reader.hold(bytes);
          void setImmediate().then(() => reader.hold(-bytes));
        }
        respond(error, parts);
      });
    return callHandler(METHODS.range.response, range, reader?.signal);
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
    noPut = false,
  ): AsyncGenerator<KeyChange> {
    let events: Iterable<KvEvent | undefined> | undefined;
    let [isOver, isBlocked, heldBytes, wake] = [false, false, 0, () => {}];
    const hold = (bytes: number): void => {
      if (bytes !== heldBytes) this.#reader?.hold(bytes - heldBytes);
      heldBytes = bytes;
    };
    const end = (): void => {
      isOver = true;
      wake();
    };
    const request = { key, rangeEnd, startRevision, prevKv: false, noPut, noDelete: false };
    const watch = this.#handlers.storeOf(this.#call).watch(request, {
      get isFull() {
        return events !== undefined || isBlocked;
      },
      admit: (bytes) => {
        let isSynchronous = isBlocked = true;
        this.#call.whenCapacity(() => {
          isBlocked = false;
          if (!isSynchronous) watch.resume();
        }, bytes <= SHORT_MESSAGE_BYTES);
        isSynchronous = false;
        return !isBlocked;
      },
      take: (more) => {
        hold(more.reduce((sum, { pair }) => sum + pair.key.length + pair.value.length, 0));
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
    let retainedBytes = 0;
    try {
      if (noPut) {
        // A waiter watches its predecessor, whose key may be much longer than the lock name.
        const bytes = WATCH_BYTES + 3 * key.length;
        if (!this.#retain(bytes)) throw new CallRejection(EtcdStatus.tooManyRequests);
        retainedBytes = bytes;
      }
      while (!isOver && !signal.aborted) {
        for (const event of events ?? []) {
          if (event === undefined) await setImmediate();
          else yield { type: event.pair.version > 0 ? "put" : "delete", kv: event.pair };
        }
        events = undefined;
        hold(0);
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
      this.#retain(-retainedBytes);
      hold(0);
    }
  }
}

/**
 * Calls a KV handler and decodes its response. Rejects with a `CallRejection` on failure, or with
 * the reason of `signal`: a handler does not respond to a call that has ended.
 */
function callHandler<Response>(
  codec: MessageCodec<Response>,
  call: (respond: Respond<Encoded>) => void,
  signal?: AbortSignal,
): Promise<Response> {
  const response = new Promise<Response>((resolve, reject) => {
    call((error, parts) => {
      if (error === null) resolve(codec.decode(Buffer.concat(parts!)));
      else reject(new CallRejection(error));
    });
  });
  return abortable(response, signal, () => signal!.reason);
}

function* eventsOf(large: LargeRevision): Generator<KvEvent | undefined> {
  yield* large.events();
  large.delivered();
}
