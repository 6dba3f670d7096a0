/**
 * Streams a snapshot to a peer. Uses a dedicated connection so that Raft messages are not blocked,
 * and resumes after a lost connection.
 *
 * @module
 */

import { randomBytes } from "node:crypto";
import { clearTimeout, setTimeout } from "node:timers";
import {
  CHUNK_OVERHEAD_BYTES,
  decodeReply,
  encodeHello,
  encodeSnapshotFrame,
  SNAPSHOT_REPLY,
  type SnapshotFrame,
  TRANSFER_ID_BYTES,
} from "../wire/mod.ts";
import type {
  OutgoingSnapshot,
  SnapshotOutcome,
  SnapshotProgress,
  SnapshotTransfer,
} from "../contract.ts";
import { CongestionWindow } from "../congestion.ts";
import { SECOND_PROCESS_DIALED } from "../processes.ts";
import { SnapshotThrottle } from "../snapshot_throttle.ts";
import { SnapshotWindow } from "../snapshot_window.ts";
import { Backoff } from "./backoff.ts";
import { GrpcStatus } from "../net/status.ts";
import { type ClientStream, PeerClient } from "./client.ts";
import type { Context } from "./context.ts";
import type { OutgoingLink } from "./link.ts";
import { commonProtocol } from "./options.ts";
import { RAFT_SERVICE } from "./service.ts";
import { errorMessage } from "../../base/error_message.ts";

type Timer = ReturnType<typeof setTimeout>;

/** State of one connection, or connection attempt, of a transfer. */
interface Attempt {
  readonly client: PeerClient;
  readonly call: ClientStream;
  /** Undefined if the link has no round trips to steer it. */
  readonly congestion: CongestionWindow | undefined;
  /** Whether the receiver has accepted the stream. */
  welcomed: boolean;
  /** Next offset to send; undefined until the receiver has reported where to resume. */
  sentBytes: number | undefined;
  endSent: boolean;
}

/** Maximum time that the connection stays open to deliver an abort frame. */
const ABORT_MS = 10_000;

/** Statuses that fail a transfer without a retry. */
const NON_RETRYABLE: ReadonlySet<number> = new Set([
  GrpcStatus.ABORTED,
  GrpcStatus.FAILED_PRECONDITION,
  GrpcStatus.INVALID_ARGUMENT,
  GrpcStatus.RESOURCE_EXHAUSTED,
  GrpcStatus.UNIMPLEMENTED,
  GrpcStatus.UNAUTHENTICATED,
]);

/** The transfer of one snapshot to one node. */
export class GrpcSnapshotTransfer implements SnapshotTransfer {
  readonly #outcome = Promise.withResolvers<SnapshotOutcome>();
  readonly #closed = Promise.withResolvers<void>();
  readonly done = this.#outcome.promise;
  /** Resolves once the transfer's connection is closed, which may be later than `done`. */
  readonly released = this.#closed.promise;
  readonly #context: Context;
  readonly #nodeId: number;
  readonly #link: OutgoingLink;
  readonly #begin: SnapshotFrame;
  readonly #window: SnapshotWindow;
  readonly #backoff: Backoff;
  #attempt: Attempt | undefined;
  #timer: Timer | undefined;
  #stallTimer: Timer | undefined;
  #chunkBytesMax: number;
  /** The latest size of the congestion window. It outlasts a connection, as the reading does. */
  #congestionBytes = Infinity;
  #resumptions = 0;
  #reading = false;
  #over = false;

  constructor(context: Context, link: OutgoingLink, snapshot: OutgoingSnapshot) {
    this.#context = context;
    this.#nodeId = link.nodeId;
    this.#link = link;
    const { regionId, message, chunks } = snapshot;
    const transferId = new Uint8Array(randomBytes(TRANSFER_ID_BYTES));
    this.#begin = { kind: "begin", begin: { transferId, regionId, message } };
    const { options, counters } = context;
    const throttle = new SnapshotThrottle(
      options.snapshotBytesPerSecondMax,
      options.nowMs,
      () => counters.messagesSent + counters.messagesReceived,
    );
    this.#window = new SnapshotWindow(chunks, options.windowBytes, throttle);
    this.#chunkBytesMax = options.snapshotChunkBytes;
    this.#backoff = new Backoff(options.backoffMs, options.backoffMsMax);
    this.#expectProgress();
    this.#connect();
  }

