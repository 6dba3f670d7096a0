/**
 * Deadline and cancellation helpers.
 *
 * @module
 */

import { clearTimeout } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { abortable } from "../../../api/internal_client.ts";
import { atDeadline } from "../../channel/mod.ts";
import { EtcdError } from "../protocol/errors.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/**
 * Waits for an operation that another call started, possibly with a later deadline.
 *
 * @param deadline a time on the `steadyNow()` clock.
 * @param name the operation, for the error message.
 * @throws EtcdError `DEADLINE_EXCEEDED` at the deadline. The operation continues.
 */
export function awaitShared<Result>(
  operation: Promise<Result>,
  deadline: number,
  name: string,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = atDeadline(deadline, () => {
      const reason = `timed out waiting for ${name}`;
      reject(new EtcdError({ status: GrpcStatus.DEADLINE_EXCEEDED, reason, retryable: true }));
    });
    operation.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

/**
 * Waits for a step that precedes a request and may be shared with other calls, such as a login.
 *
 * @throws EtcdError `CANCELLED` as soon as `signal` aborts. The step continues.
 */
export function unlessCancelled<Result>(
  step: Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  return abortable(step, signal, cancelledError);
}

/** Waits for `ms` milliseconds, or until `signal` aborts. */
export function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return sleep(ms, undefined, { signal }).catch(() => {});
}

/** Throws `EtcdError` `CANCELLED` if `signal` has aborted. For calls with no write in flight. */
export function throwIfCancelled(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw cancelledError();
}

function cancelledError(): EtcdError {
  return new EtcdError({ status: GrpcStatus.CANCELLED, reason: "the call was cancelled" });
}
