/**
 * Retries a session write across endpoints until it gets a response or times out. Retrying is safe
 * because the servers deduplicate the writes of a session.
 *
 * @module
 */

import type { SessionPosition } from "../../../api/node.ts";
import { steadyNow } from "../../channel/mod.ts";
import { EtcdError, mostInformativeError } from "../protocol/errors.ts";
import { GrpcStatus } from "../../../api/internal_client.ts";
import { awaitShared, pause, throwIfCancelled, unlessCancelled } from "./deadline.ts";
import type { SessionWrite } from "./session.ts";
import { EtcdStatus } from "../protocol/statuses.ts";

/** The calls that an exactly-once write needs. Each rejects with an `EtcdError` on failure. */
export interface ExactlyOnceCalls<Response> {
  /** Opens a session. */
  readonly open: (timeoutMs: number) => Promise<string>;
  /** Sends the write through the standard etcd API, without a session. */
  readonly plain: (timeoutMs: number) => Promise<Response>;
  /** Makes one write attempt, which times out at `until` on the `steadyNow()` clock. */
  readonly attempt: (position: SessionPosition, until: number) => Promise<Response>;
  /** Whether the error came from an invalid auth token that has since been replaced. */
  readonly hasLoggedInAgain?: (error: EtcdError) => boolean;
  /** Cancels the waits between attempts and for the session. */
  readonly signal?: AbortSignal | undefined;
}

/** Maximum duration of one attempt before the write fails over to another endpoint. */
const ATTEMPT_MS_MAX = 3_000;
const WAIT_MS_MIN = 20;
const WAIT_MS_MAX = 500;

/**
 * Performs a write with exactly-once semantics.
 *
 * @param deadline a time on the `steadyNow()` clock.
 * @throws EtcdError whose `mayHaveTakenEffect` covers all attempts.
 */
export async function writeExactlyOnce<Response>(
  write: SessionWrite,
  deadline: number,
  calls: ExactlyOnceCalls<Response>,
): Promise<Response> {
  const left = (): number => leftUntil(deadline);
  let reportedError: EtcdError | undefined;
  let wasLoggedOut = false;
  for (let waitMs = WAIT_MS_MIN;; waitMs = Math.min(waitMs * 2, WAIT_MS_MAX)) {
    const outcome = await attemptWithin(write, deadline, calls);
    if (outcome.type === "responded") return outcome.response;
    // Without sessions, a write with an unknown outcome must not be retried.
    if (outcome.type === "no-sessions") return await calls.plain(left());
    const { error } = outcome;
    reportedError = mostInformativeError(reportedError, error);
    // The session caches an auth rejection and would replay it even after a new login.
    const isCachedRejection: boolean = !wasLoggedOut && calls.hasLoggedInAgain?.(error) === true;
    wasLoggedOut ||= isCachedRejection;
    const isExpired = error.reason === EtcdStatus.sessionExpired.details;
    const renewed = (isExpired || isCachedRejection && !write.isInDoubt) && settleExpired(write);
    if (!renewed && !isTransient(error) || left() <= waitMs) throw finalError(reportedError, write);
    await pause(waitMs, calls.signal);
  }
}

/** Returns the remaining time, but at least 1 ms, because calls reject a timeout of 0. */
function leftUntil(deadline: number): number {
  return Math.max(1, deadline - steadyNow());
}

type Outcome<Response> =
  | { readonly type: "responded"; readonly response: Response }
  | { readonly type: "no-sessions" }
  | { readonly type: "failed"; readonly error: EtcdError };

async function attemptWithin<Response>(
  write: SessionWrite,
  deadline: number,
  calls: ExactlyOnceCalls<Response>,
): Promise<Outcome<Response>> {
  try {
    throwIfCancelled(calls.signal);
    let isOpening = false;
    const pending = write.position(() => {
      isOpening = true;
      return orUndefined(calls.open(leftUntil(deadline)));
    });
    const opened = isOpening ? pending : awaitShared(pending, deadline, "the session");
    const position = await unlessCancelled(opened, calls.signal);
    if (position === undefined) return { type: "no-sessions" };
    // Leave time for another attempt.
    const until = steadyNow() + Math.min(ATTEMPT_MS_MAX, leftUntil(deadline) / 2);
    return { type: "responded", response: await calls.attempt(position, until) };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    write.isInDoubt ||= error.mayHaveTakenEffect;
    return { type: "failed", error };
  }
}

/** Moves a write to a new session and returns true, unless an attempt may have been applied. */
function settleExpired(write: SessionWrite): boolean {
  if (write.isInDoubt) write.expire();
  else write.renew();
  return !write.isInDoubt;
}

/** Resolves with undefined if the server, like etcd, does not implement sessions. */
async function orUndefined(opening: Promise<string>): Promise<string | undefined> {
  try {
    return await opening;
  } catch (error) {
    if (error instanceof EtcdError && error.status === GrpcStatus.UNIMPLEMENTED) return undefined;
    throw error;
  }
}

/** Whether an error is transient, so that a retry or another endpoint may succeed. */
export function isTransient({ status }: EtcdError): boolean {
  return TRANSIENT_STATUSES.includes(status);
}

const { UNAVAILABLE, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL, ABORTED } = GrpcStatus;
const TRANSIENT_STATUSES: readonly number[] = [
  UNAVAILABLE,
  DEADLINE_EXCEEDED,
  UNKNOWN,
  INTERNAL,
  ABORTED,
];

/** Returns the error with `mayHaveTakenEffect` covering all attempts of the write. */
function finalError(error: EtcdError, write: SessionWrite): EtcdError {
  return new EtcdError({ ...error, mayHaveTakenEffect: write.isInDoubt });
}
