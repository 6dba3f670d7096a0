/**
 * Computes a state machine's digest without blocking the event loop.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { Clock } from "../contract/clock.ts";
import type { Digestible } from "../contract/state_machine.ts";

/**
 * Bounds on the time spent hashing per event loop turn, in milliseconds. Between them it equals the
 * time that other work took, so that a busy node still finishes.
 */
const [SLICE_MS_MIN, SLICE_MS_MAX] = [1, 25];

/** When each node last stopped hashing. The digests of its regions do not count as other work. */
const HASHED_AT = new WeakMap<Clock, number>();

/** The digest of a state machine as of one log index. */
export class Digest {
  readonly index: number;
  /** The hash, once it is complete. Stays empty after a failure or cancellation. */
  value = "";
  /** Time for which the event loop was occupied, in milliseconds. */
  busyMs = 0;
  readonly #clock: Clock;
  readonly #ended: (error?: unknown) => void;
  readonly #hash = createHash("sha256");
  #chunks: Iterator<Uint8Array | string> | undefined;
  #cancelStep: (() => void) | undefined;

  /** @param ended Called once the digest is complete or has failed. */
  constructor(index: number, clock: Clock, ended: (error?: unknown) => void) {
    this.index = index;
    this.#clock = clock;
    this.#ended = ended;
  }

  get isRunning(): boolean {
    return this.#chunks !== undefined;
  }

  /** Reads the first chunk before it returns, which fixes the machine's view of its state. */
  start(machine: Digestible): void {
    this.#chunks = chunksOf(machine);
    this.#step(0);
  }

  /** Releases the machine's view of its state. */
  cancel(): void {
    const chunks = this.#chunks;
    this.#chunks = undefined;
    this.#cancelStep?.();
    try {
      chunks?.return?.();
    } catch {
      // The digest is no longer needed.
    }
  }

  #step(sliceMs: number): void {
    const start = this.#clock.now();
    let error: unknown;
    try {
      do {
        const next = this.#chunks!.next();
        if (next.done === true) this.value = this.#hash.digest("base64");
        else this.#hash.update(next.value);
      } while (this.value === "" && this.#clock.now() - start < sliceMs);
    } catch (cause) {
      error = cause ?? new Error("the digest failed");
    }
    const end = this.#clock.now();
    this.busyMs += end - start;
    HASHED_AT.set(this.#clock, end);
    if (this.value === "" && error === undefined) {
      this.#cancelStep = this.#clock.after(0, () => {
        const otherMs = this.#clock.now() - HASHED_AT.get(this.#clock)!;
        this.#step(Math.min(Math.max(otherMs, SLICE_MS_MIN), SLICE_MS_MAX));
      });
      return;
    }
    this.cancel();
    this.#ended(error);
  }
}

function* chunksOf(machine: Digestible): Generator<Uint8Array | string> {
  if (machine.digestChunks === undefined) yield machine.digest!();
  else yield* machine.digestChunks();
}
