/**
 * Coalesces the HTTP/2 frames of one event loop iteration into a single socket write, as Node does
 * natively. Deno 2.9.3 writes each frame separately (three per response) and Bun 1.4.5 each
 * response, which takes a third of a call's CPU time.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import process from "node:process";
import { setImmediate } from "node:timers";

const { deno, bun } = process.versions;

/** Enables write coalescing on `socket` and calls `begin`, which must start the HTTP/2 session. */
export function coalesceWrites(socket: Socket, begin: () => void): void {
  if (deno === undefined && bun === undefined) return begin();
  const write = socket.write.bind(socket) as (frames: Uint8Array) => boolean;
  let isCorked = false;
  const uncork = (): void => {
    isCorked = false;
    socket.uncork();
  };
  socket._writev = (chunks, end) => {
    socket._write(Buffer.concat(chunks.map(({ chunk }) => chunk)), "buffer" as BufferEncoding, end);
  };
  socket.write = (frames: Uint8Array | string) => {
    if (!isCorked) {
      isCorked = true;
      socket.cork();
      setImmediate(uncork);
    }
    return write(frames as Uint8Array);
  };
  if (bun === undefined) return begin();
  // Hide the native handle, or Bun would write to it directly and bypass `socket.write`.
  const handled = socket as { _handle?: unknown };
  const { _handle } = handled;
  handled._handle = undefined;
  begin();
  handled._handle = _handle;
}
