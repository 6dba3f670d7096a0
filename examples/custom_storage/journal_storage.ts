/**
 * A custom storage backed by an append-only journal. Each write is synced as a checksummed JSON
 * line before it is acknowledged. `MemoryStorage` validates writes and serves reads, and is rebuilt
 * from the journal on open. A production implementation would also compact the journal. State
 * machine snapshots are files in a directory beside it.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { createEntry, type RaftLogEntry } from "@flaredb/raft/raft";
import * as storage from "@flaredb/raft/storage";
import { DataDirectory } from "@flaredb/raft/storage/sqlite";

/** A journaled method call. Region ID 0 denotes the node itself. */
type JournalRecord = [regionId: number, method: string, ...parameters: unknown[]];

/** Node storage in a journal file. Each node needs its own directory. */
export class JournalStorage implements storage.NodeStorage {
  readonly identity: storage.NodeIdentity;
  readonly #path: string;
  readonly #file: number;
  readonly #sync: (file: number) => void;
  /** The state that the journal describes. */
  readonly #memory: storage.MemoryNodeStorage;
  #failure: storage.StorageError | undefined = undefined;
  #newest: Promise<unknown> = Promise.resolve();

  /**
   * Opens or creates the journal at `path`. After a crash remove `<path>.lock` by hand.
   */
  constructor(path: string, identity: storage.NodeIdentity, sync = fs.fdatasyncSync) {
    this.identity = identity;
    this.#path = path;
    this.#sync = sync;
    this.#memory = new storage.MemoryNodeStorage(identity);
    const { records, bytes } = readJournal(path);
    const owner = records.length > 0 ? records[0][2] : identity;
    if (JSON.stringify(owner) !== JSON.stringify(identity)) {
      throw new storage.StorageError("STORAGE_IDENTITY", `${path} belongs to another node`);
    }
    try {
      fs.closeSync(fs.openSync(`${path}.lock`, "wx"));
    } catch (cause) {
      throw new storage.StorageError("STORAGE_LOCKED", `${path} is open already`, { cause });
    }
    this.#file = fs.openSync(path, "a");
    // Drop a torn final line, which was never acknowledged.
    fs.ftruncateSync(this.#file, bytes);
    for (const [regionId, method, ...parameters] of records.slice(1)) {
      const subject = regionId === 0 ? this.#memory : this.region(regionId);
      (subject as unknown as Record<string, (...all: unknown[]) => void>)[method](...parameters);
    }
    for (const regionId of this.regionIds()) this.#journalWrites(this.region(regionId)!);
    if (records.length === 0) this.#append(lineOf([0, "identity", identity]));
  }

  openSnapshots(): storage.SnapshotStore {
    // The store of `#memory` would lose, at a restart, the snapshot that replaced compacted entries.
    return new DataDirectory(dirname(this.#path)).openSnapshots();
  }

  bootstrapRecord(): string | undefined {
    return this.#memory.bootstrapRecord();
  }

  saveBootstrapRecord(record: string): Promise<void> {
    return this.#write(
      [0, "saveBootstrapRecord", record],
      () => this.#memory.saveBootstrapRecord(record),
    );
  }

  regionIds(): number[] {
    return this.#memory.regionIds();
  }

  region(regionId: number): storage.RaftStorage | undefined {
    return this.#memory.region(regionId);
  }

  createRegion(init: storage.RegionInit): Promise<storage.RaftStorage> {
    return this.#write([0, "createRegion", init], () => this.#memory.createRegion(init))
      .then((region) => this.#journalWrites(region));
  }

  destroyRegion(regionId: number): Promise<void> {
    return this.#write([0, "destroyRegion", regionId], () => this.#memory.destroyRegion(regionId));
  }

  tombstones(): ReadonlyMap<number, number> {
    return this.#memory.tombstones();
  }

  async close(): Promise<void> {
    if (this.#memory.isClosed()) return;
    await this.#memory.close();
    await this.#newest;
    fs.closeSync(this.#file);
    fs.rmSync(`${this.#path}.lock`);
  }

  /** Replaces a region's write methods with ones that also write to the journal. */
  #journalWrites(region: storage.RaftStorage): storage.RaftStorage {
    for (const method of ["append", "saveConfState", "compact"] as const) {
      const change = region[method].bind(region) as (...all: unknown[]) => Promise<void>;
      const journaled = (...all: unknown[]): Promise<void> =>
        this.#write([region.regionId, method, ...all], () => change(...all));
      Object.defineProperty(region, method, { value: journaled });
    }
    return region;
  }

  /** Validates and applies a write in memory, then journals it in call order. */
  #write<T>(record: JournalRecord, change: () => Promise<T>): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const line = lineOf(record);
    const write = change().then((result) => {
      this.#append(line);
      return result;
    });
    this.#newest = write.catch(() => {});
    return write;
  }

  #append(line: string): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      // Unlike `writeSync`, `writeFileSync` writes the whole line or throws.
      fs.writeFileSync(this.#file, line);
      this.#sync(this.#file);
    } catch (cause) {
      throw this.#failure = new storage.StorageError("STORAGE_IO", "cannot write", { cause });
    }
  }
}

/** Encodes a record as a checksum followed by JSON, with bytes as `{"base64": …}`. */
function lineOf(record: JournalRecord): string {
  const text = JSON.stringify(record, function (this: Record<string, unknown>, key, value) {
    // Read the original value, because `Buffer.toJSON` has already converted `value`.
    const found = this[key];
    return found instanceof Uint8Array ? { base64: Buffer.from(found).toString("base64") } : value;
  });
  return `${crc32(text)} ${text}\n`;
}

/** Returns a journal's records and the byte length of its complete lines. */
function readJournal(path: string): { records: JournalRecord[]; bytes: number } {
  const content = fs.existsSync(path) ? fs.readFileSync(path) : Buffer.alloc(0);
  const records: JournalRecord[] = [];
  let bytes = 0;
  for (let end; (end = content.indexOf("\n", bytes)) >= 0; bytes = end + 1) {
    const [checksum, text] = content.toString("utf8", bytes, end).split(/ (.*)/);
    if (checksum !== String(crc32(text))) {
      throw new storage.StorageError("STORAGE_CORRUPT", `${path} is corrupt at byte ${bytes}`);
    }
    records.push(JSON.parse(text, revive));
  }
  return { records, bytes };
}
function revive(key: string, value: unknown): unknown {
  if (key === "entries") return (value as RaftLogEntry[]).map(createEntry);
  const { base64 } = (value ?? {}) as { base64?: string };
  return typeof base64 === "string" ? new Uint8Array(Buffer.from(base64, "base64")) : value;
}
