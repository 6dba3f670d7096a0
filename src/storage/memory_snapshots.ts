/**
 * The snapshot store of `MemoryNodeStorage`.
 *
 * @module
 */

import type { SnapshotMetadata } from "../raft/mod.ts";
import type {
  SnapshotStore,
  SnapshotWriter,
  StoredSnapshot,
  StoredSnapshots,
} from "./snapshot_store.ts";

/** A sealed snapshot. Garbage collection frees its data once no store or reader refers to it. */
export type MemorySnapshot = Omit<StoredSnapshot, "remove">;

/** Keeps snapshots in memory. */
export class MemorySnapshotStore implements SnapshotStore {
  readonly #sealed: Set<MemorySnapshot>;
  readonly #backups: Map<string, readonly Uint8Array[]>;
  /** The snapshot behind each handle that this store has returned. */
  readonly #handles = new WeakMap<StoredSnapshot, MemorySnapshot>();
  #closed = false;

  /** The arguments are the store's contents, which outlive it. */
  constructor(
    sealed: Set<MemorySnapshot> = new Set(),
    backups: Map<string, readonly Uint8Array[]> = new Map(),
  ) {
    this.#sealed = sealed;
    this.#backups = backups;
  }

  kept(): string[] {
    return [...this.#backups.keys()];
  }

  create(regionId: number, metadata: SnapshotMetadata): Promise<SnapshotWriter> {
    let chunks: Uint8Array[] = [];
    let bytes = 0;
    return Promise.resolve({
      write(chunk) {
        bytes += chunk.length;
        // The caller reuses the chunk, and the `slice` of a Buffer would share its memory.
        chunks.push(new Uint8Array(chunk));
        return Promise.resolve();
      },
      seal: () => {
        const snapshot = sealed(regionId, metadata, bytes, chunks);
        this.#sealed.add(snapshot);
        return Promise.resolve(this.#open(snapshot));
      },
      keep: (name) => {
        // Without the serial number, a backup would replace an earlier one of the same name.
        const location = `memory:${this.#backups.size + 1}/${name}`;
        this.#backups.set(location, chunks);
        return Promise.resolve(location);
      },
      discard() {
        chunks = [];
        return Promise.resolve();
      },
    });
  }

  list(regionId: number): Promise<StoredSnapshots> {
    const valid = [...this.#sealed].filter((snapshot) => snapshot.regionId === regionId)
      .sort((a, b) => b.metadata.index - a.metadata.index)
      .map((snapshot) => this.#open(snapshot));
    return Promise.resolve({ valid, corrupt: [] });
  }

  clean(kept: readonly StoredSnapshot[], keptRegions?: ReadonlySet<number>): Promise<void> {
    const needed = new Set(kept.map((handle) => this.#handles.get(handle)));
    return this.#delete(
      [...this.#sealed].filter((it) => !needed.has(it) && !keptRegions?.has(it.regionId)),
    );
  }

  purge(regionId: number): Promise<void> {
    return this.#delete([...this.#sealed].filter((snapshot) => snapshot.regionId === regionId));
  }

  close(): Promise<void> {
    this.#closed = true;
    return Promise.resolve();
  }

  #open(snapshot: MemorySnapshot): StoredSnapshot {
    const handle = { ...snapshot, remove: () => this.#delete([snapshot]) };
    this.#handles.set(handle, snapshot);
    return handle;
  }

  #delete(snapshots: readonly MemorySnapshot[]): Promise<void> {
    // After `close`, a restarted node may depend on these snapshots.
    if (this.#closed) return Promise.resolve();
    for (const snapshot of snapshots) this.#sealed.delete(snapshot);
    return Promise.resolve();
  }
}

function sealed(
  regionId: number,
  metadata: SnapshotMetadata,
  bytes: number,
  chunks: readonly Uint8Array[],
): MemorySnapshot {
  return {
    regionId,
    metadata,
    bytes,
    location: "in memory",
    async *read() {
      // A state machine may keep and modify a chunk, which must not change the snapshot.
      for (const chunk of chunks) yield await Promise.resolve(chunk.slice());
    },
  };
}
