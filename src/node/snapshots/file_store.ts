/**
 * The snapshot store in files of one directory, whose format `snapshot_file.ts` describes.
 *
 * @module
 */

import { type FileHandle, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import { createPrivateFile, makePrivateDirectory, syncDirectory } from "../../base/files.ts";
import { SnapshotStoreError } from "../contract/errors.ts";
import type { SnapshotChunks } from "../../transport/contract.ts";
import type { SnapshotStore, SnapshotWriter, StoredSnapshot, StoredSnapshots } from "./store.ts";
import {
  ARRIVING,
  encodeFooter,
  fileError,
  type Footer,
  isSnapshotName,
  readFooter,
  SEALED,
  sealedNames,
  serialOf,
} from "./snapshot_file.ts";

const READ_BYTES = 256 * 1024;

/**
 * Bytes after which what was written is synced: so few that the syncs of logs on the same disk, which
 * often wait for this one, wait for little; and that the sync at the end finds little to do.
 */
const SYNC_BYTES = 1024 * 1024;

/** Keeps snapshots in files of one directory, which it makes when it is needed. */
export class FileSnapshotStore implements SnapshotStore {
  readonly isDurable = true;
  readonly #directory: string;
  #serial = 0;
  /** Whether a power cut leaves the directory. */
  #directoryIsDurable = false;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    const { index } = metadata;
    // No two snapshots share a name: one that was superseded may still be finishing.
    const path = join(this.#directory, `region-${regionId}-${index}-${++this.#serial}`);
    const what = `keep the snapshot of index ${index} of region ${regionId}`;
    try {
      this.#makeDirectory();
      const handle = await createPrivateFile(path + ARRIVING);
      return new FileWriter(handle, path, { regionId, metadata });
    } catch (cause) {
      throw fileError(what, cause);
    }
  }

  #makeDirectory(): void {
    makePrivateDirectory(this.#directory);
    if (this.#directoryIsDurable) return;
    syncDirectory(dirname(this.#directory));
    this.#directoryIsDurable = true;
  }

  async list(regionId: number): Promise<StoredSnapshots> {
    const sound: StoredSnapshot[] = [];
    const damaged: { index: number; place: string }[] = [];
    for (const name of sealedNames(await this.#names(), regionId)) {
      const place = join(this.#directory, name);
      const footer = footerOf(place);
      if (footer === "gone") continue;
      if (footer?.regionId === regionId) sound.push(new FileSnapshot(place, footer));
      else damaged.push({ index: Number(name.split("-")[2]), place });
    }
    return { sound, damaged };
  }

  async clean(kept: readonly StoredSnapshot[]): Promise<void> {
    const places = new Set(kept.map(({ place }) => place));
    for (const name of await this.#names()) {
      const path = join(this.#directory, name);
      if (!places.has(path)) await removeQuietly(path);
    }
  }

  async #names(): Promise<string[]> {
    try {
      const names = (await readdir(this.#directory)).filter(isSnapshotName);
      // Whoever is about to remove one of these must not find another one in its place.
      for (const name of names) this.#serial = Math.max(this.#serial, serialOf(name));
      return names;
    } catch (cause) {
      if ((cause as { code?: string }).code === "ENOENT") return [];
      throw fileError(`list ${this.#directory}`, cause);
    }
  }
}

class FileWriter implements SnapshotWriter {
  readonly #handle: FileHandle;
  readonly #path: string;
  readonly #identity: Pick<Footer, "regionId" | "metadata">;
  #bytes = 0;
  #unsyncedBytes = 0;
  #checksum = 0;
  #open = true;
  #sealed = false;

  /** @param path of the file, without its ending. */
  constructor(
    handle: FileHandle,
    path: string,
    identity: Pick<Footer, "regionId" | "metadata">,
  ) {
    this.#handle = handle;
    this.#path = path;
    this.#identity = identity;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#guard(async () => {
      await this.#handle.writeFile(bytes);
      this.#checksum = crc32(bytes, this.#checksum);
      this.#bytes += bytes.length;
      this.#unsyncedBytes += bytes.length;
      if (this.#unsyncedBytes < SYNC_BYTES) return;
      this.#unsyncedBytes = 0;
      await this.#handle.datasync();
    });
  }

  async seal(): Promise<StoredSnapshot> {
    const footer = { ...this.#identity, bytes: this.#bytes, checksum: this.#checksum };
    await this.#guard(async () => {
      await this.#handle.writeFile(encodeFooter(footer));
      await this.#handle.sync();
      this.#open = false;
      await this.#handle.close();
      await rename(this.#path + ARRIVING, this.#path + SEALED);
      syncDirectory(dirname(this.#path));
    });
    this.#sealed = true;
    return new FileSnapshot(this.#path + SEALED, footer);
  }

  async discard(): Promise<void> {
    try {
      if (this.#open) await this.#handle.close();
    } catch {
      // The file goes either way.
    }
    this.#open = false;
    await removeQuietly(this.#path + ARRIVING);
    // Its name could not be synced; one that was handed on is not this writer's any more.
    if (!this.#sealed) await removeQuietly(this.#path + SEALED);
  }

  async #guard(action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (cause) {
      throw fileError(`write ${this.#path}`, cause);
    }
  }
}

class FileSnapshot implements StoredSnapshot {
  readonly regionId: number;
  readonly metadata: SnapshotMetadata;
  readonly bytes: number;
  readonly place: string;
  readonly #checksum: number;
  /** How many read it: it goes when the last one has ended. */
  #readers = 0;
  #isRemoved = false;

  constructor(path: string, footer: Footer) {
    this.regionId = footer.regionId;
    this.metadata = footer.metadata;
    this.bytes = footer.bytes;
    this.place = path;
    this.#checksum = footer.checksum;
  }

  read(): SnapshotChunks {
    const spare: Uint8Array[] = [];
    return {
      [Symbol.asyncIterator]: () => this.#chunks(spare),
      recycle(chunk) {
        if (chunk.length === READ_BYTES && spare.length === 0) spare.push(chunk);
      },
    };
  }

  /** @param spare chunks that are read into before new ones are made. */
  async *#chunks(spare: Uint8Array[]): AsyncGenerator<Uint8Array> {
    let handle: FileHandle;
    try {
      handle = await open(this.place, "r");
    } catch (cause) {
      throw fileError(`open ${this.place}`, cause);
    }
    this.#readers++;
    try {
      let checksum = 0;
      for (let position = 0; position < this.bytes;) {
        const bytes = Math.min(READ_BYTES, this.bytes - position);
        const chunk = (bytes === READ_BYTES ? spare.pop() : undefined) ?? new Uint8Array(bytes);
        await this.#fill(handle, chunk, position);
        checksum = crc32(chunk, checksum);
        position += chunk.length;
        if (position === this.bytes && checksum !== this.#checksum) {
          throw new SnapshotStoreError(`Cannot read ${this.place} as its checksum does not hold`);
        }
        yield chunk;
      }
    } finally {
      await handle.close();
      if (--this.#readers === 0 && this.#isRemoved) await removeQuietly(this.place);
    }
  }

  async remove(): Promise<void> {
    this.#isRemoved = true;
    if (this.#readers === 0) await removeQuietly(this.place);
  }

  async #fill(handle: FileHandle, into: Uint8Array, position: number): Promise<void> {
    try {
      if (await readAll(handle, into, position)) return;
    } catch (cause) {
      throw fileError(`read ${this.place}`, cause);
    }
    throw new SnapshotStoreError(`Cannot read ${this.place} as it is cut short`);
  }
}

/** The end of a file, which a node that stopped in this process may be about to remove. */
function footerOf(path: string): Footer | "gone" | undefined {
  try {
    return readFooter(path);
  } catch (cause) {
    if ((cause as { code?: string }).code === "ENOENT") return "gone";
    throw fileError(`read ${path}`, cause);
  }
}

/** Fills `into`; false when the file ends before. */
async function readAll(handle: FileHandle, into: Uint8Array, position: number): Promise<boolean> {
  for (let start = 0; start < into.length;) {
    const { bytesRead } = await handle.read(into, start, into.length - start, position + start);
    if (bytesRead === 0) return false;
    start += bytesRead;
  }
  return true;
}

async function removeQuietly(path: string): Promise<void> {
  try {
    await rm(path, { force: true });
  } catch {
    // It is removed at the next start.
  }
}
