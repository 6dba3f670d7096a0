/**
 * Callers that wait for an event, subject to a deadline and an `AbortSignal`.
 *
 * @module
 */

import type { RaftError } from "../../raft/mod.ts";
import { StoppedError, TimedOutError } from "../contract/errors.ts";
import { cancellable } from "./cancellation.ts";

/** A caller's request. */
export interface TimedCall {
  /** Names the request in errors. */
  readonly operation: string;
  /** Monotonic time in milliseconds. */
  readonly deadline: number;
  readonly signal?: AbortSignal | undefined;
}

/** The calls that wait for one kind of event. */
export class Waiters<Call extends TimedCall = TimedCall> {
  readonly #waiting = new Map<PromiseWithResolvers<void>, Call>();
  readonly #mayTakeEffect: boolean;

  /** @param mayTakeEffect Whether a call may take effect although its wait fails. */
  constructor(mayTakeEffect: boolean) {
    this.#mayTakeEffect = mayTakeEffect;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Waits until the call is settled or cancelled. */
  wait(call: Call): Promise<void> {
    const waiter = Promise.withResolvers<void>();
    this.#waiting.set(waiter, call);
    return cancellable(call.operation, waiter.promise, call.signal, () => {
      this.#waiting.delete(waiter);
      return this.#mayTakeEffect;
    });
  }

  /** Resolves the matching calls, or rejects them if `errorOf` is given. */
  settle(matches: (call: Call) => boolean = () => true, errorOf?: (call: Call) => RaftError): void {
    for (const [waiter, call] of this.#waiting) {
      if (!matches(call)) continue;
      this.#waiting.delete(waiter);
      if (errorOf === undefined) waiter.resolve();
      else waiter.reject(errorOf(call));
    }
  }

  /** Rejects the calls whose deadline has passed with `TimedOutError`. */
  expire(now: number, reason?: string): void {
    const errorOf = (call: Call) => new TimedOutError(call.operation, this.#mayTakeEffect, reason);
    this.settle(({ deadline }) => deadline <= now, errorOf);
  }

  /** Rejects all calls with `StoppedError`. */
  stop(cause: RaftError | undefined): void {
    this.settle(() => true, () => new StoppedError(this.#mayTakeEffect, { cause }));
  }
}
