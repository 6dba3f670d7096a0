/**
 * One connection of a client: what it holds of the budgets, its calls under way, and whether the client
 * is still there.
 *
 * @module
 */

import { constants, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { setImmediate } from "node:timers";
import type { TLSSocket } from "node:tls";
import { ChurnMap } from "../../base/churn_map.ts";
import type { ClientCheck } from "../../tls/mod.ts";
import { type Budget, Share } from "./budget.ts";
import type { Traffic } from "./call_counts.ts";
import type { CheckedLimits } from "./limits.ts";
import { PacedWrites } from "./write_throttle.ts";
import type { StatusError } from "../status.ts";

/** What all connections share. */
export interface Budgets {
  readonly connections: Budget;
  readonly streams: Budget;
  readonly requests: Budget;
  readonly responses: Budget;
}

/** What a connection needs of its server. */
export interface ServerContext {
  readonly limits: CheckedLimits;
  readonly budgets: Budgets;
  /** Counts what is transferred. */
  readonly traffic: Traffic;
  /** Told why a connection is ended by a limit. */
  readonly refused: (reason: string) => void;
  /** What a call is answered with whose handler failed so. */
  readonly statusOf: (error: unknown) => StatusError;
}

/** What one connection holds of each budget, or all of one address together. */
export type Shares = Readonly<Record<keyof Budgets, Share>>;

/** The shares of an address, or of a connection of that address. */
export function newShares(address?: Shares): Shares {
  return {
    connections: new Share(address?.connections),
    streams: new Share(address?.streams),
    requests: new Share(address?.requests),
    responses: new Share(address?.responses),
  };
}

/** A call on a connection, which must go on in time. */
export interface Timed {
  /** Called each tick of the server; the call ends itself when its time is up. */
  tick(tickMs: number): void;
  /** Ends it with a status, unless it is over. */
  refuse(status: StatusError): void;
}

/** So many bytes may have left before the client must confirm that it has them. */
const UNCONFIRMED_BYTES_MAX = 64 * 1024;

/** A connection. */
export class Connection {
  readonly limits: CheckedLimits;
  /** The client: its address and port. */
  readonly peer: string;
  /** What is under way on it. */
  readonly calls = new ChurnMap<Timed, Timed>();
  /** What it holds. */
  readonly shares: Shares;
  /** The certificate that the client showed, in DER. */
  certificate: Uint8Array | undefined;
  /** Why its client is not to be served; undefined when it is. */
  refusal: string | undefined;
  /** What a call is answered with whose handler failed so. */
  readonly statusOf: (error: unknown) => StatusError;
  readonly #budgets: Budgets;
  readonly #traffic: Traffic;
  readonly #refused: (reason: string) => void;
  #socket: Socket;
  #session: ServerHttp2Session | undefined;
  #writes: PacedWrites | undefined;
  /** For how long it has had nothing to do; counts while it speaks no HTTP/2. */
  #idleMs = 0;
  #isHttp1 = false;
  #http1Requests = 0;
  /** For how long nothing has come from the client. */
  #silentMs = 0;
  #bytesRead = 0;
  /** For how long a response to a ping is awaited. */
  #pingMs: number | undefined;
  /** Bytes that have left, and of which the client has not said that it has them. */
  #unconfirmedBytes = 0;
  /** Those of them that the budget still counts. */
  #heldBytes = 0;
  #resets = 0;

  constructor(socket: Socket, address: Shares, server: ServerContext) {
    const { limits, budgets, traffic, refused, statusOf } = server;
    this.#traffic = traffic;
    this.#socket = socket;
    this.#budgets = budgets;
    this.#refused = refused;
    this.peer = peerOf(socket);
    this.limits = limits;
    this.statusOf = statusOf;
    this.shares = newShares(address);
    budgets.connections.take(this.shares.connections, 1);
  }

  /** It speaks TLS over this socket; its client shows who it is. */
  secured(socket: Socket, check: ClientCheck | undefined): void {
    this.#socket = socket;
    if (check === undefined) return;
    const certificate = (socket as Partial<TLSSocket> & Socket).getPeerCertificate?.()?.raw;
    this.certificate = certificate;
    this.refusal = certificate === undefined ? "no certificate was shown" : check(certificate);
  }

  /** It speaks HTTP/1. */
  speaksHttp1(): void {
    this.#isHttp1 = true;
    this.#idleMs = 0;
  }

  /** It speaks HTTP/2. */
  speaksHttp2(session: ServerHttp2Session): void {
    this.#session = session;
    this.#writes = PacedWrites.of(this.#socket);
  }

  /** Lets a write to a stream end once its client had room for it. */
  paceWrites(stream: ServerHttp2Stream): void {
    this.#writes?.pace(stream);
  }

  /** Has a request of HTTP/1 to answer, until `response` closes. */
  answerHttp1(response: ServerResponse): void {
    this.#http1Requests++;
    response.once("close", () => {
      this.#http1Requests--;
      this.#idleMs = 0;
    });
  }

  /** Takes a place for a stream, to be released when it closes; false when there is none. */
  takeStream(): boolean {
    const { streams } = this.#budgets;
    if (!streams.hasRoom(this.shares.streams, 1)) return false;
    streams.take(this.shares.streams, 1);
    return true;
  }

  /** Gives the place of a stream back, which has closed. */
  releaseStream({ rstCode }: ServerHttp2Stream): void {
    this.#budgets.streams.release(this.shares.streams, 1);
    if (rstCode !== constants.NGHTTP2_NO_ERROR) this.#countReset();
  }

  /** Runs `run` once a request of so many bytes may arrive. */
  whenRequestFits(bytes: number, run: () => void, isOver: () => boolean): void {
    this.#budgets.requests.whenRoom(this.shares.requests, bytes, run, isOver);
  }

  /** Whether a request of so many bytes may arrive now. */
  requestFits(bytes: number): boolean {
    return this.#budgets.requests.hasRoom(this.shares.requests, bytes);
  }

  /** Counts a request that arrives or is served. */
  takeRequest(bytes: number): void {
    this.#traffic.receivedBytes += bytes;
    this.#budgets.requests.take(this.shares.requests, bytes);
  }

  /** Counts it no longer. */
  releaseRequest(bytes: number): void {
    this.#budgets.requests.release(this.shares.requests, bytes);
  }

  /** Runs `run` once the client has taken enough of the responses before. */
  whenResponsesFit(run: () => void, isOver: () => boolean): void {
    this.#budgets.responses.whenRoom(this.shares.responses, 1, run, isOver);
  }

  /** Whether it may have more responses under way. */
  hasRoomForResponses(): boolean {
    return this.#budgets.responses.hasRoom(this.shares.responses, 1);
  }

  /** Counts a response that the client has not taken. */
  takeResponse(bytes: number): void {
    this.#traffic.sentBytes += bytes;
    this.holdResponse(bytes);
  }

  /** Counts what a response is made from. */
  holdResponse(bytes: number): void {
    this.#budgets.responses.take(this.shares.responses, bytes);
  }

  /** Counts it no longer: the client has it, or it was given up. */
  releaseResponse(bytes: number): void {
    this.#budgets.responses.release(this.shares.responses, bytes);
  }

  /**
   * A response has left. Some runtimes say so when it is merely in a buffer of their own; so now and then
   * the client is asked with a ping, which it answers once it has read all before.
   */
  responseLeft(bytes: number): void {
    this.#unconfirmedBytes += bytes;
    if (this.#unconfirmedBytes <= UNCONFIRMED_BYTES_MAX) return this.releaseResponse(bytes);
    this.#heldBytes += bytes;
    if (this.#pingMs === undefined) this.#ping();
  }

  /**
   * Its client has given up a call. Each costs the server more than the client, so that a flood of them
   * is an attack; many at once are not, as where a server was slow for a while.
   */
  #countReset(): void {
    this.#resets++;
    const { resetsMax } = this.limits;
    if (this.#resets > resetsMax) this.#refuse(`gave up more than ${resetsMax} calls at once`);
  }

  /** Looks after it once a tick: so many milliseconds have passed while this process ran. */
  tick(tickMs: number): void {
    this.#resets = Math.max(0, this.#resets - this.limits.resetsPerSecondMax * tickMs / 1000);
    for (const call of this.calls.values()) call.tick(tickMs);
    if (this.#session === undefined) this.#tickIdle(tickMs);
    else this.#tickSession(tickMs);
  }

  #tickIdle(tickMs: number): void {
    if (this.#http1Requests > 0) return;
    this.#idleMs += tickMs;
    const { firstByteTimeoutMs, arrivalTimeoutMs } = this.limits;
    if (this.#idleMs >= (this.#isHttp1 ? arrivalTimeoutMs : firstByteTimeoutMs)) this.destroy();
  }

  #tickSession(tickMs: number): void {
    const { bytesRead } = this.#socket;
    this.#silentMs = bytesRead === this.#bytesRead ? this.#silentMs + tickMs : 0;
    this.#bytesRead = bytesRead;
    const { keepaliveMs, keepaliveTimeoutMs, takingTimeoutMs } = this.limits;
    if (this.#pingMs === undefined) {
      if (this.#silentMs >= keepaliveMs) this.#ping();
      return;
    }
    this.#pingMs += tickMs;
    if (Math.min(this.#pingMs, this.#silentMs) >= keepaliveTimeoutMs) this.destroy();
    else if (this.#pingMs >= takingTimeoutMs) {
      this.#refuse(`did not take its answers within ${takingTimeoutMs} ms`);
    }
  }

  #ping(): void {
    const unconfirmed = this.#unconfirmedBytes;
    const held = this.#heldBytes;
    this.#pingMs = 0;
    // Not from within a callback of a stream: Deno is still at work on its data then.
    setImmediate(() => {
      if (this.#session!.destroyed) return;
      this.#session!.ping((error) => {
        if (error === null || error === undefined) this.#pingAnswered(unconfirmed, held);
      });
    });
  }

  #pingAnswered(unconfirmed: number, held: number): void {
    this.#pingMs = undefined;
    this.#silentMs = 0;
    this.#unconfirmedBytes -= unconfirmed;
    this.#heldBytes -= held;
    this.releaseResponse(held);
    if (this.#heldBytes > 0) this.#ping();
  }

  #refuse(what: string): void {
    this.#refused(`the connection of ${this.peer} is closed: its client ${what}`);
    this.destroy();
  }

  /** Lets calls under way end, and takes no new ones. */
  close(): void {
    if (this.#session === undefined) this.destroy();
    else this.#session.close();
  }

  /** Ends all calls under way with a status. */
  rejectCalls(status: StatusError): void {
    for (const call of this.calls.values()) call.refuse(status);
  }

  /** Ends it at once. */
  destroy(): void {
    this.#session?.destroy();
    this.#socket.destroy();
  }

  /** Gives back what it holds: it is closed. */
  release(): void {
    this.releaseResponse(this.#heldBytes);
    this.#heldBytes = 0;
    this.#budgets.connections.release(this.shares.connections, 1);
  }
}

/** The address and port of the other side. */
export function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