  progress(): SnapshotProgress {
    return { storedBytes: this.#window.storedBytes, resumptions: this.#resumptions };
  }

  /** Aborts the transfer without waiting for the receiver to be notified. */
  close(): void {
    this.abort("the node is shutting down");
    this.#release();
  }

  #connect(): void {
    const { options } = this.#context;
    const client = new PeerClient(this.#context, this.#nodeId, this.#link.address);
    const call = client.openStream(RAFT_SERVICE.sendSnapshot, {
      message: (bytes) => this.#reply(attempt, bytes),
      ended: ({ code, details }) => this.#lost(details, NON_RETRYABLE.has(code)),
    });
    const { roundTrips } = this.#link;
    const attempt: Attempt = {
      client,
      call,
      congestion: roundTrips.latestMs === undefined ? undefined : new CongestionWindow(roundTrips),
      welcomed: false,
      sentBytes: undefined,
      endSent: false,
    };
    this.#attempt = attempt;
    this.#timer = setTimeout(() => {
      this.#lost(`no response within ${options.connectTimeoutMs} ms`);
    }, options.connectTimeoutMs);
    call.write(encodeHello(this.#context.hello(this.#nodeId)));
    try {
      call.write(encodeSnapshotFrame(this.#begin));
    } catch (error) {
      this.abort(`cannot encode the snapshot metadata: ${(error as Error).message}`);
    }
  }

  #reply(attempt: Attempt, bytes: Uint8Array): void {
    if (this.#over) return;
    if (attempt.welcomed) this.#stored(attempt, bytes);
    else this.#welcome(attempt, bytes);
  }

  #welcome(attempt: Attempt, bytes: Uint8Array): void {
    const { welcome } = decodeReply(bytes);
    if (welcome?.node !== this.#nodeId || !commonProtocol(welcome.protocolVersion)) {
      const sender = welcome ? this.#context.describe(welcome.node) : "an unknown node";
      this.#lost(`unexpected handshake response from ${sender}`);
      return;
    }
    attempt.welcomed = true;
    const messageBytesMax = welcome.messageBytesMax || Infinity;
    this.#chunkBytesMax = Math.min(
      this.#context.options.snapshotChunkBytes,
      messageBytesMax - CHUNK_OVERHEAD_BYTES,
    );
    attempt.call.pause();
    this.#context.processes.check(this.#nodeId, welcome.process, true, (isAccepted) => {
      if (!isAccepted) this.abort(SECOND_PROCESS_DIALED);
      attempt.call.resume();
    });
  }

  #stored(attempt: Attempt, bytes: Uint8Array): void {
    const { storedBytes, done } = SNAPSHOT_REPLY.decode(bytes);
    const before = this.#window.storedBytes;
    if (!this.#window.stored(storedBytes)) {
      return this.abort(
        `cannot resume the snapshot at offset ${storedBytes}: the send buffer starts at ${before}`,
      );
    }
    attempt.congestion?.delivered(storedBytes - before, this.#context.options.nowMs());
    this.#congestionBytes = attempt.congestion?.bytes ?? Infinity;
    if (attempt.sentBytes === undefined) {
      clearTimeout(this.#timer);
      this.#read();
      attempt.sentBytes = storedBytes;
      this.#expectProgress();
    } else if (storedBytes > before) {
      this.#backoff.reset();
      this.#expectProgress();
    }
    if (done) this.#finish({ ok: true, bytes: storedBytes });
    else this.#flush();
  }

  /** Starts reading the snapshot source. Called once the receiver has accepted the transfer. */
  #read(): void {
    if (this.#reading) return;
    this.#reading = true;
    // Chunks are cut as they are read. Reading far ahead would size them for an outdated window.
    const windowBytes = () => this.#congestionBytes;
    const chunkBytes = () => Math.min(this.#chunkBytesMax, Math.ceil(windowBytes() / 4));
    this.#window.read(chunkBytes, () => this.#flush(), () => 2 * windowBytes()).catch((error) => {
      this.abort(`cannot read the snapshot: ${errorMessage(error)}`);
    });
  }

  /** Sends the buffered chunks that have not been sent on the current connection. */
  #flush(): void {
    const attempt = this.#attempt;
    if (attempt?.sentBytes === undefined || this.#over) return;
    for (const { start, end, frame } of this.#window.unacknowledged) {
      if (start < attempt.sentBytes) continue;
      const { congestion } = attempt;
      if (congestion?.inFlightBytes && congestion.roomBytes < end - start) return;
      congestion?.sent(end - start, this.#context.options.nowMs());
      attempt.sentBytes = end;
      this.#context.counters.snapshotBytesSent += end - start;
      this.#context.countTraffic(this.#nodeId, "sentBytes", end - start);
      attempt.call.write(frame);
    }
    const { end } = this.#window;
    if (end === undefined || attempt.endSent) return;
    attempt.endSent = true;
    attempt.call.write(encodeSnapshotFrame({ kind: "end", end }));
  }

  /** Handles a connection failure: reconnects, or fails the transfer if `isFinal`. */
  #lost(reason: string, isFinal = false): void {
    const hasBegun = this.#attempt?.sentBytes !== undefined;
    this.#release();
    if (this.#over) return;
    if (isFinal) return this.abort(reason);
    if (hasBegun) this.#resumptions++;
    const { log } = this.#context;
    log.warn(
      `snapshot:${this.#nodeId}`,
      `snapshot to ${this.#context.describe(this.#nodeId)} interrupted at ` +
        `${this.#window.storedBytes} bytes: ${reason}`,
    );
    this.#timer = setTimeout(() => this.#connect(), this.#backoff.next());
  }

  /** Restarts the stall timeout. */
  #expectProgress(): void {
    clearTimeout(this.#stallTimer);
    const { snapshotStallMs } = this.#context.options;
    this.#stallTimer = setTimeout(
      () => this.abort(`the snapshot transfer made no progress for ${snapshotStallMs} ms`),
      snapshotStallMs,
    );
  }

  abort(reason: string): void {
    if (this.#over) return;
    const attempt = this.#attempt;
    this.#finish({ ok: false, reason }, attempt?.welcomed === true);
    if (attempt?.welcomed !== true) return;
    attempt.call.write(encodeSnapshotFrame({ kind: "abort", reason }));
    attempt.call.end();
    this.#timer = setTimeout(() => this.#release(), ABORT_MS);
  }

  #finish(outcome: SnapshotOutcome, keepConnection = false): void {
    if (this.#over) return;
    this.#over = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#stallTimer);
    if (!keepConnection) this.#release();
    this.#window.close();
    if (outcome.ok) this.#context.counters.snapshotsSent++;
    else this.#context.counters.snapshotsFailed++;
    this.#outcome.resolve(outcome);
  }

  #release(): void {
    clearTimeout(this.#timer);
    const attempt = this.#attempt;
    this.#attempt = undefined;
    attempt?.client.close();
    attempt?.congestion?.close();
    if (this.#over) this.#closed.resolve();
  }
}
