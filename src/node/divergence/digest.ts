/**
 * Computes a state machine's digest without blocking the event loop.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { TableDigest } from "../../proto/generated/raft.ts";
import type { Clock } from "../contract/clock.ts";
import type { DigestChunk, Digestible } from "../contract/state_machine.ts";

/**
 * Bounds on the time spent hashing per event loop turn, in milliseconds. Between them it equals the
 * time that other work took, so that a busy node still finishes.
 */
const [SLICE_MS_MIN, SLICE_MS_MAX] = [1, 25];

/** Tables with a digest of their own, and the characters kept of a name, to fit in a response. */
const [TABLES_MAX, NAME_LENGTH_MAX] = [256, 64];

/** When each node last stopped hashing. The digests of its regions do not count as other work. */
const HASHED_AT = new WeakMap<Clock, number>();

/** The digest of a state machine as of one log index. */
export class Digest {
  readonly index: number;
  /** The hash, once it is complete. Stays empty after a failure or cancellation. */
  value = "";
  /** The hash of each table, as far as the state machine names them. */
  readonly tables: TableDigest[] = [];
  /** Time for which the event loop was occupied, in milliseconds. */
  busyMs = 0;
  /** Rounds in which the hash was compared with the other members'. */
  rounds = 0;
  readonly #clock: Clock;
  readonly #ended: (error?: unknown) => void;
  readonly #hash = createHash("sha256");
  /** The table that is being read. The chunks before the first have no name. */
  #table = { name: "", hash: createHash("sha256") };
  #chunks: Iterator<DigestChunk> | undefined;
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
      // Nothing uses a cancelled digest, so a failure to close its stream must not fail the
      // shutdown or snapshot installation that cancelled it.
    }
  }

  /** Returns the tables that have another hash in `others`. */
  differingTables(others: readonly TableDigest[]): string[] {
    return this.tables.filter(({ name, digest }) =>
      others.some((other) => other.name === name) &&
      !others.some((other) => other.name === name && other.digest === digest)
    ).map(({ name }) => name);
  }

  #beginTable(next: string): void {
    const { name, hash } = this.#table;
    const digest = hash.digest("base64");
    this.#hash.update(JSON.stringify([name, digest]));
    if (name !== "" && this.tables.length < TABLES_MAX) {
      this.tables.push({ name: name.slice(0, NAME_LENGTH_MAX), digest });
    }
    this.#table = { name: next, hash: createHash("sha256") };
  }

  #step(sliceMs: number): void {
    const start = this.#clock.now();
    let error: unknown;
    try {
      do {
        const next = this.#chunks!.next();
        if (next.done === true) {
          this.#beginTable("");
          this.value = this.#hash.digest("base64");
        } else if (typeof next.value === "object" && "table" in next.value) {
          this.#beginTable(next.value.table);
        } else this.#table.hash.update(next.value);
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

function* chunksOf(machine: Digestible): Generator<DigestChunk> {
  if (machine.digestChunks === undefined) yield machine.digest!();
  else yield* machine.digestChunks();
}
