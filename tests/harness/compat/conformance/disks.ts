/**
 * Log storage for trace nodes: in memory, or one SQLite database per node in a temporary directory.
 * A restart reopens the storage, which runs its startup checks.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PeerId, SnapshotMetadata } from "../../../../src/raft/mod.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../../../src/storage/mod.ts";
import type { NodeIdentity, NodeStorage, RaftStorage } from "../../../../src/storage/mod.ts";

/** The kinds of storage that a trace can run on. */
export const STORAGE_KINDS = ["memory", "sqlite"] as const;
export type StorageKind = (typeof STORAGE_KINDS)[number];

/** Opens a node's storage. Every call opens the same underlying data. */
type Open = () => Promise<NodeStorage>;

const REGION_ID = 1;

/** Linux tmpfs, used for speed. Traces never simulate power loss, so they need no real disk. */
const MEMORY_DIRECTORY = "/dev/shm";

/** A node's log storage, which survives simulated restarts. */
export class Disk {
  /** The Raft log storage. Replaced by `reopen`. */
  storage: RaftStorage;
  readonly #open: Open;
  #node: NodeStorage;

  private constructor(open: Open, node: NodeStorage, storage: RaftStorage) {
    this.#open = open;
    this.#node = node;
    this.storage = storage;
  }

  /** Creates a disk whose log is bootstrapped from `initial`, or empty if that is omitted. */
  static async create(open: Open, id: PeerId, initial?: SnapshotMetadata): Promise<Disk> {
    const node = await open();
    const bootstrap = { regionId: REGION_ID, peerId: id };
    const storage = await node.createRegion(
      initial === undefined ? bootstrap : { ...bootstrap, initial },
    );
    return new Disk(open, node, storage);
  }

  /** Closes the storage and opens it again, as a restart does. */
  async reopen(): Promise<void> {
    await this.#node.close();
    this.#node = await this.#open();
    const storage = this.#node.region(REGION_ID);
    if (storage === undefined) throw new Error("the region is missing after reopening the storage");
    this.storage = storage;
  }

  /** Closes the storage. */
  async close(): Promise<void> {
    await this.#node.close();
  }
}

/** Creates and cleans up the log storage of all nodes in a trace. */
export class Disks {
  readonly #kind: StorageKind;
  readonly #disks: Disk[] = [];
  #directory: string | undefined;

  constructor(kind: StorageKind) {
    this.#kind = kind;
  }

  /** Creates a new node's disk, bootstrapped from `initial` if given. */
  async create(id: PeerId, initial: SnapshotMetadata | undefined): Promise<Disk> {
    const disk = await Disk.create(await this.#opener(id), id, initial);
    this.#disks.push(disk);
    return disk;
  }

  /** Closes all disks and deletes their data. */
  async close(): Promise<void> {
    for (const disk of this.#disks) await disk.close();
    if (this.#directory !== undefined) await rm(this.#directory, { recursive: true, force: true });
  }

  async #opener(id: PeerId): Promise<Open> {
    const identity: NodeIdentity = { cluster: "conformance", id };
    if (this.#kind === "memory") {
      const contents = new MemoryDisk();
      return () => Promise.resolve(new MemoryNodeStorage(identity, contents));
    }
    const parent = existsSync(MEMORY_DIRECTORY) ? MEMORY_DIRECTORY : tmpdir();
    this.#directory ??= await mkdtemp(join(parent, "raft-conformance-"));
    const directory = join(this.#directory, `node-${id}`);
    // Imported lazily because the module requires node:sqlite.
    const { SqliteNodeStorage } = await import("../../../../src/storage/sqlite/mod.ts");
    return () => SqliteNodeStorage.open({ data: directory, ...identity });
  }
}
