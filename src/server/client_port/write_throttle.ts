/**
 * Write backpressure for HTTP/2 streams on Deno before 2.9.4.
 *
 * Node and Bun complete a write once flow control lets it through. Older Deno versions buffer the
 * data and complete the write immediately. They pass each frame to the socket separately, so this
 * module counts outgoing DATA frames and delays write callbacks until the data is sent and the
 * socket has drained.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import process from "node:process";

const ENDS_WRITES_EARLY = /^2\.([0-8]\.|9\.[0-3]$)/.test(process.versions.deno ?? "");

/** HTTP/2 frame header size. The type is at offset 3, the stream ID at 5 (RFC 9113 §4.1). */
const FRAME_HEADER_BYTES = 9;
const DATA_FRAME = 0;

type WriteCallback = (error?: Error | null) => void;

/** Data written to a stream that has not reached the socket yet. */
interface Unsent {
  bytes: number;
  /** Callback of the pending write. */
  end: WriteCallback | undefined;
}

/** Delays the write callbacks of a connection's streams until the data reaches the socket. */
export class WriteThrottle {
  readonly #streams = new Map<number, Unsent>();
  readonly #socket: Socket;
  /** Streams whose data is in the socket's buffer, which a client that does not read keeps full. */
  readonly #buffered = new Set<Unsent>();

  /** Creates a throttle for an HTTP/2 socket, or returns undefined if the runtime needs none. */
  static of(socket: Socket): WriteThrottle | undefined {
    return ENDS_WRITES_EARLY ? new WriteThrottle(socket) : undefined;
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("drain", () => {
      for (const unsent of [...this.#buffered]) this.#complete(unsent);
    });
    const write = socket.write.bind(socket) as (frame: Uint8Array) => boolean;
    socket.write = (frame: Uint8Array | string) => {
      this.#onFrameSent(frame as Uint8Array);
      return write(frame as Uint8Array);
    };
  }

  /** Enables write backpressure on `stream`. */
  throttle(stream: ServerHttp2Stream): void {
    const id = stream.id!;
    const unsent: Unsent = { bytes: 0, end: undefined };
    this.#streams.set(id, unsent);
    stream.once("close", () => {
      this.#streams.delete(id);
      this.#buffered.delete(unsent);
    });
    const write = stream._write.bind(stream);
    const writeMany = stream._writev!.bind(stream);
    stream._write = (chunk, encoding, end) => {
      write(chunk, encoding, this.#endLater(unsent, Buffer.byteLength(chunk), end));
    };
    stream._writev = (chunks, end) => {
      const bytes = chunks.reduce((sum, { chunk }) => sum + Buffer.byteLength(chunk), 0);
      writeMany(chunks, this.#endLater(unsent, bytes, end));
    };
  }

  #onFrameSent(frame: Uint8Array): void {
    if (this.#streams.size === 0 || frame[3] !== DATA_FRAME) return;
    const id = new DataView(frame.buffer, frame.byteOffset).getUint32(5);
    const unsent = this.#streams.get(id);
    if (unsent === undefined) return;
    unsent.bytes -= frame.length - FRAME_HEADER_BYTES;
    // Defer the callback, because Deno is still processing frames.
    if (unsent.bytes <= 0) queueMicrotask(() => this.#complete(unsent));
  }

  #endLater(unsent: Unsent, bytes: number, end: WriteCallback): WriteCallback {
    unsent.bytes += bytes;
    return (error) => {
      if (error) return end(error);
      unsent.end = end;
      this.#complete(unsent);
    };
  }

  /** Completes the pending write, if all of its data has left. */
  #complete(unsent: Unsent): void {
    const { bytes, end } = unsent;
    if (bytes > 0 || end === undefined) return;
    if (this.#socket.writableNeedDrain) return void this.#buffered.add(unsent);
    this.#buffered.delete(unsent);
    unsent.end = undefined;
    end();
  }
}
