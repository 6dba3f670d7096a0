/**
 * Adapters that turn etcd API handlers and codecs into gRPC server methods.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import {
  CallRejection,
  GrpcStatus,
  type Method,
  type StreamCall,
  type StreamMethod,
} from "../../client_port/mod.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { Encoded } from "../protocol/codec.ts";
import type { DuplexHandler, ServeDuplex } from "./duplex.ts";
import type { MessageCodec } from "../protocol/methods.ts";
import { API_METHODS } from "../protocol/services.ts";

/** Pass-through encoder for handlers that encode their own responses. */
export const ENCODED = { encode: (chunks: Encoded): Encoded => chunks };

/** Pass-through encoder for streams that encode their own messages. */
export const RAW = { encode: (bytes: Uint8Array): Uint8Array => bytes };

/**
 * Decodes a request from a stream.
 *
 * @throws CallRejection if the message is malformed.
 */
export function readStreamed<Message>(codec: MessageCodec<Message>, bytes: Uint8Array): Message {
  try {
    return codec.decode(bytes);
  } catch (error) {
    const details = `grpc: cannot decode the request: ${(error as Error).message}`;
    throw new CallRejection({ code: GrpcStatus.INTERNAL, details });
  }
}

/** Size up to which a stream message may use the memory reserved for short responses. */
export const SHORT_MESSAGE_BYTES: number = 4 * 1024;

/** Time for which a method's streams may handle messages before they yield the event loop. */
const SLICE_MS = 5;

/** Minimum messages per time slice, so that a short pipeline is handled in one event loop turn. */
const SLICE_MESSAGES_MIN = 8;

/** Limits the time that buffered messages hold the event loop, across any number of streams. */
class TimeSlice {
  #spentMs = 0;
  #messages = 0;
  #next: Promise<void> | undefined;

  /** Records a handled message. Returns a promise to wait for if the slice is spent. */
  add(ms: number): Promise<void> | undefined {
    this.#spentMs += ms;
    this.#messages++;
    // A timer, because Deno rarely polls sockets while immediates are pending.
    this.#next ??= setTimeout(1).then(() => {
      this.#spentMs = this.#messages = 0;
      this.#next = undefined;
    });
    return this.#spentMs < SLICE_MS || this.#messages < SLICE_MESSAGES_MIN ? undefined : this.#next;
  }
}

/** Creates a bidirectional streaming method from a callback-based handler. */
export function duplexMethod(
  serve: ServeDuplex,
  authenticator: Authenticator,
): StreamMethod<Uint8Array, Uint8Array> {
  const slice = new TimeSlice();
  return { kind: "stream", decode: RAW.encode, encode: RAW.encode, handle: serveDuplex };

  function serveDuplex(call: StreamCall<Uint8Array, Uint8Array>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      /** Resolves when backpressure ends. Undefined while the stream is writable. */
      let drain: Promise<void> | undefined;
      let handler: DuplexHandler | undefined = undefined;
      const end = (error?: unknown): void => {
        if (isOver) return;
        isOver = true;
        if (error === undefined) resolve();
        else reject(error);
        handler?.closed?.();
      };
      /** Messages that wait for the end of an exclusive task. */
      let queued: Uint8Array[] | undefined;
      const blockUntil = (unblocked: Promise<unknown> | undefined): void => {
        drain ??= unblocked?.then(() => {
          drain = undefined;
          if (!isOver) handler?.drained?.();
        });
      };
      handler = serve({
        get caller() {
          return authenticator.ofStream(call);
        },
        get isFull() {
          return drain !== undefined;
        },
        send(message) {
          if (queued === undefined) blockUntil(call.send(message));
          else queued.push(message);
        },
        admit(bytes) {
          let [isAdmitted, wake] = [false, () => {}];
          call.whenCapacity(() => {
            isAdmitted = true;
            wake();
          }, bytes <= SHORT_MESSAGE_BYTES);
          if (!isAdmitted) blockUntil(new Promise<void>((resolve) => wake = resolve));
          return isAdmitted;
        },
        sendExclusively(task) {
          const messages: Uint8Array[] = queued = [];
          blockUntil(
            task(call).then(() => {
              queued = undefined;
              return Promise.all(messages.map((message) => call.send(message)));
            }, end),
          );
        },
        retain: (bytes) => call.retain(bytes),
        end: (status) => end(status && new CallRejection(status)),
      });
      call.signal.addEventListener("abort", () => end());
      const requests = call.requests[Symbol.asyncIterator]();
      // Unlike `for await`, a function per request does not retain it while the stream is idle.
      const readNext = async (handler: DuplexHandler): Promise<boolean> => {
        const { done, value: message } = await requests.next();
        if (done) return false;
        // Each request produces a response, so stop reading requests under backpressure.
        while (drain !== undefined) await drain;
        if (isOver) return false;
        const start = performance.now();
        const handled = handler.message(message);
        await slice.add(performance.now() - start);
        await handled;
        return true;
      };
      const readAll = async (handler: DuplexHandler): Promise<void> => {
        while (await readNext(handler));
        if (!isOver) handler.halfClosed?.();
      };
      readAll(handler).catch(end);
    });
  }
}

/** Makes the API's methods that have no handler fail immediately with `UNIMPLEMENTED`. */
export function addUnimplemented(methods: Map<string, Method>, server: string): void {
  for (const path of API_METHODS.keys()) {
    if (methods.has(path)) continue;
    const status = {
      code: GrpcStatus.UNIMPLEMENTED,
      details: `${server} does not implement ${path}`,
    };
    const handle = () => Promise.reject(new CallRejection(status));
    methods.set(path, { kind: "stream", decode: () => undefined, ...RAW, handle });
  }
}
