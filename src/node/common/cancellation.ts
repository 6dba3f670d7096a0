/**
 * Cancellation of requests through an `AbortSignal`, and errors of interrupted requests.
 *
 * @module
 */

import { abortable } from "../../base/abortable.ts";
import {
  CancelledError,
  MembershipError,
  type MembershipErrorCode,
  RequestError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";

/** Throws a `CancelledError` without effect if `signal` is aborted. */
export function throwIfCancelled(operation: string, signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new CancelledError(operation, false, { cause: signal.reason });
}

/**
 * Settles like `promise`, or rejects with `CancelledError` as soon as `signal` is aborted.
 *
 * @param cancel Releases what the wait holds, and returns whether the operation may take effect.
 */
export function cancellable<Value>(
  operation: string,
  promise: Promise<Value>,
  signal: AbortSignal | undefined,
  cancel: () => boolean,
): Promise<Value> {
  const error = () => new CancelledError(operation, cancel(), { cause: signal!.reason });
  return abortable(promise, signal, error);
}

/** Sets `mayHaveTakenEffect` on an error, because an earlier attempt or step may have had one. */
export function inDoubt(operation: string, error: RequestError): RequestError {
  if (error.mayHaveTakenEffect) return error;
  const options = { cause: error.cause };
  if (error instanceof TimedOutError) return new TimedOutError(operation, true);
  if (error instanceof CancelledError) return new CancelledError(operation, true, options);
  if (error instanceof StoppedError) return new StoppedError(true, options);
  const text = `${error.message}; an earlier attempt may have taken effect`;
  if (error instanceof MembershipError) {
    return new MembershipError(error.code as MembershipErrorCode, text, true);
  }
  return new RequestError(error.code, text, true, { cause: error });
}
