/**
 * Eager release of response buffers.
 *
 * @module
 */

import process from "node:process";
import { freeBytes } from "../../api/internal.ts";

/** Deno and Bun may complete a stream write before they have sent its buffer. */
const IS_NODE = process.versions.deno === undefined && process.versions.bun === undefined;

/**
 * Frees a buffer whose stream write has succeeded, if the runtime is known to be done with it. V8
 * otherwise runs a full collection for about every 20 MiB of responses. A destroyed stream reports
 * success even for an unfinished write, so its buffers are left to the garbage collector.
 */
export function freeWritten(bytes: Uint8Array, stream: { readonly destroyed: boolean }): void {
  if (IS_NODE && !stream.destroyed) freeBytes(bytes);
}
