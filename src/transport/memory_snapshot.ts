/**
 * Snapshot transfer on the in-memory network, at one chunk per round. A partition or a closed node
 * fails the transfer; it is never resumed.
 *
 * @module
 */

import type {
  OutgoingSnapshot,
  SnapshotChunks,
  SnapshotOutcome,
  SnapshotProgress,
  SnapshotSink,
  SnapshotTransfer,
} from "./contract.ts";
import { errorMessage } from "../base/error_message.ts";

/** The network operations that a snapshot transfer needs. */
export interface MemoryPath {
  /** Schedules `step` for the network's next delivery round. */
  later(step: () => void): void;
  /** Returns the reason why the receiver is unreachable, if it is. */
  linkError(): string | undefined;
  /** Offers the snapshot to the receiver. Returns a sink or a rejection reason. */
  offer(): SnapshotSink | string;
  /** Called after each chunk is stored. */
  onStored(bytes: number): void;
}

/** A snapshot transfer on the in-memory network. */
export class MemorySnapshotTransfer implements SnapshotTransfer {
  readonly done: Promise<SnapshotOutcome>;
  readonly #path: MemoryPath;
  readonly #chunks: SnapshotChunks;
  readonly #source: AsyncIterator<Uint8Array>;
  #report!: (outcome: SnapshotOutcome) => void;
  #sink: SnapshotSink | undefined;
  #bytes = 0;
  #over = false;
  #busy = false;
  #reason: string | undefined;

  constructor(path: MemoryPath, snapshot: OutgoingSnapshot) {
    this.#path = path;
    this.#chunks = snapshot.chunks;
    this.#source = this.#chunks[Symbol.asyncIterator]();
    this.done = new Promise((resolve) => this.#report = resolve);
    path.later(() => this.#begin());
  }

  progress(): SnapshotProgress {
    return { storedBytes: this.#bytes, resumptions: 0 };
  }

  abort(reason: string): void {
    if (this.#over) return;
    // Let a pending write finish first, because sink calls must not overlap.
    if (this.#busy) this.#reason ??= reason;
    else this.#fail(reason);
  }

  #begin(): void {
    if (this.#over) return;
    const linkError = this.#path.linkError();
    if (linkError !== undefined) return this.#fail(linkError);
    const sink = this.#path.offer();
    if (typeof sink === "string") return this.#fail(sink);
    this.#sink = sink;
    this.#continue(sink);
  }

  #continue(sink: SnapshotSink): void {
    if (this.#over) return;
    const linkError = this.#reason ?? this.#path.linkError();
    if (linkError !== undefined) return this.#fail(linkError);
    this.#sendNextChunk(sink).then((ended) => {
      this.#busy = false;
      if (this.#over) return;
      if (ended) this.#finish({ ok: true, bytes: this.#bytes });
      else this.#path.later(() => this.#continue(sink));
    }, (error) => {
      this.#busy = false;
      this.#fail(errorMessage(error));
    });
  }

  async #sendNextChunk(sink: SnapshotSink): Promise<boolean> {
    const next = await this.#source.next();
    if (this.#over) return false;
    this.#busy = true;
    if (next.done === true) {
      await sink.finish();
      return true;
    }
    const bytes = new Uint8Array(next.value);
    this.#chunks.recycle?.(next.value);
    await sink.write(bytes);
    this.#bytes += bytes.length;
    this.#path.onStored(bytes.length);
    return false;
  }

  #fail(reason: string): void {
    if (this.#over) return;
    this.#sink?.abort(reason);
    this.#source.return?.()?.then(undefined, () => {});
    this.#finish({ ok: false, reason });
  }

  #finish(outcome: SnapshotOutcome): void {
    this.#over = true;
    this.#report(outcome);
  }
}
