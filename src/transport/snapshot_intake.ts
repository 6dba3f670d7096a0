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

/** Receiver-side state of one snapshot transfer. */
export class SnapshotIntake {
  /** Bytes the sink has stored. */
  storedBytes = 0;
  /** Whether the snapshot is complete and the sink has accepted it. */
  done = false;
  readonly #sink: SnapshotSink;
  readonly #onFailure: (reason: string) => void;
  readonly #hash: Hash = createHash("sha256");
  #acceptedBytes = 0;
  #over = false;
  #work: Promise<void> = Promise.resolve();

  /** @param onFailure Called after a failed write or verification has aborted the sink. */
  constructor(sink: SnapshotSink, onFailure: (reason: string) => void) {
    this.#onFailure = onFailure;
    this.#sink = sink;
  }

  /**
   * Queues a chunk for the sink, then calls `stored`. Its buffer may be freed after the write.
   *
   * @returns The problem of a chunk that is not accepted: an unexpected offset or a CRC mismatch.
   */
  take(chunk: SnapshotChunk, stored: () => void): "out of order" | "corrupt" | undefined {
    const { offset, data } = chunk;
    if (offset !== this.#acceptedBytes) return "out of order";
    if (crc32(data) !== chunk.crc32) return "corrupt";
    const bytes = data.length;
    this.#acceptedBytes += bytes;
    this.#enqueue(async () => {
      await this.#sink.write(data);
      this.#hash.update(data);
      this.storedBytes += bytes;
      freeBytes(data);
      stored();
    });
  }

  /** Verifies the total size and SHA-256, finishes the sink, then calls `done`. */
  finish({ totalBytes, sha256 }: SnapshotEnd, done: () => void): void {
    this.#enqueue(async () => {
      if (totalBytes !== this.storedBytes) {
        throw new Error(
          `snapshot size mismatch: expected ${totalBytes} bytes, received ${this.storedBytes}`,
        );
      }
      if (!this.#hash.digest().equals(sha256)) throw new Error("snapshot checksum mismatch");
      await this.#sink.finish();
      this.done = true;
      this.#over = true;
      done();
    });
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

  #enqueue(action: () => Promise<void>): void {
    this.#work = this.#work.then(async () => {
      if (this.#over) return;
      try {
        await action();
      } catch (error) {
        const reason = errorMessage(error);
        this.#over = true;
        this.#sink.abort(reason);
        this.#onFailure(reason);
      }
    });
  }
}
