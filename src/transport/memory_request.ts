/**
 * Size limit and timeout for requests on the in-memory network.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { ASK_BYTES_MAX } from "./wire/mod.ts";
import { NoResponseError } from "./errors.ts";

/**
 * Enforces the same body size limit as the gRPC transport.
 *
 * @throws NoResponseError if the body is too large.
 */
export function checkBody(what: string, nodeId: number, body: Uint8Array): void {
  if (body.length <= ASK_BYTES_MAX) return;
  const text = `the ${what} must have at most ${ASK_BYTES_MAX} bytes: it has ${body.length}`;
  throw new NoResponseError(nodeId, text, false);
}

/**
 * Awaits `response` with a timeout.
 *
 * @throws NoResponseError after `timeoutMs`.
 */
export async function withinDeadline<T>(
  nodeId: number,
  response: Promise<T>,
  timeoutMs: number,
): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new NoResponseError(nodeId, `timed out after ${timeoutMs} ms`, true)),
      timeoutMs,
    );
  });
  try {
    return await Promise.race([response, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
