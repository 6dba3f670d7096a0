/**
 * Tracks consecutive snapshot failures, for backoff and for `status().problem`.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import type { Clock } from "../contract/clock.ts";

/** Backoff after the first failure. It doubles with each further one. */
const BACKOFF_MS_MIN = 250;
const BACKOFF_MS_MAX = 10_000;

/** Time after which a failure that was not repeated is no longer reported. */
const REPORTED_MS = 5 * 60_000;

/** The consecutive failures of one kind of snapshot operation. */
export class SnapshotFailures {
  readonly #clock: Pick<Clock, "now">;
  readonly #operation: string;
  #last: { readonly cause: unknown; readonly at: number } | undefined;
  #backoffMs = 0;

  /** @param operation Completes the phrase "the replica cannot". */
  constructor(clock: Pick<Clock, "now">, operation: string) {
    this.#clock = clock;
    this.#operation = operation;
  }

  /** Whether the next attempt must wait. */
  get isBackingOff(): boolean {
    return this.#last !== undefined && this.#clock.now() < this.#last.at + this.#backoffMs;
  }

  /** Describes the last attempt if it failed recently. */
  get problem(): string | undefined {
    const last = this.#last;
    if (last === undefined || this.#clock.now() >= last.at + REPORTED_MS) return undefined;
    return `the replica cannot ${this.#operation}: ${errorMessage(last.cause)}`;
  }

  failed(cause: unknown): void {
    this.#last = { cause, at: this.#clock.now() };
    this.#backoffMs = Math.min(Math.max(2 * this.#backoffMs, BACKOFF_MS_MIN), BACKOFF_MS_MAX);
  }

  succeeded(): void {
    this.#last = undefined;
    this.skipBackoff();
  }

  /** Allows an immediate attempt. */
  skipBackoff(): void {
    this.#backoffMs = 0;
  }
}
