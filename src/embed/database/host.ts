/**
 * A member's services for the caller's side of a database, and the deadline of a call.
 *
 * @module
 */

import {
  CancelledError,
  type Clock,
  type LocalReplica,
  type Node,
  TimedOutError,
} from "../../node/mod.ts";
import type { SqliteMachine } from "../sqlite_machine/mod.ts";
import type { SqlOptions } from "./contract.ts";

/** A member's replica of a database. */
export interface Host extends LocalReplica {
  readonly node: Node<unknown, unknown>;
  readonly machine: SqliteMachine;
}

/** One call of a `Database` method. */
export interface Call {
  readonly options: SqlOptions;
  /** On the member's monotonic clock. */
  readonly deadline: number;
}

/** Longer delays overflow the runtimes' timers, which then fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Returns the options of a node request that is part of a call. */
export function requestOptions({ clock }: Host, { options: { signal }, deadline }: Call) {
  return { signal, timeoutMs: Math.max(0, deadline - clock.now()) };
}

/** Waits until the member's copy is as recent as the call's `consistency` requires. */
export function readBarrier(host: Host, call: Call): Promise<unknown> | void {
  if (call.options.consistency === "local") return host.checkServing();
  return host.steps.read(requestOptions(host, call));
}

/** Resolves after `delayMs`. With 0, resolves in the next iteration of the event loop. */
export function delay(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

/**
 * Calls `interrupt` when the call is cancelled, with the error, or at its deadline, without one.
 *
 * @returns A function that stops watching.
 */
export function watchCall(
  clock: Clock,
  { options: { signal }, deadline }: Call,
  operation: string,
  interrupt: (error?: CancelledError) => void,
): () => void {
  const cancel = () => interrupt(new CancelledError(operation, false, { cause: signal?.reason }));
  const delayMs = Math.max(0, Math.ceil(deadline - clock.now()));
  const clearTimer = delayMs > TIMER_MS_MAX ? undefined : clock.after(delayMs, () => interrupt());
  signal?.addEventListener("abort", cancel);
  if (signal?.aborted) cancel();
  return () => {
    clearTimer?.();
    signal?.removeEventListener("abort", cancel);
  };
}

/** Settles like `promise`, or rejects without effect when the call is cancelled or times out. */
export function withinCall<Value>(
  clock: Clock,
  call: Call,
  operation: string,
  promise: Promise<Value>,
): Promise<Value> {
  const { promise: interrupted, reject } = Promise.withResolvers<never>();
  const interrupt = (error?: Error) => reject(error ?? new TimedOutError(operation, false));
  const unwatch = watchCall(clock, call, operation, interrupt);
  return Promise.race([promise, interrupted]).finally(unwatch);
}
