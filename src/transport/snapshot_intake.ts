/**
 * Writes incoming snapshot chunks to a sink in order and verifies their checksums. Independent of
 * connections, so that a transfer can resume.
 *
 * @module
 */

import { createHash, type Hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { freeBytes } from "../base/free_bytes.ts";
import { errorMessage } from "../base/error_message.ts";
import type { SnapshotChunk, SnapshotEnd } from "./wire/mod.ts";
import type { SnapshotSink } from "./contract.ts";

/** Result of validating a snapshot chunk. */
export type ChunkResult = "accepted" | "corrupt" | "gap";

/** Receiver-side state of one snapshot transfer. */
export class SnapshotIntake {
  /** Bytes the sink has stored. */
  storedBytes = 0;
  /** Whether the snapshot is complete and the sink has accepted it. */
  done = false;
  readonly #sink: SnapshotSink;
  readonly #hash: Hash = createHash("sha256");
  #acceptedBytes = 0;
  #over = false;
  #work: Promise<void> = Promise.resolve();

  constructor(sink: SnapshotSink) {
    this.#sink = sink;
  }

  /**
   * Queues a chunk for the sink, then calls `stored` or `failed`. The chunk's buffer may be freed
   * after the write.
   *
   * @returns `"corrupt"` for a CRC mismatch, `"gap"` for an unexpected offset, or `"accepted"`.
   */
  take(chunk: SnapshotChunk, stored: () => void, failed: (reason: string) => void): ChunkResult {
    const { offset, data } = chunk;
    if (offset !== this.#acceptedBytes) return "gap";
    if (crc32(data) !== chunk.crc32) return "corrupt";
    const bytes = data.length;
    this.#acceptedBytes += bytes;
    this.#enqueue(async () => {
      await this.#sink.write(data);
      this.#hash.update(data);
      this.storedBytes += bytes;
      freeBytes(data);
      stored();
    }, failed);
    return "accepted";
  }

  /** Verifies the total size and SHA-256, finishes the sink, then calls `done` or `failed`. */
  finish(end: SnapshotEnd, done: () => void, failed: (reason: string) => void): void {
    this.#enqueue(
      async () => {
        if (this.done) return done();
        const { totalBytes, sha256 } = end;
        if (totalBytes !== this.storedBytes) {
          throw new Error(
            `snapshot size mismatch: expected ${totalBytes} bytes, received ${this.storedBytes}`,
          );
        }
        if (!this.#hash.copy().digest().equals(sha256)) {
          throw new Error("snapshot checksum mismatch");
        }
        await this.#sink.finish();
        this.done = true;
        this.#over = true;
        done();
      },
      failed,
      true,
    );
  }

  /** Resolves when all queued chunks are written, so that `storedBytes` is the resume offset. */
  async settled(): Promise<void> {
    await this.#work;
  }

  /** Aborts the sink after any pending write, unless the transfer has already ended. */
  abort(reason: string): void {
    if (this.#over) return;
    this.#over = true;
    this.#work = this.#work.then(() => this.#sink.abort(reason));
  }

  #enqueue(
    action: () => Promise<void>,
    failed: (reason: string) => void,
    evenIfDone = false,
  ): void {
    this.#work = this.#work.then(async () => {
      if (this.#over && !(evenIfDone && this.done)) return;
      try {
        await action();
      } catch (error) {
        const reason = errorMessage(error);
        this.#over = true;
        this.#sink.abort(reason);
        failed(reason);
      }
    });
  }
}
