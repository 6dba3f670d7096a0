/**
 * Methods of the etcd API as the gRPC server takes them, with the codecs of this room on either side.
 *
 * @module
 */

import {
  type Call,
  CallRejection,
  GrpcStatus,
  type Respond,
  type StreamCall,
  type StreamMethod,
  type UnaryMethod,
} from "../../grpc/mod.ts";
import type { Callers } from "../auth/authenticator.ts";
import type { Encoded } from "../api/codec.ts";
import type { DuplexHandler, ServeDuplex } from "./duplex.ts";
import type { ApiMethod, MessageCodec } from "../api/methods.ts";

/** Encoder of a method's responses. */
export interface ResponseEncoder<Response> {
  readonly encode: (response: Response) => Uint8Array | Encoded;
}

/** Pass-through encoder for handlers that encode their own responses. */
export const ENCODED: ResponseEncoder<Encoded> = { encode: (chunks) => chunks };

/** Registers a method whose handler answers with {@linkcode Encoded} responses. */
export type AddMethod = <Request>(
  method: Pick<ApiMethod<Request, unknown>, "path" | "request">,
  handle: (request: Request, call: Call, respond: Respond<Encoded>) => void,
) => void;

/** A method that takes one message and answers with one. */
export function unaryMethod<Request, Response>(
  request: MessageCodec<Request>,
  response: ResponseEncoder<Response>,
  handle: (request: Request, call: Call, respond: Respond<Response>) => void,
): UnaryMethod<Request, Response> {
  return {
    kind: "unary",
    decode: (bytes) => request.decode(bytes),
    encode: (message) => response.encode(message),
    handle,
  };
}

/** Reads what a client sent on a stream. @throws CallRejection when it is no such message. */
export function readStreamed<Message>(codec: MessageCodec<Message>, bytes: Uint8Array): Message {
  try {
    return codec.decode(bytes);
  } catch (error) {
    const details = `grpc: the request cannot be read: ${(error as Error).message}`;
    throw new CallRejection({ code: GrpcStatus.INTERNAL, details });
  }
}

const sameBytes = (message: Uint8Array): Uint8Array => message;

/** A method whose two sides stream, served by a handler that is told what happens. */
export function duplexMethod(
  serve: ServeDuplex,
  callers: Callers,
): StreamMethod<Uint8Array, Uint8Array> {
  return { kind: "stream", decode: sameBytes, encode: sameBytes, handle: serveDuplex };

  function serveDuplex(call: StreamCall<Uint8Array, Uint8Array>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      /** Resolves when there is room; undefined while there is. */
      let room: Promise<void> | undefined;
      let handler: DuplexHandler | undefined = undefined;
      const end = (error?: unknown): void => {
        if (isOver) return;
        isOver = true;
        if (error === undefined) resolve();
        else reject(error);
        handler?.closed();
      };
      handler = serve({
        get caller() {
          return callers.ofStream(call);
        },
        get isFull() {
          return room !== undefined;
        },
        metadata: (name) => call.metadata[name]?.toString(),
        send(message) {
          const sent = call.send(message);
          if (sent === undefined) return;
          room ??= sent.then(() => {
            room = undefined;
            if (!isOver) handler?.drained();
          });
        },
        end: (status) => end(status && new CallRejection(status)),
      });
      call.signal.addEventListener("abort", () => end());
      const readAll = async (handler: DuplexHandler): Promise<void> => {
        for await (const message of call.requests) {
          // Who does not take its responses is not asked for more requests: each has a response.
          while (room !== undefined) await room;
          if (isOver) return;
          handler.message(message);
        }
        if (!isOver) handler.halfClosed();
      };
      readAll(handler).catch(end);
    });
  }
}

/** A method that is not served yet, and says so at once. */
export function unimplementedMethod(path: string): StreamMethod<undefined, Uint8Array> {
  const details = `flaredb does not serve ${path} yet`;
  return {
    kind: "stream",
    decode: () => undefined,
    encode: (response) => response,
    handle: () => {
      throw new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
    },
  };
}
