/**
 * Server-side state of a client connection: resource usage, in-flight calls and keepalive.
 *
 * A connection owns every charge of its calls. When it closes, it ends them and releases what they
 * still hold, whichever events the runtime delivers for their streams.
 *
 * @module
 */

import { constants, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import type { TLSSocket } from "node:tls";
import { type Budget, ChurnMap, type ServerTls, Share } from "../../api/internal.ts";
import { PIPELINED_REQUESTS_MAX } from "./admission.ts";
import type { Traffic } from "./call_counts.ts";
import type { CheckedLimits } from "./limits.ts";
import { ReceiveWindow } from "./receive_window.ts";
import { ResponseAccount, type ResponseBudget } from "./response_budget.ts";
import { WriteThrottle } from "./write_throttle.ts";
import type { StatusError } from "../base/grpc_status.ts";

/** Server-wide resource budgets. */
export interface Budgets {
  readonly connections: Budget;
  /** Call slots. */
  readonly streams: Budget;
  /** Requests that were refused a slot and are still open. */
  readonly refused: Budget;
  readonly requests: Budget;
  /** Request data that is waiting for admission, for `requests` or for its handler. */
  readonly backlog: Budget;
  readonly responses: ResponseBudget;
  /** Monitoring responses that did not wait for `responses`. */
  readonly overdrafts: Budget;
  readonly watches: Budget;
}

/** Server state that all connections share. */
export interface ServerContext {
  readonly limits: CheckedLimits;
  readonly budgets: Budgets;
  /** Counters of bytes received and sent. */
  readonly traffic: Traffic;
  /** Called with the reason when a connection exceeds a limit. */
  readonly onLimitExceeded: (reason: string) => void;
  /** Maps a handler's error to a gRPC status. */
  readonly statusOf: (error: unknown) => StatusError;
}

/** Usage of each budget by one connection or one client address. */
export type Shares = Readonly<Record<keyof Budgets | "reserve", Share>>;

/** Creates usage counters for an address, or for a connection if `address` is given. */
export function newShares(address?: Shares): Shares {
  return {
    connections: new Share(address?.connections),
    streams: new Share(address?.streams),
    refused: new Share(address?.refused),
    requests: new Share(address?.requests),
    backlog: new Share(address?.backlog),
    responses: new Share(address?.responses),
    reserve: new Share(address?.reserve),
    overdrafts: new Share(address?.overdrafts),
    watches: new Share(address?.watches),
  };
}

/** A call whose timeouts are driven by the server's periodic tick. */
export interface TimedCall {
  /** Whether a handler is computing the call's only response. A shutdown waits longer for those. */
  readonly isHandling?: boolean;
  /** Advances the call's timeouts, and ends the call if one has expired. */
  tick(tickMs: number): void;
  /** Fails the call with `status`, unless it has already ended. */
  reject(status: StatusError): void;
  /** Ends the call because its stream or its connection has closed. Idempotent. */
  close(): void;
}

/** Budgets in which a charge can outlive its call. */
type Deferrable = "requests" | "streams";

/** Bytes that may be sent before the server confirms their receipt with a ping. */
const UNCONFIRMED_BYTES_MAX = 64 * 1024;

/** Approximate memory overhead of each write in a socket's buffer, in bytes. */
const SOCKET_WRITE_BYTES = 200;

/** Undocumented properties of a socket that show its unsent data. */
interface SocketBuffers {
  readonly writableBuffer?: readonly unknown[];
  readonly _handle?: { readonly writeQueueSize?: number } | null;
}

/** An accepted client connection. */
export class Connection {
  readonly limits: CheckedLimits;
  /** Client address and port. */
  readonly peer: string;
  /** In-flight calls. */
  readonly calls = new ChurnMap<TimedCall, TimedCall>();
  /** This connection's usage of the server's budgets. */
  readonly shares: Shares;
  /** Memory of the responses that the client has not read yet. */
  readonly responses: ResponseAccount;
  /** DER-encoded client certificate. */
  certificate: Uint8Array | undefined;
  /** Flow control of request streams. Undefined for HTTP/1. */
  window: ReceiveWindow | undefined;
  /** Reason why the client certificate was rejected, if it was. */
  rejection: string | undefined;
  /** Maps a handler's error to a gRPC status. */
  readonly statusOf: (error: unknown) => StatusError;
  readonly #budgets: Budgets;
  readonly #traffic: Traffic;
  readonly #onLimitExceeded: (reason: string) => void;
  #socket: Socket;
  #session: ServerHttp2Session | undefined;
  #writes: WriteThrottle | undefined;
  /** Time without an active request. Not tracked for HTTP/2 connections. */
  #idleMs = 0;
  #isHttp1 = false;
  #isClosing = false;
  /** Functions that start the unanswered HTTP/1 requests. The first one has been called. */
  readonly #pipeline: (() => void)[] = [];
  /** Charges of ended calls whose handlers still run. */
  readonly #deferred = { requests: 0, streams: 0 };
  /** Time since data was last received from the client. */
  #silentMs = 0;
  #bytesRead = 0;
  /** Age of the outstanding ping, if any. */
  #pingMs: number | undefined;
  /** Sent bytes whose receipt no ping has confirmed yet. */
  #unconfirmedBytes = 0;
  /** Unconfirmed bytes that are still charged to the response budget. */
  #heldBytes = 0;
  /** Memory of the socket's write buffer beyond the charges of the calls. */
  #socketBytes = 0;
  #isDestroyed = false;
  #isReleased = false;
  #resets = 0;

  constructor(socket: Socket, address: Shares, server: ServerContext) {
    const { limits, budgets, traffic, onLimitExceeded, statusOf } = server;
    this.#traffic = traffic;
    this.#socket = socket;
    this.#budgets = budgets;
    this.#onLimitExceeded = onLimitExceeded;
    this.peer = peerOf(socket);
    this.limits = limits;
    this.statusOf = statusOf;
    this.shares = newShares(address);
    const { responses, reserve } = this.shares;
    this.responses = new ResponseAccount(budgets.responses, responses, reserve, () => {
      this.#reject(`left ${responses.used} bytes unread while response memory was exhausted`);
    });
    budgets.connections.take(this.shares.connections, 1);
  }

  /** Switches to the TLS socket after the handshake and checks the client certificate. */
  attachTls(socket: Socket, { checkClient: check, certificateUsers = true }: ServerTls): void {
    this.#socket = socket;
    if (check === undefined) return;
    const certificate = (socket as Partial<TLSSocket> & Socket).getPeerCertificate?.()?.raw;
    if (certificateUsers) this.certificate = certificate;
    this.rejection = certificate === undefined
      ? "no client certificate was presented"
      : check(certificate);
  }

  /** Marks the connection as HTTP/1. */
  startHttp1(): void {
    this.#isHttp1 = true;
    this.#idleMs = 0;
  }

  /** Attaches the connection's HTTP/2 session. */
  startHttp2(session: ServerHttp2Session): void {
    this.#session = session;
    this.window = new ReceiveWindow(session);
    this.#writes = WriteThrottle.of(this.#socket);
  }

  /** Makes writes to `stream` complete only after HTTP/2 flow control has let them through. */
  throttleWrites(stream: ServerHttp2Stream): void {
    this.#writes?.throttle(stream);
  }

  /**
   * Calls `start` once the earlier HTTP/1 requests are answered. Closes the connection if too many
   * are waiting.
   */
  enqueueHttp1(start: () => void): void {
    const count = this.#pipeline.push(start);
    if (count === 1) start();
    else if (count > PIPELINED_REQUESTS_MAX) {
      this.#reject(`pipelined more than ${PIPELINED_REQUESTS_MAX} requests`);
    }
  }

  /** Starts the next HTTP/1 request after a response has ended. */
  dequeueHttp1(): void {
    this.#pipeline.shift();
    this.#idleMs = 0;
    if (this.#isClosing) this.destroy();
    else if (!this.isClosed) this.#pipeline[0]?.();
  }

  /** Whether `close` was called. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Whether the connection can no longer carry a response. */
  get isClosed(): boolean {
    return this.#isReleased || this.#isDestroyed || this.#socket.destroyed;
  }

  /** Acquires call slots, or returns false if too few are available. */
  takeSlots(slots: number): boolean {
    const { streams } = this.#budgets;
    if (!streams.hasCapacity(this.shares.streams, slots)) return false;
    streams.take(this.shares.streams, slots);
    return true;
  }

  /** Releases call slots. */
  releaseSlots(slots: number): void {
    this.#budgets.streams.release(this.shares.streams, slots);
  }

  /**
   * Counts a refused request until its response closes. If too many are open, closes the connection
   * and returns false.
   */
  trackRefusal(response: Writable): boolean {
    const { refused } = this.#budgets;
    if (!refused.hasCapacity(this.shares.refused, 1)) {
      this.#reject("kept sending calls that were refused");
      return false;
    }
    refused.take(this.shares.refused, 1);
    response.once("close", () => refused.release(this.shares.refused, 1));
    return true;
  }

  /** Lets one response exceed the budget, if few others do. Returns the function that ends this. */
  takeOverdraft(): (() => void) | undefined {
    const { overdrafts } = this.#budgets;
    if (!overdrafts.hasCapacity(this.shares.overdrafts, 1)) return undefined;
    overdrafts.take(this.shares.overdrafts, 1);
    return () => overdrafts.release(this.shares.overdrafts, 1);
  }

  /** Calls `run` once the request budget has capacity for `bytes`. */
  whenRequestFits(bytes: number, run: () => void, isOver: () => boolean): void {
    this.#budgets.requests.whenCapacity(this.shares.requests, bytes, run, isOver);
  }

  /** Whether the request budget has capacity for `bytes`. */
  requestFits(bytes: number): boolean {
    return this.#budgets.requests.hasCapacity(this.shares.requests, bytes);
  }

  /** Charges received bytes to the request budget. */
  takeRequest(bytes: number): void {
    this.#traffic.receivedBytes += bytes;
    this.holdRequest(bytes);
  }

  /** Charges decompressed bytes to the request budget without counting them as traffic. */
  holdRequest(bytes: number): void {
    this.#budgets.requests.take(this.shares.requests, bytes);
  }

  /** Grows or shrinks the connection's backlog by `bytes`. Returns false if they do not fit. */
  resizeBacklog(bytes: number): boolean {
    const { backlog } = this.#budgets;
    if (bytes > 0 && !backlog.hasCapacity(this.shares.backlog, bytes)) {
      const text = `rejected a call from ${this.peer}: ${backlog.used} request bytes are waiting`;
      this.#onLimitExceeded(text);
      return false;
    }
    backlog.take(this.shares.backlog, bytes);
    return true;
  }

  /** Returns bytes to the request budget. */
  releaseRequest(bytes: number): void {
    this.#budgets.requests.release(this.shares.requests, bytes);
  }

  /**
   * Keeps a charge of a cancelled call while its handler may still hold the memory, even if the
   * connection closes. Returns a function that releases it. Handlers need not respond to a
   * cancelled call, so it is also released after `receiveTimeoutMs`.
   */
  deferRelease(name: Deferrable, amount: number): () => void {
    if (this.#isReleased) return () => {};
    this.#deferred[name] += amount;
    const release = (): void => {
      clearTimeout(timer);
      const held = amount;
      amount = 0;
      this.#deferred[name] -= held;
      const share = this.shares[name];
      this.#budgets[name].release(share.isClosed ? share.address! : share, held);
    };
    const timer = setTimeout(release, this.limits.receiveTimeoutMs).unref();
    return release;
  }

  /** See `StreamCall.retain`. */
  retain(bytes: number): boolean {
    const { watches } = this.#budgets;
    if (bytes > 0 && !watches.hasCapacity(this.shares.watches, bytes)) return false;
    watches.take(this.shares.watches, bytes);
    return true;
  }

  /** Charges outgoing bytes to the response budget and counts them as traffic. */
  takeResponse(bytes: number): void {
    this.#traffic.sentBytes += bytes;
    this.responses.take(bytes);
  }

  /**
   * Accounts for a completed write. Some runtimes report completion while the data is still
   * buffered, so large amounts stay charged until the client acknowledges a subsequent ping.
   */
  responseWritten(bytes: number): void {
    if (this.#isReleased) return;
    this.#unconfirmedBytes += bytes;
    if (this.#unconfirmedBytes <= UNCONFIRMED_BYTES_MAX) return this.responses.release(bytes);
    this.#heldBytes += bytes;
    if (this.#pingMs === undefined) this.#ping();
  }

  /**
   * Counts a stream if it was reset, and closes the connection on a flood. Bursts are allowed, because
   * clients legitimately cancel many calls when the server is slow.
   */
  countReset({ rstCode }: ServerHttp2Stream): void {
    if (rstCode === constants.NGHTTP2_NO_ERROR || this.isClosed) return;
    this.#resets++;
    const { resetsMax } = this.limits;
    if (this.#resets > resetsMax) this.#reject(`cancelled more than ${resetsMax} calls in a burst`);
  }

  /** Advances the timeouts of the connection and its calls by one server tick. */
  tick(tickMs: number): void {
    this.#resets = Math.max(0, this.#resets - this.limits.resetsPerSecondMax * tickMs / 1000);
    for (const call of this.calls.values()) call.tick(tickMs);
    if (this.#session === undefined) this.#tickIdle(tickMs);
    else this.#tickSession(tickMs);
  }

  #tickIdle(tickMs: number): void {
    if (this.#pipeline.length > 0) return;
    this.#idleMs += tickMs;
    const { firstByteTimeoutMs, receiveTimeoutMs } = this.limits;
    if (this.#idleMs >= (this.#isHttp1 ? receiveTimeoutMs : firstByteTimeoutMs)) this.destroy();
  }

  #tickSession(tickMs: number): void {
    this.window!.tick();
    this.#chargeSocket();
    const { bytesRead } = this.#socket;
    this.#silentMs = bytesRead === this.#bytesRead ? this.#silentMs + tickMs : 0;
    this.#bytesRead = bytesRead;
    const { keepaliveMs, keepaliveTimeoutMs, sendTimeoutMs } = this.limits;
    if (this.#pingMs === undefined) {
      if (this.#silentMs >= keepaliveMs) this.#ping();
      return;
    }
    this.#pingMs += tickMs;
    if (Math.min(this.#pingMs, this.#silentMs) >= keepaliveTimeoutMs) this.destroy();
    else if (this.#pingMs >= sendTimeoutMs) {
      this.#reject(`did not read its responses within ${sendTimeoutMs} ms`);
    }
  }

  /**
   * Charges frames that have outlived their streams, such as responses without a body. Deno and Bun
   * leave them in the socket's buffer, which grows for as long as the client does not read. Node
   * passes them straight to the native handle.
   */
  #chargeSocket(): void {
    const { responses } = this;
    const { writableLength, writableBuffer, _handle } = this.#socket as Socket & SocketBuffers;
    const queued = Math.max(writableLength, _handle?.writeQueueSize ?? 0);
    if (queued === 0 && this.#socketBytes === 0) return;
    const buffered = queued + (writableBuffer?.length ?? 0) * SOCKET_WRITE_BYTES;
    const growth = Math.max(-this.#socketBytes, buffered - responses.used);
    this.#socketBytes += growth;
    if (growth > 0) responses.take(growth);
    else responses.release(-growth);
    // These frames are not subject to backpressure, so only a disconnect stops their growth.
    if (this.#socketBytes > responses.used / 2 && responses.isStalled && !responses.hasCapacity()) {
      this.#reject(`left ${responses.used} bytes unread while response memory was exhausted`);
    }
  }

  #ping(): void {
    const unconfirmed = this.#unconfirmedBytes;
    const held = this.#heldBytes;
    this.#pingMs = 0;
    // Defer the ping: during a stream callback, Deno is still processing the session's data.
    setImmediate(() => {
      if (this.#session!.destroyed) return;
      this.#session!.ping((error) => {
        if (error === null || error === undefined) this.#onPingAck(unconfirmed, held);
      });
    });
  }

  #onPingAck(unconfirmed: number, held: number): void {
    if (this.#isReleased) return;
    this.#pingMs = undefined;
    this.#silentMs = 0;
    this.#unconfirmedBytes -= unconfirmed;
    this.#heldBytes -= held;
    this.responses.release(held);
    if (this.#heldBytes > 0) this.#ping();
  }

  #reject(violation: string): void {
    this.#onLimitExceeded(`closed the connection from ${this.peer}: the client ${violation}`);
    this.destroy();
  }

  /** Closes the connection gracefully: in-flight calls finish, and no new calls start. */
  close(): void {
    this.#isClosing = true;
    if (this.#session !== undefined) this.#session.close();
    else if (this.#pipeline.length === 0) this.destroy();
  }

  /** Closes the connection without waiting for its calls. */
  destroy(): void {
    const session = this.#session;
    if (session === undefined) return void this.#socket.destroy();
    this.#isDestroyed = true;
    // Deferred to avoid an abort in `node:http2` on Node 22.
    setImmediate(() => {
      session.destroy();
      this.#socket.destroy();
    });
  }

  /** Ends the calls of the closed connection and releases all of its charges. */
  release(): void {
    this.#socket.destroy();
    this.#pipeline.length = 0;
    for (const call of [...this.calls.values()]) call.close();
    this.#isReleased = true;
    const { responses: _, ...budgets } = this.#budgets;
    // The client's address inherits the charges of handlers that are still running.
    for (const name of ["requests", "streams"] as const) {
      budgets[name].take(this.shares[name].address!, this.#deferred[name]);
    }
    for (const [name, budget] of Object.entries(budgets)) {
      budget.close(this.shares[name as keyof Budgets]);
    }
    this.responses.close();
  }
}

/** Returns a socket's remote `address:port`. */
function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
