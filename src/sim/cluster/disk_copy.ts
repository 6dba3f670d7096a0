/**
 * Copies of a node's disk, like the snapshots of a volume.
 *
 * @module
 */

import { MemoryDisk } from "../../storage/mod.ts";
import type { Host } from "./host.ts";
import type { DiskContents } from "./host_storage.ts";
import type { Replica, ReplicaFiles } from "./replica.ts";

/** Everything that was durable on a node at one moment. */
export class DiskCopy {
  readonly host: Host;
  readonly replicas: ReadonlyMap<Replica, ReplicaFiles>;
  readonly #contents: DiskContents;

  constructor(host: Host) {
    const { bootstrap, snapshots, tombstones } = host.contents;
    this.host = host;
    this.replicas = new Map(storedReplicas(host).map((replica) => [replica, replica.copyFiles()]));
    this.#contents = { bootstrap, snapshots: new Set(snapshots), tombstones: new Map(tombstones) };
  }

  /** Whether the node still has the same disk and the same replicas. */
  get isOfCurrentDisk(): boolean {
    const stored = storedReplicas(this.host);
    return this.host.contents.bootstrap === this.#contents.bootstrap &&
      stored.length === this.replicas.size && stored.every((it) => this.replicas.has(it));
  }

  /** Crashes the node, and replaces its logs, state machines and snapshots with the copy. */
  putBack(): void {
    const { snapshots } = this.host.contents;
    this.host.crash(false);
    snapshots.clear();
    for (const file of this.#contents.snapshots) snapshots.add(file);
    for (const [replica, files] of this.replicas) replica.putBack(files);
  }

  /** Returns the logs and the bootstrap record as a separate disk. */
  toMemoryDisk(): MemoryDisk {
    const disk = new MemoryDisk();
    disk.bootstrapRecord = this.#contents.bootstrap;
    for (const [regionId, peerId] of this.#contents.tombstones) {
      disk.tombstones.set(regionId, peerId);
    }
    for (const [{ regionId, peerId }, { log }] of this.replicas) {
      const data = { log: log.clone(), snapshotData: new Uint8Array(), isDestroyed: false };
      disk.regions.set(regionId, { regionId, peerId, ...data });
    }
    return disk;
  }
}

function storedReplicas({ replicas }: Host): Replica[] {
  return [...replicas.values()].filter(({ isCreated }) => isCreated);
}
