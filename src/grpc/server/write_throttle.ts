/**
 * Writing to a stream no faster than its client takes it, on Deno as well.
 *
 * Node and Bun say that a write is done once the client had room for it. Deno before 2.9.4 says so at
 * once, and what there is no room for collects in memory. But it hands each frame of HTTP/2 to the socket
 * by itself. So we see there how much of each stream has left, and end its writes then.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import process from "node:process";

const ENDS_WRITES_EARLY = /^2\.([0-8]\.|9\.[0-3]$)/.test(process.versions.deno ?? "");

/** The header of a frame has its type in byte 3, and the stream's id from byte 5 on (RFC 9113 §4.1). */
const FRAME_HEADER_BYTES = 9;
const DATA_FRAME = 0;

type WriteCallback = (error?: Error | null) => void;

/** What was written to a stream and has not left. */
interface Unsent {
  bytes: number;
  /** Ends the write under way. */
  end: WriteCallback | undefined;
}

/** Ends the writes to streams of one connection once they have left. */
export class PacedWrites {
  readonly #streams = new Map<number, Unsent>();

  /** For the socket of a connection of HTTP/2; undefined where the runtime does so by itself. */
  static of(socket: Socket): PacedWrites | undefined {
    return ENDS_WRITES_EARLY ? new PacedWrites(socket) : undefined;
  }

  private constructor(socket: Socket) {
    const write = socket.write.bind(socket) as (frame: Uint8Array) => boolean;
    socket.write = (frame: Uint8Array | string) => {
      this.#left(frame as Uint8Array);
      return write(frame as Uint8Array);
    };
  }

  /** From now on a write to `stream` ends once its client had room for it. */
  pace(stream: ServerHttp2Stream): void {
    const id = stream.id!;
    const unsent: Unsent = { bytes: 0, end: undefined };
    this.#streams.set(id, unsent);
    stream.once("close", () => this.#streams.delete(id));
    const write = stream._write.bind(stream);
    const writeMany = stream._writev!.bind(stream);
    stream._write = (chunk, encoding, end) => {
      write(chunk, encoding, endLater(unsent, Buffer.byteLength(chunk), end));
    };
    stream._writev = (chunks, end) => {
      const bytes = chunks.reduce((sum, { chunk }) => sum + Buffer.byteLength(chunk), 0);
      writeMany(chunks, endLater(unsent, bytes, end));
    };
  }

  #left(frame: Uint8Array): void {
    if (this.#streams.size === 0 || frame[3] !== DATA_FRAME) return;
    const id = new DataView(frame.buffer, frame.byteOffset).getUint32(5);
    const unsent = this.#streams.get(id);
    if (unsent === undefined) return;
    unsent.bytes -= frame.length - FRAME_HEADER_BYTES;
    if (unsent.bytes > 0 || unsent.end === undefined) return;
    // Not at once, as Deno is still at work on its frames.
    queueMicrotask(unsent.end);
    unsent.end = undefined;
  }
}

function endLater(unsent: Unsent, bytes: number, end: WriteCallback): WriteCallback {
  unsent.bytes += bytes;
  return (error) => {
    if (error || unsent.bytes === 0) end(error);
    else unsent.end = end;
  };
}
