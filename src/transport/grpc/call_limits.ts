/**
 * Limits on inbound calls that depend on whether the peer is a member that has completed the
 * handshake. All other calls share one small budget for the data that grpc-js buffers for them.
 *
 * A grpc-js server has one message size limit, does not report when it is exceeded, and has no
 * option for the flow-control window. This interceptor therefore reads one private field of
 * grpc-js, the call's HTTP/2 stream. `tests/transport/grpc/limits_test.ts` covers each use of it.
 *
 * @module
 */

import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import { Buffer } from "node:buffer";
import type { Http2Session, ServerHttp2Stream } from "node:http2";
import { clearTimeout, setTimeout } from "node:timers";
import { Budget, PIECE_BYTES, Share } from "../net/budget.ts";
import type { StatusError } from "../net/status.ts";
import { ASK_BYTES_MAX } from "../wire/mod.ts";
import { nameOf } from "./admission.ts";
import type { Context } from "./context.ts";
import { receiveBytesMax } from "./options.ts";

/** Maximum size of a call's first message: a request, and a hello with all its features. */
export const FIRST_MESSAGE_BYTES_MAX: number = ASK_BYTES_MAX + 16 * 1024;

/** Maximum bytes of a call before its handshake completes, including messages behind the hello. */
export const HANDSHAKE_BYTES_MAX: number = 2 * FIRST_MESSAGE_BYTES_MAX;

/** Memory for the buffered data of all calls before their handshake, and of non-members. */
export const HANDSHAKES_BYTES_MAX: number = 16 * 1024 * 1024;

/** Maximum size of the header names and values of a call. */
export const PEER_HEADER_BYTES_MAX = 4096;

/** Size up to which a whole first message is admitted even if the budget is exhausted. */
const SHORT_HELLO_BYTES = 4096;

/** The default and the maximum flow-control window of HTTP/2 (RFC 9113, section 6.9). */
const WINDOW_BYTES_DEFAULT = 65_535;
const WINDOW_BYTES_MAX = 2 ** 31 - 1;

const METERS = new WeakMap<Metadata, MessageMeter>();

/** Returns the meter of a call. grpc-js itself shows a handler only complete messages. */
export function meterOf(call: { readonly metadata: Metadata }): MessageMeter {
  return METERS.get(call.metadata)!;
}

