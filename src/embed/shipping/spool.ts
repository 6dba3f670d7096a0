/**
 * Temporary local copies of streams, and file I/O that leaves disk space for the node.
 *
 * @module
 */

import { randomUUID } from "node:crypto";
import { type FileHandle, open, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "../../base/files.ts";
import type { Chunks } from "./destination.ts";

const MIB = 1024 * 1024;
const SPACE_CHECK_BYTES = 8 * MIB;
/** Space to leave free: a tenth of the file system, up to this size. */
const RESERVE_BYTES_MAX = 1024 * MIB;

/** Consumes `content` at local speed, and then lets `use` read it at any speed. */
export type Spool = (content: Chunks, use: (copy: Chunks) => Promise<void>) => Promise<void>;

/** Returns a spool that uses a file in `directory`. */
export function fileSpool(directory: string): Spool {
  return async (content, use) => {
    const path = join(directory, `backup-${randomUUID()}.part`);
    const file = await open(path, "wx+", PRIVATE_FILE_MODE);
    try {
      // Without a name, the file cannot outlive a killed process.
      await rm(path);
      await writeChunks(file, directory, content);
      await use(readChunks(file));
    } finally {
      await file.close();
    }
  };
}

/** Appends to a file in `directory`. Throws before the disk is full, which would stop a node. */
export async function writeChunks(
  file: FileHandle,
  directory: string,
  content: Chunks,
  signal?: AbortSignal,
): Promise<void> {
  let uncheckedBytes = Infinity;
  for await (const chunk of content) {
    signal?.throwIfAborted();
    if ((uncheckedBytes += chunk.length) >= SPACE_CHECK_BYTES) {
      await requireSpace(directory, chunk.length);
      uncheckedBytes = 0;
    }
    for (let at = 0; at < chunk.length;) {
      at += (await file.write(chunk, at, chunk.length - at)).bytesWritten;
    }
  }
}

async function requireSpace(directory: string, bytes: number): Promise<void> {
  // Some file systems report no size, and Deno needs a permission to ask.
  const stats = await statfs(directory).catch(() => undefined);
  if (!stats?.blocks) return;
  const freeBytes = stats.bavail * stats.bsize;
  if (freeBytes - bytes >= Math.min(RESERVE_BYTES_MAX, stats.blocks * stats.bsize / 10)) return;
  throw new Error(`${directory} has only ${Math.floor(freeBytes / MIB)} MiB free: add disk space`);
}

/** Streams a file from its start. */
export async function* readChunks(
  file: FileHandle,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { size } = await file.stat();
  for (let at = 0; at < size;) {
    signal?.throwIfAborted();
    const chunk = new Uint8Array(Math.min(MIB, size - at));
    const { bytesRead } = await file.read(chunk, 0, chunk.length, at);
    if (bytesRead === 0) return;
    at += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}
