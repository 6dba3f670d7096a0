/**
 * Deadline helpers.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import { steadyNow } from "../../grpc/client/mod.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { EtcdError } from "../api/errors.ts";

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
    const expire = (): void =>
      reject(
        new EtcdError({
          status: GrpcStatus.DEADLINE_EXCEEDED,
          reason: `timed out waiting for ${name}`,
          endpoint: "the cluster",
          mayHaveTakenEffect: false,
          retryable: true,
        }),
      );
    const timer = setTimeout(
      expire,
      Math.max(0, Math.min(deadline - steadyNow(), LONGEST_TIMER_MS)),
    );
    operation.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}
