/**
 * What one process of a simulated node has of its disk: the database with the logs of its regions, and the
 * snapshots. Everything is durable when the virtual disk says so.
 *
 * @module
 */

import {
  MemorySnapshotStore,
  type SnapshotWriter,
  type StoredSnapshot,
  type StoredSnapshots,
} from "../../node/simulation.ts";
import { type SnapshotMetadata, SnapshotTemporarilyUnavailableError } from "../../raft/mod.ts";
import type { NodeStorage, RaftStorage, RegionBootstrap } from "../../storage/mod.ts";
import type { Replica } from "./replica.ts";

/** Makes something durable. */
export type Write = (commit: () => void) => Promise<void>;

/** What the disk of a node holds besides the logs of its regions. */
export interface DiskContents {
  bootstrap: string | undefined;
  readonly snapshots: Set<StoredSnapshot>;
}

/** The database of a node. */
export class HostStorage implements NodeStorage {
  readonly identity;
  readonly #contents: DiskContents;
  readonly #replicas: ReadonlyMap<number, Replica>;
  readonly #regions = new Map<number, RaftStorage>();
  readonly #write: Write;

  constructor(
    nodeId: number,
    contents: DiskContents,
    replicas: ReadonlyMap<number, Replica>,
    write: Write,
  ) {
    this.identity = { clusterId: "simulated", nodeId };
    this.#contents = contents;
    this.#replicas = replicas;
    this.#write = write;
    for (const replica of replicas.values()) if (replica.isCreated) this.#open(replica);
  }

  bootstrap(): string | undefined {
    return this.#contents.bootstrap;
  }

  saveBootstrap(bootstrap: string): Promise<void> {
    return this.#write(() => this.#contents.bootstrap = bootstrap);
  }

  regionIds(): number[] {
    return [...this.#regions.keys()];
  }

  region(regionId: number): RaftStorage | undefined {
    return this.#regions.get(regionId);
  }

  async createRegion({ regionId }: RegionBootstrap): Promise<RaftStorage> {
    const replica = this.#replicas.get(regionId)!;
    await this.#write(() => replica.isCreated = true);
    return this.#open(replica);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #open(replica: Replica): RaftStorage {
    const storage = storageOf(replica, this.#write);
    this.#regions.set(replica.regionId, storage);
    return storage;
  }
}

/** The log of a replica. What is appended was noted in `replica.written` when it was inspected. */
function storageOf(replica: Replica, write: Write): RaftStorage {
  const { durable, written, world } = replica;
  const image = world.environment.visibleAtCall ? written : durable;
  return {
    regionId: replica.regionId,
    peerId: replica.peerId,
    initialState: () => ({ hardState: image.state.hardState, confState: image.state.confState }),
    confStateIndex: () => image.state.confStateIndex,
    members: () => image.state.members,
    lostTerm: () => image.state.lostTerm,
    entries: (low, high, sizeMax) => image.slice(low, high, sizeMax),
    term: (index) => image.term(index),
    firstIndex: () => image.truncatedIndex + 1,
    lastIndex: () => image.lastIndex,
    // The peer describes what its state machine could send.
    snapshot: () => {
      throw new SnapshotTemporarilyUnavailableError();
    },
    append(part) {
      // Until its peer takes part nobody inspects what is written.
      if (replica.peer === undefined) written.append(part);
      return write(() => {
        const before = durable.entriesReplaced;
        durable.append(part);
        if (durable.entriesReplaced > before) world.coverage.add("durable entries replaced");
      });
    },
    saveConfState(confState, index, members = image.state.members) {
      written.saveConfState(confState, index, members);
      return write(() => durable.saveConfState(confState, index, members));
    },
    compact(index) {
      if (index > written.truncatedIndex) world.coverage.add("compactions");
      written.compact(index);
      return write(() => durable.compact(index));
    },
  };
}

/** The snapshots on a node's disk. */
export class HostSnapshots extends MemorySnapshotStore {
  override readonly isDurable = true;
  readonly #files: Set<StoredSnapshot>;
  readonly #write: Write;

  constructor({ snapshots }: DiskContents, write: Write) {
    super();
    this.#files = snapshots;
    this.#write = write;
  }

  override async create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    const writer = await super.create(regionId, metadata);
    const seal = async (): Promise<StoredSnapshot> => {
      const file = await writer.seal();
      await this.#write(() => this.#files.add(file));
      return this.#removable(file);
    };
    return { ...writer, seal };
  }

  override list(regionId?: number): Promise<StoredSnapshots> {
    const files = [...this.#files].filter((file) => file.regionId === regionId);
    files.sort((a, b) => b.metadata.index - a.metadata.index);
    return Promise.resolve({ sound: files.map((file) => this.#removable(file)), damaged: [] });
  }

  override clean(kept: readonly StoredSnapshot[] = []): Promise<void> {
    const metadata = new Set(kept.map((snapshot) => snapshot.metadata));
    return this.#write(() => {
      for (const file of this.#files) if (!metadata.has(file.metadata)) this.#files.delete(file);
    });
  }

  #removable(file: StoredSnapshot): StoredSnapshot {
    return { ...file, remove: () => this.#write(() => this.#files.delete(file)) };
  }
}
