/**
 * The snapshots that other nodes stream to this one. A transfer outlives its connections: when one
 * breaks, what is stored waits a while for the sender to go on over another.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { clearTimeout, setTimeout } from "node:timers";
import {
  decodeHello,
  decodeSnapshotFrame,
  encodeSnapshotReply,
  type SnapshotBegin,
  type SnapshotChunk,
  type SnapshotEnd,
  WireError,
} from "../../wire/mod.ts";
import type { SnapshotSink } from "../contract.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { SnapshotIntake } from "../snapshot_intake.ts";
import { acceptStream, nameOf, noteRejection, rejectionOf, rejectStream } from "./admission.ts";
import type { Context } from "./context.ts";
import { failStream, peerCertificate, type ServerStream } from "./server.ts";

type Timer = ReturnType<typeof setTimeout>;

/** A transfer, over all its connections. */
interface Transfer {
  readonly key: string;
  readonly intake: SnapshotIntake;
  /** The connection it goes over now. */
  stream: SnapshotStream | undefined;
  /** While there is none: when it is given up. */
  timer: Timer | undefined;
}

/** Accepts the streams of snapshots. */
export class SnapshotReceiver {
  private readonly context: Context;
  private readonly transfers = new Map<string, Transfer>();

  constructor(context: Context) {
    this.context = context;
  }

  /** Serves one call of `RaftService.SendSnapshot`. */
  serve(call: ServerStream): void {
    new SnapshotStream(this.context, call, this);
  }

  /** Gives up all transfers. */
  close(): void {
    for (const transfer of [...this.transfers.values()]) this.drop(transfer, "the node stops");
  }

  /** @internal The transfer that a stream begins or goes on with; as text, why there is none. */
  attach(stream: SnapshotStream, nodeId: number, begin: SnapshotBegin): Transfer | string {
    const key = `${nodeId}/${Buffer.from(begin.transferId).toString("hex")}`;
    const known = this.transfers.get(key);
    if (known !== undefined) {
      clearTimeout(known.timer);
      known.stream?.replace();
      known.stream = stream;
      this.context.counters.snapshotsResumed++;
      return known;
    }
    const sink = this.ask(nodeId, begin);
    if (typeof sink === "string") return sink;
    const transfer = { key, intake: new SnapshotIntake(sink), stream, timer: undefined };
    this.transfers.set(key, transfer);
    return transfer;
  }

  /** @internal The connection of a transfer is gone. */
  detached(transfer: Transfer, stream: SnapshotStream): void {
    if (transfer.stream !== stream || this.transfers.get(transfer.key) !== transfer) return;
    transfer.stream = undefined;
    const { snapshotStallMs } = this.context.options;
    transfer.timer = setTimeout(
      () => this.drop(transfer, `its sender was not heard from for ${snapshotStallMs} ms`),
      snapshotStallMs,
    );
  }

  /** @internal Forgets a transfer; what was not done is given up. */
  drop(transfer: Transfer, reason: string): void {
    if (!this.transfers.delete(transfer.key)) return;
    clearTimeout(transfer.timer);
    if (!transfer.intake.done) {
      this.context.counters.snapshotsRejected++;
      transfer.intake.abort(reason);
    }
    transfer.stream?.refuse(reason);
  }

  private ask(nodeId: number, { regionId, message }: SnapshotBegin): SnapshotSink | string {
    const { handler, log, counters } = this.context;
    try {
      return handler?.receiveSnapshot?.(nodeId, { regionId, message }) ??
        "it takes no snapshots";
    } catch (error) {
      counters.handlerErrors++;
      log.warn("handler", `The transport's handler failed at a snapshot: ${error}`);
      return "its handler failed";
    }
  }
}

/** One connection of a transfer. */
class SnapshotStream {
  private readonly context: Context;
  private readonly call: ServerStream;
  private readonly all: SnapshotReceiver;
  private readonly peer: string;
  private readonly timer: Timer;
  private nodeId: number | undefined;
  private transfer: Transfer | undefined;

  constructor(context: Context, call: ServerStream, all: SnapshotReceiver) {
    this.context = context;
    this.call = call;
    this.all = all;
    this.peer = call.getPeer();
    const { connectTimeoutMs } = context.options;
    const late = `no opening within ${connectTimeoutMs} ms`;
    this.timer = setTimeout(() => this.rejectOpening(late), connectTimeoutMs);
    // A chunk is freed once it is stored. grpc-js gives each large message its own buffer.
    call.on("data", (bytes) => this.frame(bytes));
    call.on("end", () => call.end());
    // Emitted however the call ends.
    call.once("cancelled", () => this.finish());
  }