/** Returns the interceptor. It must be the server's first. */
export function callLimits(context: Context): ServerInterceptor {
  const { options, slots } = context;
  const budget = new HandshakeBudget();
  const widened = new WeakSet<Http2Session>();
  return (method, call) => {
    const { stream } = call as unknown as { stream: ServerHttp2Stream };
    const peer = call.getPeer();
    const isMember = (): boolean => {
      const nodeId = slots.nodeOf(peer);
      return nodeId !== undefined && context.isMember(nodeId);
    };
    const meter = new MessageMeter(receiveBytesMax(options), isMember);
    const charge = budget.open(peer);
    const reject = (violation: StatusError): void => {
      stream.off("data", inspect);
      charge.release();
      const isOversized = violation.code === status.RESOURCE_EXHAUSTED;
      const counter = isOversized ? "rejectedOversized" : "rejectedMalformed";
      context.recordRejection(
        counter,
        nameOf(context, slots.nodeOf(peer), peer),
        violation.details,
      );
      call.sendStatus(violation);
    };
    const inspect = (chunk: Buffer): void => {
      const { messages } = meter;
      const violation = meter.check(chunk);
      if (violation !== undefined) return reject(violation);
      if (meter.isAccepted) {
        meter.onChunk?.();
        // An accepted stream consumes each message as soon as it is complete. Keeping the charge
        // would exhaust the budget with memory that is already free.
        if (meter.messages > messages) charge.release();
        if (meter.isAtBoundary || isMember()) return;
      }
      // A flood of unfinished handshakes can exhaust the budget. A short, complete hello is exempt,
      // or no member could connect meanwhile.
      const isShortHello = meter.isAtBoundary && meter.messages === 1 &&
        meter.receivedBytes <= SHORT_HELLO_BYTES;
      if (isShortHello || charge.add(chunk)) return;
      reject({ code: status.RESOURCE_EXHAUSTED, details: "too many unfinished handshakes" });
    };
    stream.once("close", charge.release);
    // Inspect a chunk before grpc-js does, or it would be buffered before the limits apply. grpc-js
    // discards the data of a call that has ended.
    stream.prependListener("data", inspect);

    // A unary handler starts only when its request is complete. Without this timer, a caller that
    // never completes it would keep the call open.
    const timer = method.requestStream ? undefined : setTimeout(() => {
      const details = `no request within ${options.connectTimeoutMs} ms`;
      call.sendStatus({ code: status.DEADLINE_EXCEEDED, details });
    }, options.connectTimeoutMs);

    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata(metadata, next) {
            METERS.set(metadata, meter);
            const bytes = Object.entries(metadata.toJSON()).flat(2)
              .reduce((sum, { length }) => sum + length, 0);
            if (bytes <= PEER_HEADER_BYTES_MAX) return next(metadata);
            const details = `the headers are too large: ${bytes} of ${PEER_HEADER_BYTES_MAX} bytes`;
            reject({ code: status.RESOURCE_EXHAUSTED, details });
          },
          onReceiveHalfClose(next) {
            clearTimeout(timer);
            next();
          },
          onCancel() {
            clearTimeout(timer);
            stream.off("data", inspect);
            charge.release();
          },
        }),
      // Headers precede the first response of a stream, which is the welcome.
      sendMetadata(metadata, next) {
        meter.isAccepted = method.requestStream;
        charge.release();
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

/** The part of a {@linkcode HandshakeBudget} that one call uses. */
interface Charge {
  /** Charges a buffered chunk, or returns false if it does not fit. */
  add(chunk: Uint8Array): boolean;
  /** Releases all chunks. */
  release(): void;
}

/** Shares {@linkcode HANDSHAKES_BYTES_MAX} fairly between source addresses. */
export class HandshakeBudget {
  readonly #budget = new Budget(HANDSHAKES_BYTES_MAX);
  /** Shares of the addresses that have a charge. */
  readonly #shares = new Map<string, Share>();

  /** Starts accounting for a call from `peer` (`address:port`). */
  open(peer: string): Charge {
    const address = peer.replace(/:\d+$/, "");
    let charged = 0;
    let lastBuffer: ArrayBufferLike | undefined;
    return {
      add: ({ buffer }) => {
        // A chunk is a view, which retains the whole buffer of its socket read. Charging its length
        // would let small chunks hold far more memory than the budget.
        const bytes = PIECE_BYTES + (buffer === lastBuffer ? 0 : buffer.byteLength);
        const share = this.#shares.get(address) ?? new Share();
        if (!this.#budget.hasCapacity(share, bytes)) return false;
        this.#shares.set(address, share);
        this.#budget.take(share, bytes);
        charged += bytes;
        lastBuffer = buffer;
        return true;
      },
      release: () => {
        if (charged === 0) return;
        const share = this.#shares.get(address)!;
        this.#budget.release(share, charged);
        if (share.used === 0) this.#shares.delete(address);
        [charged, lastBuffer] = [0, undefined];
      },
    };
  }
}

/** Widens the stream and connection windows. The default allows only 64 KiB per round trip. */
function widenWindow(session: Http2Session, windowBytes: number): void {
  if (session.destroyed || windowBytes <= WINDOW_BYTES_DEFAULT) return;
  // HTTP/2 returns credit only once half of its window is used. With equal windows, a distant sender
  // would stall at half of `windowBytes` per round trip.
  const initialWindowSize = Math.min(2 * windowBytes, WINDOW_BYTES_MAX);
  session.settings({ initialWindowSize });
  session.setLocalWindowSize(initialWindowSize);
}

/** Checks the length prefixes of a call's messages without buffering the messages. */
export class MessageMeter {
  /** Whether the handshake is complete. */
  isAccepted = false;
  /** Called when bytes arrive after the handshake. */
  onChunk: (() => void) | undefined;
  readonly #messageBytesMax: number;
  readonly #isMember: () => boolean;
  /** The compression flag and the 32-bit length. */
  readonly #prefix = Buffer.alloc(5);
  #prefixes = 0;
  /** Stream offset of the first message whose prefix is incomplete. */
  #prefixOffset = 0;
  #receivedBytes = 0;
  /** Stream offset after the last complete prefix. */
  #messageOffset = 0;

  /**
   * @param messageBytesMax Maximum size of each message after the first.
   * @param isMember Whether the sender is a member now. If not, the first message's limit remains.
   */
  constructor(messageBytesMax: number, isMember: () => boolean = () => true) {
    this.#messageBytesMax = messageBytesMax;
    this.#isMember = isMember;
  }

  /** Total size of the chunks so far. */
  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** Number of complete messages. */
  get messages(): number {
    return this.#prefixes - (this.#prefixOffset > this.#receivedBytes ? 1 : 0);
  }

  /** Bytes that have arrived of an incomplete message. */
  get partialBytes(): number {
    return this.#prefixOffset > this.#receivedBytes ? this.#receivedBytes - this.#messageOffset : 0;
  }

  /** Whether no message is incomplete. */
  get isAtBoundary(): boolean {
    return this.#prefixOffset === this.#receivedBytes;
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
      const max = this.#prefixes === 0 ? FIRST_MESSAGE_BYTES_MAX : this.#messageBytesMax;
      if (length > max) {
        const details = `a message is larger than max: ${length} of ${max} bytes`;
        return { code: status.RESOURCE_EXHAUSTED, details };
      }
      if (length > FIRST_MESSAGE_BYTES_MAX && !this.#isMember()) {
        const details = `the sender is not a known member, so its message is too large: ` +
          `${length} of ${FIRST_MESSAGE_BYTES_MAX} bytes`;
        return { code: status.RESOURCE_EXHAUSTED, details };
      }
      this.#messageOffset = this.#prefixOffset + prefix.length;
      this.#prefixOffset = this.#messageOffset + length;
      this.#prefixes++;
    }
    return undefined;
  }
}
