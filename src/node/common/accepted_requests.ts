/**
 * Counts the application's requests, so that a planned stop can wait for them.
 *
 * A request is counted once, where it enters the public API. Its later steps, such as the retries
 * of a session or the commit of a transaction, use internal calls, which a drain does not refuse.
 *
 * @module
 */

import type { Clock } from "../contract/clock.ts";
import { StoppedError } from "../contract/errors.ts";

/** The requests that a node has accepted and not answered. */
export class AcceptedRequests {
  readonly #clock: Clock;
  readonly #drained = Promise.withResolvers<void>();
  #count = 0;
  #isDraining = false;
  #cause: unknown;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether new requests are refused. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Runs a request, or rejects with a `StoppedError` without effect if the node is stopping. */
  readonly run = <Value>(request: () => Promise<Value>): Promise<Value> => {
    if (this.#isDraining) return Promise.reject(new StoppedError(false, { cause: this.#cause }));
    this.#count++;
    try {
      return request().then(this.#resolved, this.#rejected);
    } catch (error) {
      return Promise.reject(error).catch(this.#rejected);
    }
  };

  /** Refuses new requests, and waits up to `timeoutMs` for the others. Undefined if it need not wait. */
  drain(timeoutMs: number): Promise<void> | undefined {
    this.#isDraining = true;
    if (this.#count === 0 || timeoutMs === 0) return undefined;
    return this.#drained.promise.then(this.#clock.after(timeoutMs, this.#drained.resolve));
  }

  /** Refuses new requests and ends any drain. `cause` is the node's fatal error, if any. */
  stop(cause: unknown): void {
    this.#isDraining = true;
    this.#cause = cause;
    this.#drained.resolve();
  }

  readonly #resolved = <Value>(value: Value): Value => {
    this.#ended();
    return value;
  };

  readonly #rejected = (error: unknown): never => {
    this.#ended();
    throw error;
  };

  #ended(): void {
    if (--this.#count === 0 && this.#isDraining) this.#drained.resolve();
  }
}