  /** Ends it because its transfer goes on over another. */
  replace(): void {
    this.transfer = undefined;
    this.end(GrpcStatus.UNAVAILABLE, "replaced by a newer stream of the same transfer");
  }

  /** Ends it because the snapshot is not wanted, or no longer. */
  refuse(reason: string): void {
    this.end(GrpcStatus.ABORTED, reason);
  }

  private frame(bytes: Uint8Array): void {
    if (!this.call.writable) return;
    try {
      if (this.nodeId === undefined) this.open(bytes);
      else this.take(this.nodeId, bytes);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      noteRejection(this.context, "rejectedMalformed", this.name, error.message);
      this.end(GrpcStatus.INVALID_ARGUMENT, error.message);
    }
  }

  private open(bytes: Uint8Array): void {
    const hello = decodeHello(bytes);
    const { options, identity } = this.context;
    const refusal = rejectionOf(hello, options, identity, peerCertificate(this.call));
    if (refusal !== undefined) return rejectStream(this.context, this.call, refusal);
    this.nodeId = hello.fromNode;
    acceptStream(this.context, this.call, this.nodeId);
  }

  private take(nodeId: number, bytes: Uint8Array): void {
    const frame = decodeSnapshotFrame(bytes);
    if (frame.kind === "begin") this.begin(nodeId, frame.begin);
    else if (this.transfer === undefined) {
      this.rejectOpening(`a ${frame.kind} came before the beginning`);
    } else if (frame.kind === "chunk") this.chunk(this.transfer, frame.chunk);
    else if (frame.kind === "end") this.conclude(this.transfer, frame.end);
    else this.all.drop(this.transfer, `its sender gave it up: ${frame.reason}`);
  }

  private begin(nodeId: number, begin: SnapshotBegin): void {
    if (this.transfer !== undefined) {
      return this.rejectOpening("a second beginning came");
    }
    clearTimeout(this.timer);
    const transfer = this.all.attach(this, nodeId, begin);
    if (typeof transfer === "string") {
      this.context.counters.snapshotsRejected++;
      return this.refuse(transfer);
    }
    this.transfer = transfer;
    void transfer.intake.settled().then(() => this.respond(transfer));
  }

  private chunk(transfer: Transfer, chunk: SnapshotChunk): void {
    // Of a transfer that is done already only the response was lost.
    if (transfer.intake.done) return this.respond(transfer);
    const bytes = chunk.data.length;
    const taken = transfer.intake.take(chunk, () => {
      this.context.counters.snapshotBytesReceived += bytes;
      this.respond(transfer);
    }, (reason) => this.fail(transfer, reason));
    if (taken === "taken") return;
    const text = taken === "gap"
      ? `a chunk of a snapshot at ${chunk.offset} does not follow what came before`
      : `a chunk of a snapshot at ${chunk.offset} is damaged`;
    noteRejection(this.context, "rejectedMalformed", this.name, text);
    this.end(GrpcStatus.DATA_LOSS, text);
  }

  private conclude(transfer: Transfer, end: SnapshotEnd): void {
    const wasDone = transfer.intake.done;
    transfer.intake.finish(end, () => {
      if (!wasDone) this.context.counters.snapshotsReceived++;
      this.respond(transfer);
    }, (reason) => this.fail(transfer, reason));
  }

  /** Says how far the transfer is, over whatever connection it has now. */
  private respond(transfer: Transfer): void {
    const { storedBytes, done } = transfer.intake;
    const call = transfer.stream?.call;
    if (call?.writable) call.write(encodeSnapshotReply({ storedBytes, done }));
  }

  private fail(transfer: Transfer, reason: string): void {
    this.context.log.warn(
      `snapshot:${this.name}`,
      `A snapshot from ${this.name} cannot be taken: ${reason}`,
    );
    this.all.drop(transfer, reason);
  }

  private rejectOpening(reason: string): void {
    rejectStream(this.context, this.call, { counter: "rejectedHandshake", reason });
  }

  private end(code: number, details: string): void {
    failStream(this.call, { code, details });
  }

  private finish(): void {
    clearTimeout(this.timer);
    if (this.transfer !== undefined) this.all.detached(this.transfer, this);
  }

  private get name(): string {
    return nameOf(this.nodeId, this.peer);
  }
}
