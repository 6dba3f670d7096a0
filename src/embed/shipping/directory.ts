/**
 * A directory as a destination. All calls are asynchronous, because a network mount can hang.
 *
 * @module
 */

import { randomUUID } from "node:crypto";
import { mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { dirname, join, posix, resolve } from "node:path";
import process from "node:process";
import { PRIVATE_FILE_MODE } from "../../base/files.ts";
import {
  type Chunks,
  DamagedObject,
  type Destination,
  isInRange,
  type NameRange,
} from "./destination.ts";
import { readChunks, writeChunks } from "./spool.ts";

/** Time without a write after which a temporary file is considered abandoned. */
const ABANDONED_MS = 3_600_000;

/** Stores each object as a file. Directories are created on demand. */
export class DirectoryDestination implements Destination {
  readonly url: string;

  constructor(path: string) {
    this.url = resolve(path);
  }

  async put(name: string, content: Chunks, signal?: AbortSignal): Promise<void> {
    const [path, partials] = [join(this.url, name), join(this.url, "partial")];
    await makeDirectory(partials);
    await removeAbandoned(partials);
    const partial = join(partials, `${randomUUID()}.part`);
    const file = await open(partial, "wx", PRIVATE_FILE_MODE);
    try {
      try {
        await writeChunks(file, this.url, content, signal);
        await file.sync();
      } finally {
        await file.close();
      }
      await makeDirectory(dirname(path));
      await rename(partial, path);
    } catch (error) {
      await rm(partial, { force: true });
      throw error;
    }
    await syncDirectory(dirname(path));
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const file = await open(join(this.url, name), "r").catch(ignoreMissing);
    if (file === undefined) throw new DamagedObject(name, "is missing");
    try {
      yield* readChunks(file, signal);
    } finally {
      await file.close();
    }
  }

  async list(folder: string, range: NameRange, signal?: AbortSignal): Promise<string[]> {
    signal?.throwIfAborted();
    const { after = "", before } = range;
    if (folder < after.slice(0, folder.length) || !isInRange(folder, { before })) return [];
    const path = join(this.url, folder);
    const names: string[][] = [];
    for (const entry of await readdir(path, { withFileTypes: true }).catch(ignoreMissing) ?? []) {
      const name = folder + entry.name;
      if (entry.isDirectory()) names.push(await this.list(`${name}/`, range, signal));
      else if (isInRange(name, range)) names.push([name]);
    }
    return names.flat().sort();
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    await rm(join(this.url, name), { force: true });
    try {
      for (let folder = posix.dirname(name); folder !== "."; folder = posix.dirname(folder)) {
        await rmdir(join(this.url, folder));
      }
    } catch {
      // The directory holds other objects.
    }
  }
}

function ignoreMissing(error: { code?: string }): undefined {
  if (error.code !== "ENOENT") throw error;
}

/** Creates a directory and its parents durably. */
async function makeDirectory(path: string): Promise<void> {
  if (await stat(path).catch(ignoreMissing) !== undefined) return;
  if (dirname(path) !== path) await makeDirectory(dirname(path));
  await mkdir(path, { recursive: true, mode: 0o700 });
  await syncDirectory(dirname(path));
}

async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}

/** Removes the temporary files of killed processes, which would otherwise accumulate. */
async function removeAbandoned(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (!/^[0-9a-f-]{36}\.part$/.test(name)) continue;
    const path = join(directory, name);
    const stats = await stat(path).catch(ignoreMissing);
    if (stats && Date.now() - stats.mtimeMs > ABANDONED_MS) await rm(path, { force: true });
  }
}
