/**
 * gRPC calls on a bare HTTP/2 connection, for misbehavior that `EtcdClient` does not allow.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { gzipSync } from "node:zlib";
import { GrpcStatus } from "../../../src/transport/net/status.ts";

/** A call with one request message. */
export interface RawCall {
  readonly method: { readonly path: string; readonly requestStream: boolean };
  readonly message: Uint8Array;
  readonly token?: string;
  readonly compress?: boolean;
}

/** Runs `body` with a new connection, then destroys the connection. */
export async function withConnection<T>(
  endpoint: string,
  body: (session: ClientHttp2Session) => Promise<T>,
): Promise<T> {
  const session = connect(`http://${endpoint}`).on("error", () => {});
  try {
    return await body(session);
  } finally {
    session.destroy();
  }
}

/** Starts a call. Its response stays unread until the caller consumes the stream. */
export function startCall(session: ClientHttp2Session, call: RawCall): ClientHttp2Stream {
  const { method, message, token, compress = false } = call;
  const payload = compress ? gzipSync(message) : message;
  const frame = Buffer.alloc(5 + payload.length);
  frame[0] = Number(compress);
  frame.writeUInt32BE(payload.length, 1);
  frame.set(payload, 5);
  const stream = session.request({
    ":method": "POST",
    ":path": method.path,
    "content-type": "application/grpc",
    "te": "trailers",
    ...token === undefined ? {} : { token },
    ...compress ? { "grpc-encoding": "gzip" } : {},
  });
  stream.on("error", () => {}).pause();
  if (method.requestStream) stream.write(frame);
  else stream.end(frame);
  return stream;
}

/** Resolves with "OK" once a response starts, or with the status name of a rejected call. */
export function outcomeOf(stream: ClientHttp2Stream): Promise<string> {
  return new Promise((resolve) => {
    stream.once("close", () => resolve("CANCELLED")).once("response", (headers) => {
      const status = Number(headers["grpc-status"] ?? GrpcStatus.OK);
      resolve(Object.entries(GrpcStatus).find(([, code]) => code === status)?.[0] ?? "UNKNOWN");
    });
  });
}
