/**
 * Waiting with a deadline, for tests that run in real time.
 *
 * @module
 */

import { setImmediate, setTimeout as sleep } from "node:timers/promises";

/** Default deadline, long enough for an overloaded machine. */
export const TIMEOUT_MS = 120_000;

const INTERVAL_MS_MAX = 25;

/**
 * Polls `condition` and returns its first result other than `undefined` or `false`.
 *
 * @param description Names the condition in the timeout error. A function is called on timeout.
 * @param intervalMs Polling interval. By default it grows from one event loop turn to 25 ms.
 */
export async function until<T>(
  description: string | (() => string),
  condition: () => T | undefined | false | Promise<T | undefined | false>,
  timeoutMs: number = TIMEOUT_MS,
  intervalMs?: number,
): Promise<T> {
  const start = performance.now();
  for (;;) {
    const value = await condition();
    if (value !== undefined && value !== false) return value;
    const elapsedMs = performance.now() - start;
    if (elapsedMs > timeoutMs) {
      throw timeoutError(typeof description === "string" ? description : description(), timeoutMs);
    }
    const delayMs = intervalMs ?? Math.min(INTERVAL_MS_MAX, elapsedMs / 20);
    await (delayMs < 1 ? setImmediate() : sleep(delayMs));
  }
}

/** Returns the result of `promise`, or rejects when the deadline expires. */
export async function within<T>(
  description: string,
  promise: Promise<T>,
  timeoutMs: number = TIMEOUT_MS,
): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(timeoutError(description, timeoutMs)), timeoutMs);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

function timeoutError(description: string, timeoutMs: number): Error {
  return new Error(`timed out after ${timeoutMs} ms waiting for: ${description}`);
}
