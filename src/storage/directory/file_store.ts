/**
 * File-based snapshot store. See `snapshot_file.ts` for the file format.
 *
 * An in-memory state machine applies nothing while its snapshot is written, so `create` and `write`
 * must not wait for the runtime's thread pool. Like the log, they write to the page cache on the event
 * loop, and sync in a {@linkcode DiskThread}.
 *
 * @module
 */

import {
  closeSync,
  existsSync,
  fsync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import type { SnapshotMetadata } from "../../raft/mod.ts";
import { DiskThread } from "../../base/disk_thread.ts";
import {
  makePrivateDirectory,
  PRIVATE_FILE_MODE,
  readExactly,
  syncDirectory,
} from "../../base/files.ts";
import { trackIo } from "../../base/pending_io.ts";
import { createSpaceGuard, type DiskSpace, diskSpaceOf } from "./space_guard.ts";
import type {
  SnapshotStore,
  SnapshotWriter,
  SpaceGuard,
  StoredSnapshot,
  StoredSnapshots,
} from "../snapshot_store.ts";
import {
  ARRIVING,
  encodeFooter,
  fileError,
  type Footer,
  parseNames,
  readFooter,
  SEALED,
  sealedNames,
  type SnapshotName,
} from "./snapshot_file.ts";
import type { SnapshotChunks } from "../../base/snapshot_chunks.ts";

const READ_BYTES = 256 * 1024;

/** Subdirectory of the data directory for the states that a repair has replaced. */
const KEPT_DIRECTORY = "replaced";

/**
 * Bytes written between syncs. Small syncs avoid stalling log fsyncs on the same disk and keep the
 * final sync short.
 */
const SYNC_BYTES = 1024 * 1024;

/** Tracks in-flight changes to the snapshot directory, so that none outlives the store. */
class DirectoryChanges {
  readonly #pending = new Set<Promise<unknown>>();
  #closed = false;
  /** Started by the first large snapshot. */
  #thread: DiskThread | undefined;
  #lastSync: Promise<unknown> = Promise.resolve();

  track<Result>(change: Promise<Result>): Promise<Result> {
    this.#pending.add(change);
    return trackIo(change).finally(() => this.#pending.delete(change));
  }

  /** Syncs the data of a file, after the syncs that were requested earlier. */
  sync(path: string): Promise<unknown> {
    const synced = this.#lastSync.then(() => {
      if (!this.#thread?.isRunning) this.#thread = new DiskThread(dirname(path));
      return this.#thread.syncFile(basename(path));
    });
    this.#lastSync = synced.catch(() => {});
    return synced;
  }

  /** Deletes a file unless the store is closed. Leftover files are deleted at the next start. */
  async remove(path: string): Promise<void> {
    if (!this.#closed) await this.track(rm(path, { force: true }).catch(() => {}));
  }

  async close(): Promise<void> {
    while (this.#pending.size > 0) await Promise.allSettled(this.#pending);
    this.#closed = true;
    this.#thread?.close();
  }
}

/** Stores snapshots as files in one directory, which is created on demand. */
export class FileSnapshotStore implements SnapshotStore {
  readonly #directory: string;
  readonly #space: DiskSpace;
  readonly #changes = new DirectoryChanges();
  #serial = 0;
  #listing: Promise<SnapshotName[]> | undefined;
  /** Whether the directory's creation has been synced. */
  #directoryIsDurable = false;

  constructor(directory: string, space: DiskSpace = diskSpaceOf(dirname(directory))) {
    this.#directory = directory;
    this.#space = space;
  }

  guardSpace(): SpaceGuard {
    return createSpaceGuard(this.#space);
  }

  kept(): string[] {
    const directory = join(dirname(this.#directory), KEPT_DIRECTORY);
    return (existsSync(directory) ? readdirSync(directory) : [])
      .map((name) => join(directory, name))
      .sort((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs);
  }

  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    const { index } = metadata;
    // A superseded snapshot of the same index may still be writing. Without the serial number, both
    // would use one file.
    const path = join(this.#directory, `region-${regionId}-${index}-${++this.#serial}`);
    const operation = `store the snapshot of index ${index} of region ${regionId}`;
    try {
      this.#makeDirectory();
      const checkSpace = this.guardSpace();
      // An existing file could be a symlink or belong to another user. Writing to it would
      // overwrite the link's target or disclose the state.
      rmSync(path + ARRIVING, { force: true });
      const file = openSync(path + ARRIVING, "wx", PRIVATE_FILE_MODE);
      return Promise.resolve(
        new FileWriter(file, path, { regionId, metadata }, this.#changes, checkSpace),
      );
    } catch (cause) {
      return Promise.reject(fileError(operation, cause));
    }
  }

  #makeDirectory(): void {
    makePrivateDirectory(this.#directory);
    if (this.#directoryIsDurable) return;
    syncDirectory(dirname(this.#directory));
    this.#directoryIsDurable = true;
  }

  async list(regionId: number): Promise<StoredSnapshots> {
    const valid: StoredSnapshot[] = [];
    const corrupt: { index: number; location: string }[] = [];
    for (const { name, index } of sealedNames(await this.#sharedNames(), regionId)) {
      const location = join(this.#directory, name);
      const footer = footerOf(location);
      if (footer === "gone") continue;
      if (footer?.regionId === regionId) {
        valid.push(new FileSnapshot(location, footer, this.#changes));
      } else corrupt.push({ index, location });
    }
    return { valid, corrupt };
  }

  async clean(kept: readonly StoredSnapshot[], keptRegions?: ReadonlySet<number>): Promise<void> {
    const locations = new Set(kept.map(({ location }) => location));
    for (const { name, regionId, isSealed } of await this.#names()) {
      if (keptRegions?.has(regionId)) continue;
      const path = join(this.#directory, name);
      if (locations.has(path)) continue;
      // A newer release's file may not be obsolete, and deleting it after a rollback could lose the
      // state. `footerOf` throws for such a file.
      if (isSealed) footerOf(path);
      await this.#changes.remove(path);
    }
  }

  async purge(regionId: number): Promise<void> {
    const names = sealedNames(await this.#names(), regionId);
    try {
      for (const { name } of names) {
        await this.#changes.track(rm(join(this.#directory, name), { force: true }));
      }
      // Sync even if no file was left: earlier deletions were not synced, so a power failure could
      // bring those files back.
      if (existsSync(this.#directory)) syncDirectory(this.#directory);
    } catch (cause) {
      throw fileError(`delete the snapshots of region ${regionId}`, cause);
    }
  }

  close(): Promise<void> {
    return this.#changes.close();
  }

  /** Lists the directory once for all regions that are being opened concurrently. */
  #sharedNames(): Promise<SnapshotName[]> {
    return this.#listing ??= this.#names().finally(() => this.#listing = undefined);
  }

  async #names(): Promise<SnapshotName[]> {
    try {
      const names = parseNames(await trackIo(readdir(this.#directory)));
      // Never reuse an existing name: a pending deletion could remove the new file.
      for (const { serial } of names) this.#serial = Math.max(this.#serial, serial);
      return names;
    } catch (cause) {
      if ((cause as { code?: string }).code === "ENOENT") return [];
      throw fileError(`list ${this.#directory}`, cause);
    }
  }
}

class FileWriter implements SnapshotWriter {
  /** The descriptor, until it is closed. Its number may then belong to another file. */
  #file: number | undefined;
  /** The final sync, during which the descriptor must stay open. */
  #finalSync: Promise<void> | undefined;
  readonly #path: string;
  readonly #identity: Pick<Footer, "regionId" | "metadata">;
  readonly #changes: DirectoryChanges;
  readonly #checkSpace: SpaceGuard;
  #bytes = 0;
  #unsyncedBytes = 0;
  #checksum = 0;
  #sealed = false;

  /** `path` excludes the file extension. */
  constructor(
    file: number,
    path: string,
    identity: Pick<Footer, "regionId" | "metadata">,
    changes: DirectoryChanges,
    checkSpace: SpaceGuard,
  ) {
    this.#checkSpace = checkSpace;
    this.#file = file;
    this.#path = path;
    this.#identity = identity;
    this.#changes = changes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#guard(async () => {
      this.#checkSpace(bytes.length);
      writeFileSync(this.#openFile(), bytes);
      this.#checksum = crc32(bytes, this.#checksum);
      this.#bytes += bytes.length;
      this.#unsyncedBytes += bytes.length;
      if (this.#unsyncedBytes < SYNC_BYTES) return await setImmediate();
      this.#unsyncedBytes = 0;
      await this.#changes.sync(this.#path + ARRIVING);
    });
  }

  async seal(): Promise<StoredSnapshot> {
    const footer = { ...this.#identity, bytes: this.#bytes, checksum: this.#checksum };
    await this.#guard(async () => {
      writeFileSync(this.#openFile(), encodeFooter(footer));
      await this.#moveTo(this.#path + SEALED);
    });
    this.#sealed = true;
    return new FileSnapshot(this.#path + SEALED, footer, this.#changes);
  }

  async keep(name: string): Promise<string> {
    const data = dirname(dirname(this.#path));
    let path = join(data, KEPT_DIRECTORY, `${name}.backup`);
    for (let copy = 2; existsSync(path); copy++) {
      path = join(dirname(path), `${name}-${copy}.backup`);
    }
    await this.#guard(async () => {
      makePrivateDirectory(dirname(path));
      syncDirectory(data);
      await this.#moveTo(path);
    });
    return path;
  }

  async #moveTo(path: string): Promise<void> {
    await (this.#finalSync = promisify(fsync)(this.#openFile()));
    this.#close();
    await rename(this.#path + ARRIVING, path);
    syncDirectory(dirname(path));
  }

  #openFile(): number {
    if (this.#file === undefined) throw new Error("the file is closed");
    return this.#file;
  }

  #close(): void {
    const file = this.#openFile();
    this.#file = undefined;
    closeSync(file);
  }

  discard(): Promise<void> {
    return this.#changes.track(this.#discard());
  }

  async #discard(): Promise<void> {
    await this.#finalSync?.catch(() => {});
    try {
      if (this.#file !== undefined) this.#close();
    } catch {
      // Throwing here would skip the deletion, and leave the partial file on disk.
    }
    await this.#changes.remove(this.#path + ARRIVING);
    // `seal` may have failed after the rename. A successfully sealed file belongs to the caller.
    if (!this.#sealed) await this.#changes.remove(this.#path + SEALED);
  }

  async #guard(action: () => Promise<void>): Promise<void> {
    try {
      await this.#changes.track(action());
    } catch (cause) {
      throw fileError(`write ${this.#path}`, cause);
    }
  }
}

class FileSnapshot implements StoredSnapshot {
  readonly regionId: number;
  readonly metadata: SnapshotMetadata;
  readonly bytes: number;
  readonly location: string;
  readonly #checksum: number;
  readonly #changes: DirectoryChanges;
  /** Number of open readers. Deletion is deferred until the last one finishes. */
  #readers = 0;
  #isRemoved = false;

  constructor(path: string, footer: Footer, changes: DirectoryChanges) {
    this.regionId = footer.regionId;
    this.metadata = footer.metadata;
    this.bytes = footer.bytes;
    this.location = path;
    this.#checksum = footer.checksum;
    this.#changes = changes;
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

  /** Reads and verifies the data, reusing the buffers in `spare` before allocating. */
  async *#chunks(spare: Uint8Array[]): AsyncGenerator<Uint8Array> {
    let handle: FileHandle | undefined;
    this.#readers++;
    try {
      handle = await trackIo(open(this.location, "r"));
      let checksum = 0;
      for (let position = 0; position < this.bytes;) {
        const bytes = Math.min(READ_BYTES, this.bytes - position);
        const chunk = (bytes === READ_BYTES ? spare.pop() : undefined) ?? new Uint8Array(bytes);
        await readExactly(handle, chunk, position);
        checksum = crc32(chunk, checksum);
        position += chunk.length;
        if (position === this.bytes && checksum !== this.#checksum) {
          throw new Error("its checksum does not match");
        }
        yield chunk;
      }
    } catch (cause) {
      throw fileError(`read ${this.location}`, cause);
    } finally {
      if (handle !== undefined) await trackIo(handle.close());
      if (--this.#readers === 0 && this.#isRemoved) await this.#changes.remove(this.location);
    }
  }

  async remove(): Promise<void> {
    this.#isRemoved = true;
    if (this.#readers === 0) await this.#changes.remove(this.location);
  }
}

/** Reads a footer. Returns "gone" if the file was deleted after it was listed. */
function footerOf(path: string): Footer | "gone" | undefined {
  try {
    return readFooter(path);
  } catch (cause) {
    if ((cause as { code?: string }).code === "ENOENT") return "gone";
    throw fileError(`read ${path}`, cause);
  }
}
