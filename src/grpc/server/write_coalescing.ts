/**
 * Writes the frames of HTTP/2 of one turn of the event loop to the socket as one piece. Node does so by
 * itself. Deno (2.9.3) writes each frame alone, three for a response, and Bun (1.4.5) each response, which
 * takes a third of the processor time of a call.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import process from "node:process";
import { setImmediate } from "node:timers";

const { deno, bun } = process.versions;

/** Runs `begin`, which begins HTTP/2 on `socket`; from then on what is written there is joined. */
export function joinWrites(socket: Socket, begin: () => void): void {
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
  // Bun writes past the socket where it finds the handle.
  const handled = socket as { _handle?: unknown };
  const { _handle } = handled;
  handled._handle = undefined;
  begin();
  handled._handle = _handle;
}
