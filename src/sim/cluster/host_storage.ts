/**
 * Log and snapshot storage for a simulated node. Writes become durable when the virtual disk
 * commits them.
 *
 * @module
 */

import { type SnapshotMetadata, SnapshotTemporarilyUnavailableError } from "../../raft/mod.ts";
import {
  type NodeStorage,
  type RaftStorage,
  type RegionInit,
  type SnapshotStore,
  SnapshotStoreError,
  type SnapshotWriter,
  type StoredSnapshot,
  type StoredSnapshots,
} from "../../storage/mod.ts";
import { MemorySnapshotStore } from "../../storage/memory_snapshots.ts";
import type { LogImage } from "../../storage/log_image.ts";
import { violated } from "../errors.ts";
import type { Replica } from "./replica.ts";
import { parseSnapshot } from "./replicated_state.ts";
import type { SnapshotFaults } from "./snapshot_faults.ts";
import { snapshotMembers } from "../../base/members.ts";

/** Submits a write to the virtual disk, which calls `commit` when the write becomes durable. */
export type Write = (commit: () => void) => Promise<void>;

/** A node's durable state other than its Raft logs. */
export interface DiskContents {
  bootstrap: string | undefined;
  readonly snapshots: Set<StoredSnapshot>;
  readonly tombstones: Map<number, number>;
}

/** `NodeStorage` backed by the virtual disk. */
export class HostStorage implements NodeStorage {
  readonly identity;
  readonly #contents: DiskContents;
  readonly #replicas: ReadonlyMap<number, Replica>;
  readonly #regions = new Map<number, RaftStorage>();
  readonly #write: Write;
  readonly #snapshotFaults: SnapshotFaults;

  constructor(
    nodeId: number,
    contents: DiskContents,
    replicas: ReadonlyMap<number, Replica>,
    write: Write,
    snapshotFaults: SnapshotFaults,
  ) {
    this.#snapshotFaults = snapshotFaults;
    this.identity = { cluster: "simulated", id: nodeId };
    this.#contents = contents;
    this.#replicas = replicas;
    this.#write = write;
    for (const replica of replicas.values()) if (replica.isCreated) this.#open(replica);
  }

  openSnapshots(): SnapshotStore {
    return new HostSnapshots(this.#contents, this.#write, this.#snapshotFaults);
  }

  bootstrapRecord(): string | undefined {
    return this.#contents.bootstrap;
  }

  saveBootstrapRecord(bootstrap: string): Promise<void> {
    return this.#write(() => this.#contents.bootstrap = bootstrap);
  }

  regionIds(): number[] {
    return [...this.#regions.keys()];
  }

  region(regionId: number): RaftStorage | undefined {
    return this.#regions.get(regionId);
  }

  async createRegion({ regionId, initial }: RegionInit): Promise<RaftStorage> {
    const replica = this.#replicas.get(regionId)!;
    if (replica.isDestroyed) {
      violated("tombstone", `destroyed replica ${replica.name} is created again`);
    }
    const saveMembers = (log: LogImage): void => {
      if (initial?.members) {
        log.saveConfState(initial.confState, initial.index, snapshotMembers(initial));
      }
    };
    saveMembers(replica.written);
    await this.#write(() => {
      saveMembers(replica.durable);
      replica.isCreated = true;
    });
    return this.#open(replica);
  }

  destroyRegion(regionId: number): Promise<void> {
    const replica = this.#replicas.get(regionId)!;
    this.#regions.delete(regionId);
    return this.#write(() => {
      this.#contents.tombstones.set(regionId, replica.peerId);
      replica.isCreated = false;
      replica.isDestroyed = true;
      replica.world.coverage.add(
        replica.isDoomed ? "members destroyed" : "removed replicas destroyed",
      );
    });
  }

  tombstones(): ReadonlyMap<number, number> {
    return this.#contents.tombstones;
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

/**
 * Creates a replica's log storage. The effect checks have already added appends to
 * `replica.written`.
 */
function storageOf(replica: Replica, write: Write): RaftStorage {
  const { durable, written, world } = replica;
  const image = world.environment.visibleAtCall ? written : durable;
  return {
    regionId: replica.regionId,
    peerId: replica.peerId,
    initialState: () => ({ hardState: image.state.hardState, confState: image.state.confState }),
    confStateIndex: () => image.state.confStateIndex,
    members: () => image.state.members,
    facts: () => image.state.facts,
    entries: (low, high, sizeMax) => image.slice(low, high, sizeMax),
    term: (index) => image.term(index),
    firstIndex: () => image.truncatedIndex + 1,
    lastIndex: () => image.lastIndex,
    // The peer supplies snapshots from its state machine, not from log storage.
    snapshot: () => {
      throw new SnapshotTemporarilyUnavailableError();
    },
    append(part) {
      // Effects are not inspected until the peer starts, so record earlier writes here.
      if (replica.peer === undefined) written.append(part);
      // Facts are also written outside the peer's effects.
      else if (part.facts !== undefined) written.append({ facts: part.facts });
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
class HostSnapshots extends MemorySnapshotStore {
  readonly #files: Set<StoredSnapshot>;
  readonly #write: Write;
  readonly #faults: SnapshotFaults;

  constructor({ snapshots }: DiskContents, write: Write, faults: SnapshotFaults) {
    super();
    this.#faults = faults;
    this.#files = snapshots;
    this.#write = write;
  }

  override async create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    // A store of its own buffers the data, so that only `#files` retains it.
    const writer = await new MemorySnapshotStore().create(regionId, metadata);
    const seal = async (): Promise<StoredSnapshot> => {
      const file = await writer.seal();
      await this.#write(() => {
        this.#files.add(file);
        this.#faults.stored(file);
      });
      return this.#open(file);
    };
    const keep = async (name: string): Promise<string> => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of (await writer.seal()).read()) chunks.push(chunk);
      const kept = this.#faults.keeping(regionId);
      // A backup ends with its length and its checksum, with which its name ends too.
      const key = name.slice(0, name.lastIndexOf("-"));
      await this.#write(() => kept.set(key, parseSnapshot(chunks.at(-3)!).isCorrupt));
      return name;
    };
    return { ...writer, seal, keep };
  }

  override list(regionId?: number): Promise<StoredSnapshots> {
    const files = [...this.#files].filter((file) => file.regionId === regionId);
    files.sort((a, b) => b.metadata.index - a.metadata.index);
    return Promise.resolve({ valid: files.map((file) => this.#open(file)), corrupt: [] });
  }

  override clean(
    kept: readonly StoredSnapshot[] = [],
    keptRegions?: ReadonlySet<number>,
  ): Promise<void> {
    const metadata = new Set(kept.map((snapshot) => snapshot.metadata));
    return this.#write(() => {
      for (const file of this.#files) {
        if (metadata.has(file.metadata) || keptRegions?.has(file.regionId)) continue;
        this.#files.delete(file);
      }
    });
  }

  #open(file: StoredSnapshot): StoredSnapshot {
    const faults = this.#faults;
    return {
      ...file,
      async *read() {
        yield* file.read();
        if (faults.failsChecksum(file)) throw new SnapshotStoreError("the checksum does not match");
      },
      remove: () => this.#write(() => this.#files.delete(file)),
    };
  }
}
