/**
 * The send window of a snapshot transfer. Reads ahead of the receiver, splits the data into chunks,
 * and retains unacknowledged chunks for retransmission.
 *
 * @module
 */

import { createHash, type Hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { freeBytes } from "../base/free_bytes.ts";
import { encodeSnapshotFrame, type SnapshotEnd } from "./wire/mod.ts";
import type { SnapshotChunks } from "./contract.ts";
import type { SnapshotThrottle } from "./snapshot_throttle.ts";

/** An encoded snapshot chunk. */
export interface EncodedChunk {
  /** Offset of the chunk's first byte. `end` is exclusive. */
  readonly start: number;
  readonly end: number;
  /** Encoded frame. Its buffer is freed when the receiver acknowledges it. */
  readonly frame: Uint8Array;
}

/** Buffers snapshot chunks until the receiver acknowledges them. */
export class SnapshotWindow {
  /** Buffered chunks, ordered by offset. */
  readonly unacknowledged: EncodedChunk[] = [];
  /** Total size and checksum, set once the source is exhausted. */
  end: SnapshotEnd | undefined;
  /** Bytes read from the source. */
  readBytes = 0;
  /** Bytes the receiver has stored. */
  storedBytes = 0;
  readonly #chunks: SnapshotChunks;
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #windowBytes: number;
  readonly #throttle: SnapshotThrottle;
  readonly #hash: Hash = createHash("sha256");
  #closed = false;
  /** Resumes `read` if it waits for room in the window. */
  #wake = (): void => {};

  /** @param windowBytes Maximum unacknowledged bytes. May be exceeded by one source chunk. */
  constructor(chunks: SnapshotChunks, windowBytes: number, throttle: SnapshotThrottle) {
    this.#chunks = chunks;
    this.#source = chunks[Symbol.asyncIterator]();
    this.#windowBytes = windowBytes;
    this.#throttle = throttle;
  }

  /**
   * Reads the source, waiting while the window is full. Resolves at the end of the source or on
   * close, and rejects if the source fails.
   *
   * @param chunkBytesMax Returns the current maximum chunk size.
   * @param onReadable Called when new chunks are buffered and at the end of the source.
   * @param aheadBytesMax Returns a further limit on the unacknowledged bytes.
   */
  async read(
    chunkBytesMax: () => number,
    onReadable: () => void,
    aheadBytesMax: () => number = () => Infinity,
  ): Promise<void> {
    let sliceStart = this.readBytes;
    while (!this.#closed) {
      if (this.readBytes - this.storedBytes >= Math.min(this.#windowBytes, aheadBytesMax())) {
        await new Promise<void>((resolve) => this.#wake = resolve);
        continue;
      }
      const next = await this.#throttle.work(() => this.#source.next());
      if (this.#closed) return;
      if (next.done === true) {
        this.end = { totalBytes: this.readBytes, sha256: this.#hash.digest() };
        onReadable();
        return;
      }
      const chunk = next.value;
      this.#throttle.work(() => {
        this.#split(chunk, chunkBytesMax());
        this.#chunks.recycle?.(chunk);
        onReadable();
      });
      // Yield after each short time slice, so that client requests are not delayed.
      if (!this.#throttle.isDue) continue;
      await this.#throttle.pause(this.readBytes - sliceStart);
      sliceStart = this.readBytes;
    }
  }

  /**
   * Applies a cumulative acknowledgement. Returns false if `bytes` is outside the window: beyond
   * the data read, or before data that was already freed.
   */
  stored(bytes: number): boolean {
    if (bytes > this.readBytes || bytes < this.storedBytes) return false;
    this.storedBytes = bytes;
    let done = 0;
    while (done < this.unacknowledged.length && this.unacknowledged[done]!.end <= bytes) done++;
    for (const { frame } of this.unacknowledged.splice(0, done)) freeBytes(frame);
    this.#wake();
    return true;
  }

  /** Discards buffered chunks and closes the source. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.unacknowledged.length = 0;
    this.#wake();
    if (this.end === undefined) this.#source.return?.()?.then(undefined, () => {});
  }

  #split(chunk: Uint8Array, chunkBytesMax: number): void {
    this.#hash.update(chunk);
    for (let at = 0; at < chunk.length; at += chunkBytesMax) {
      const data = chunk.subarray(at, at + chunkBytesMax);
      const start = this.readBytes;
      const frame = encodeSnapshotFrame({
        kind: "chunk",
        chunk: { offset: start, data, crc32: crc32(data) },
      });
      this.readBytes = start + data.length;
      this.unacknowledged.push({ start, end: this.readBytes, frame });
    }
  }
}
