/**
 * Receives streamed snapshots. After a lost connection, partial data is kept for `snapshotStallMs`
 * so that the sender can resume.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setTimeout } from "node:timers";
import {
  decodeSnapshotFrame,
  SNAPSHOT_REPLY,
  type SnapshotBegin,
  type SnapshotChunk,
  type SnapshotEnd,
} from "../wire/mod.ts";
import { GrpcStatus } from "../net/status.ts";
import { SnapshotIntake } from "../snapshot_intake.ts";
import type { Context } from "./context.ts";
import { PeerStream } from "./peer_stream.ts";
import type { ServerStream } from "./server.ts";

type Timer = ReturnType<typeof setTimeout>;

/** An incoming snapshot transfer, which may span several connections. */
interface Transfer {
  readonly key: string;
  readonly intake: SnapshotIntake;
  /** Current stream; undefined while the sender is disconnected. */
  stream: SnapshotStream | undefined;
  /** Aborts the transfer if the sender does not reconnect. */
  timer: Timer | undefined;
}

/** Manages incoming snapshot transfers. */
export class IncomingSnapshots {
  readonly #context: Context;
  readonly #transfers = new Map<string, Transfer>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Serves one call of `RaftService.SendSnapshot`. */
  serve(call: ServerStream): void {
    new SnapshotStream(this.#context, call, this);
  }

  /** Aborts all transfers. */
  close(): void {
    for (const transfer of [...this.#transfers.values()]) {
      this.drop(transfer, "the node is shutting down");
    }
  }

  /**
   * Attaches a stream to a new or resumed transfer. Returns the transfer or a rejection reason.
   *
   * @internal
   */
  attach(stream: SnapshotStream, nodeId: number, begin: SnapshotBegin): Transfer | string {
    const key = `${nodeId}/${Buffer.from(begin.transferId).toString("hex")}`;
    const known = this.#transfers.get(key);
    if (known !== undefined) {
      clearTimeout(known.timer);
      known.stream?.replace();
      known.stream = stream;
      this.#context.counters.snapshotsResumed++;
      return known;
    }
    const { regionId, message } = begin;
    const sink =
      this.#context.callHandler((handler) =>
        handler.receiveSnapshot?.(nodeId, { regionId, message }) ??
          "the receiver does not accept snapshots"
      ) ?? "the receiver's snapshot handler failed";
    if (typeof sink === "string") return sink;
    const intake = new SnapshotIntake(sink, (reason) => {
      const text = `failed to receive a snapshot from ${this.#context.describe(nodeId)}: ${reason}`;
      this.#context.log.warn(`snapshot:node ${nodeId}`, text);
      this.drop(transfer, reason);
    });
    const transfer = { key, intake, stream, timer: undefined };
    this.#transfers.set(key, transfer);
    return transfer;
  }

  /**
   * Starts the reconnection timeout of a transfer whose stream has closed.
   *
   * @internal
   */
  detached(transfer: Transfer, stream: SnapshotStream): void {
    if (transfer.stream !== stream || this.#transfers.get(transfer.key) !== transfer) return;
    transfer.stream = undefined;
    const { snapshotStallMs } = this.#context.options;
    transfer.timer = setTimeout(
      () => this.drop(transfer, `the sender did not reconnect within ${snapshotStallMs} ms`),
      snapshotStallMs,
    );
  }

  /**
   * Removes a transfer, aborting it if it is incomplete.
   *
   * @internal
   */
  drop(transfer: Transfer, reason: string): void {
    if (!this.#transfers.delete(transfer.key)) return;
    clearTimeout(transfer.timer);
    if (!transfer.intake.done) {
      this.#context.counters.snapshotsRejected++;
      transfer.intake.abort(reason);
    }
    transfer.stream?.abort(reason);
  }
}

/** One `SendSnapshot` call of a transfer. */
class SnapshotStream extends PeerStream {
  readonly #receiver: IncomingSnapshots;
  #transfer: Transfer | undefined;

  constructor(context: Context, call: ServerStream, receiver: IncomingSnapshots) {
    super(context, call, "snapshot begin frame");
    this.#receiver = receiver;
  }

  /** Ends the stream because its transfer resumed on a newer stream. */
  replace(): void {
    this.#transfer = undefined;
    this.end(GrpcStatus.UNAVAILABLE, "replaced by a newer stream of the same transfer");
  }

  /** Ends the stream with `ABORTED`, which the sender does not retry. */
  abort(reason: string): void {
    this.end(GrpcStatus.ABORTED, reason);
  }

  protected receive(nodeId: number, bytes: Uint8Array): void {
    // A chunk is freed once it is stored. grpc-js gives each large message its own buffer.
    const frame = decodeSnapshotFrame(bytes);
    if (frame.kind === "begin") this.#begin(nodeId, frame.begin);
    else if (this.#transfer === undefined) {
      this.rejectHandshake(`snapshot ${frame.kind} frame received before the begin frame`);
    } else if (frame.kind === "chunk") this.#chunk(this.#transfer, frame.chunk);
    else if (frame.kind === "end") this.#conclude(this.#transfer, frame.end);
    else this.#receiver.drop(this.#transfer, `the sender aborted the transfer: ${frame.reason}`);
  }

  #begin(nodeId: number, begin: SnapshotBegin): void {
    if (this.#transfer !== undefined) {
      return this.rejectHandshake("duplicate snapshot begin frame");
    }
    clearTimeout(this.timer);
    const transfer = this.#receiver.attach(this, nodeId, begin);
    if (typeof transfer === "string") {
      this.context.counters.snapshotsRejected++;
      return this.abort(transfer);
    }
    this.#transfer = transfer;
    void transfer.intake.settled().then(() => this.#respond(transfer));
  }

  #chunk(transfer: Transfer, chunk: SnapshotChunk): void {
    // If the transfer is already complete, the final acknowledgement was lost. Resend it.
    if (transfer.intake.done) return this.#respond(transfer);
    const bytes = chunk.data.length;
    const problem = transfer.intake.take(chunk, () => {
      this.context.counters.snapshotBytesReceived += bytes;
      this.context.countTraffic(this.nodeId!, "receivedBytes", bytes);
      this.#respond(transfer);
    });
    if (problem === undefined) return;
    const text = `snapshot chunk at offset ${chunk.offset} is ${problem}`;
    this.context.recordRejection("rejectedMalformed", this.name, text);
    this.end(GrpcStatus.DATA_LOSS, text);
  }

  #conclude(transfer: Transfer, end: SnapshotEnd): void {
    if (transfer.intake.done) return this.#respond(transfer);
    transfer.intake.finish(end, () => {
      this.context.counters.snapshotsReceived++;
      this.#respond(transfer);
    });
  }

  /** Reports progress to the sender on the transfer's current stream. */
  #respond(transfer: Transfer): void {
    const { storedBytes, done } = transfer.intake;
    const call = transfer.stream?.call;
    if (call?.writable) call.write(SNAPSHOT_REPLY.encode({ storedBytes, done }));
  }

  protected ended(): void {
    if (this.#transfer !== undefined) this.#receiver.detached(this.#transfer, this);
  }
}
