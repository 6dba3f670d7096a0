/**
 * Limits on inbound calls that depend on whether the peer has completed the handshake.
 *
 * A grpc-js server has one message size limit, does not report when it is exceeded, and has no
 * option for the flow-control window. This interceptor therefore reads one private field of
 * grpc-js, the call's HTTP/2 stream. `tests/transport/grpc/limits_test.ts` covers each use of it.
 *
 * @module
 */

import { ServerInterceptingCall, type ServerInterceptor, status } from "@grpc/grpc-js";
import { Buffer } from "node:buffer";
import type { Http2Session, ServerHttp2Stream } from "node:http2";
import { clearTimeout, setTimeout } from "node:timers";
import type { StatusError } from "../../grpc/status.ts";
import { ASK_BYTES_MAX } from "../../wire/mod.ts";
import { type CheckedOptions, receiveBytesMax } from "./options.ts";

/** Maximum size of a call's first message: a request, and a hello with all its features. */
export const FIRST_MESSAGE_BYTES_MAX: number = ASK_BYTES_MAX + 16 * 1024;

/** Maximum bytes of a call before its handshake completes, including messages behind the hello. */
export const HANDSHAKE_BYTES_MAX: number = 2 * FIRST_MESSAGE_BYTES_MAX;

/** The default and the maximum flow-control window of HTTP/2 (RFC 9113, section 6.9). */
const WINDOW_BYTES_DEFAULT = 65_535;
const WINDOW_BYTES_MAX = 2 ** 31 - 1;

/** Called when a call from `peer` (`address:port`) is rejected for the data it sent. */
export type LimitListener = (peer: string, status: StatusError) => void;

/** Returns the interceptor. It must be the server's first. */
export function callLimits(options: CheckedOptions, onRejected: LimitListener): ServerInterceptor {
  const widened = new WeakSet<Http2Session>();
  return (method, call) => {
    const { stream } = call as unknown as { stream: ServerHttp2Stream };
    const meter = new MessageMeter(receiveBytesMax(options));
    const inspect = (chunk: Buffer): void => {
      const violation = meter.check(chunk);
      if (violation === undefined) return;
      stream.off("data", inspect);
      onRejected(call.getPeer(), violation);
      call.sendStatus(violation);
    };
    // Runs before grpc-js buffers the chunk. It discards the data of a call that has ended.
    stream.prependListener("data", inspect);

    // A unary handler starts only when its request is complete, so it cannot time that itself.
    const timer = method.requestStream ? undefined : setTimeout(() => {
      const details = `no request within ${options.connectTimeoutMs} ms`;
      call.sendStatus({ code: status.DEADLINE_EXCEEDED, details });
    }, options.connectTimeoutMs);

    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveHalfClose(next) {
            clearTimeout(timer);
            next();
          },
          onCancel() {
            clearTimeout(timer);
            stream.off("data", inspect);
          },
        }),
      // Headers precede the first response of a stream, which is the welcome.
      sendMetadata(metadata, next) {
        meter.isAccepted = method.requestStream;
        const { session } = stream;
        if (meter.isAccepted && session !== undefined && !widened.has(session)) {
          widened.add(session);
          widenWindow(session, options.windowBytes);
        }
        next(metadata);
      },
      // Details may quote the peer, and must be well-formed Unicode.
      sendStatus: (result, next) =>
        next({ ...result, details: Buffer.from(result.details).toString() }),
    });
  };
}

/** Widens the stream and connection windows. The default allows only 64 KiB per round trip. */
function widenWindow(session: Http2Session, windowBytes: number): void {
  if (session.destroyed || windowBytes <= WINDOW_BYTES_DEFAULT) return;
  const initialWindowSize = Math.min(windowBytes, WINDOW_BYTES_MAX);
  session.settings({ initialWindowSize });
  session.setLocalWindowSize(initialWindowSize);
}

/** Checks the length prefixes of a call's messages without buffering the messages. */
export class MessageMeter {
  /** Whether the handshake is complete. */
  isAccepted = false;
  readonly #messageBytesMax: number;
  /** The compression flag and the 32-bit length. */
  readonly #prefix = Buffer.alloc(5);
  #nextMessageBytesMax = FIRST_MESSAGE_BYTES_MAX;
  /** Stream offset of the first message whose prefix is incomplete. */
  #prefixOffset = 0;
  #receivedBytes = 0;

  /** @param messageBytesMax Maximum size of each message after the first. */
  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /** Accounts for the next chunk. Returns the status to end the call with if it breaks a limit. */
  check(chunk: Buffer): StatusError | undefined {
    const chunkOffset = this.#receivedBytes;
    this.#receivedBytes += chunk.length;
    if (!this.isAccepted && this.#receivedBytes > HANDSHAKE_BYTES_MAX) {
      const details = `more than ${HANDSHAKE_BYTES_MAX} bytes before the handshake completed`;
      return { code: status.RESOURCE_EXHAUSTED, details };
    }
    const prefix = this.#prefix;
    while (this.#prefixOffset < this.#receivedBytes) {
      // Negative if the prefix began in an earlier chunk.
      const start = this.#prefixOffset - chunkOffset;
      chunk.copy(prefix, Math.max(-start, 0), Math.max(start, 0));
      if (start + prefix.length > chunk.length) break;
      if (prefix[0] !== 0) {
        return { code: status.UNIMPLEMENTED, details: "compressed messages are not supported" };
      }
      const length = prefix.readUInt32BE(1);
      const max = this.#nextMessageBytesMax;
      if (length > max) {
        const details = `a message is larger than max: ${length} of ${max} bytes`;
        return { code: status.RESOURCE_EXHAUSTED, details };
      }
      this.#prefixOffset += prefix.length + length;
      this.#nextMessageBytesMax = this.#messageBytesMax;
    }
    return undefined;
  }
}
