/** A cluster on virtual time that ships to a faulty destination in memory. */
import assert from "node:assert/strict";
import { joinBytes } from "../../../src/base/join_bytes.ts";
import {
  type Chunks,
  DamagedObject,
  type Destination,
  isInRange,
  type NameRange,
} from "../../../src/embed/shipping/destination.ts";
import {
  chooseHistory,
  openPoint,
  type RestoreTarget,
  Shipper,
  type ShippingSettings,
} from "../../../src/embed/shipping/mod.ts";
import type { CommittedLog, NodeOptions } from "../../../src/node/mod.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import { type ClusterOptions, ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";

export const HOUR_MS = 3_600_000;
export const SHORT_LOG = { compaction: { entriesMax: 8, keepEntries: 2, laggingEntriesMax: 4 } };

export async function collect(content: Chunks): Promise<Uint8Array> {
  const chunks = [];
  for await (const chunk of content) chunks.push(chunk);
  return joinBytes(chunks);
}

export class MemoryDestination implements Destination {
  readonly url = "memory";
  readonly objects: Map<string, Uint8Array>;
  /** May delay or fail a request. `stored` follows a `put` that has taken effect. */
  fault: (step: "put" | "stored" | "get" | "list" | "delete", name: string) => unknown = () => {};

  constructor(objects = new Map<string, Uint8Array>()) {
    this.objects = objects;
  }

  names(part: string): string[] {
    return [...this.objects.keys()].filter((name) => name.includes(part)).sort();
  }

  async put(name: string, content: Chunks): Promise<void> {
    await this.fault("put", name);
    this.objects.set(name, await collect(content));
    await this.fault("stored", name);
  }

  async *get(name: string): AsyncGenerator<Uint8Array> {
    await this.fault("get", name);
    if (!this.objects.has(name)) throw new DamagedObject(name, "is missing");
    yield this.objects.get(name)!;
  }

  async list(folder: string, range: NameRange): Promise<string[]> {
    const names = this.names(folder).filter((name) => isInRange(name, range));
    await this.fault("list", folder);
    return names;
  }

  async delete(name: string): Promise<void> {
    await this.fault("delete", name);
    this.objects.delete(name);
  }
}

export function outage(): never {
  throw new Error("the destination is down");
}

interface Options extends ClusterOptions {
  readonly destination?: MemoryDestination;
  readonly keys?: Uint8Array[];
  readonly settings?: Partial<ShippingSettings>;
  readonly identity?: Partial<ReturnType<CommittedLog["identity"]>>;
  readonly aheadMs?: number;
}

export class Shipping {
  readonly cluster: ManualCluster;
  readonly destination: MemoryDestination;
  /** The texts of `write`, in order. */
  readonly written: string[] = [];
  keys: Uint8Array[];
  /** Offset of the shippers' wall clock. */
  aheadMs: number;
  readonly #options: Options;

  constructor(cluster: ManualCluster, options: Options) {
    this.cluster = cluster;
    this.#options = options;
    this.destination = options.destination ?? new MemoryDestination();
    this.keys = options.keys ?? [];
    this.aheadMs = options.aheadMs ?? 0;
  }

  /** The destination without its faults. */
  get archive() {
    return { destination: new MemoryDestination(this.destination.objects), keys: this.keys };
  }

  async start(id: number, more?: Partial<NodeOptions>): Promise<void> {
    (await this.cluster.start(id, more)).attachBackup((log) =>
      new Shipper({
        ...log,
        wallMs: () => log.wallMs() + this.aheadMs,
        identity: () => ({ ...log.identity(), ...this.#options.identity }),
      }, {
        archive: { destination: this.destination, keys: this.keys },
        spool: async (content, use) => await use([await collect(content)]),
        retentionMs: 48 * HOUR_MS,
        logBytesMax: 1 << 20,
        intervalMs: 500,
        ...this.#options.settings,
      })
    );
  }

  /** Writes commands, and returns the index of the last. */
  async write(count = 1): Promise<number> {
    const node = this.cluster.node(await this.cluster.leader());
    const proposals = Array.from({ length: count }, () => {
      this.written.push(`write ${this.written.length}`);
      return node.propose(command(this.written.at(-1)!));
    });
    return (await this.cluster.complete(Promise.all(proposals))).at(-1)!.index;
  }

  async status() {
    return this.cluster.node(await this.cluster.leader()).status().backup!;
  }

  /** Ticks until the leader reports a complete backup, and has updated the head. */
  async shipped(): Promise<void> {
    await this.cluster.ticks(10);
    const node = this.cluster.node(await this.cluster.leader());
    await this.cluster.until("the backup is complete", () => {
      const { backup, commitIndex } = node.status();
      return backup!.index === commitIndex && backup!.ageMs < 200 && !backup!.problem;
    });
    await this.cluster.ticks(6);
  }

  async restore(target: RestoreTarget = {}, history?: string) {
    const point = await openPoint(await chooseHistory(this.archive, history), target);
    const machine = new ListMachine();
    await machine.restore(point.backup.state(), point.backup.index);
    const { texts } = machine;
    let { index } = point.backup;
    for await (const entries of point.entries()) {
      for (const entry of entries) {
        assert.equal(entry.index, ++index);
        if (entry.command.length > 0) texts.push(new TextDecoder().decode(entry.command));
      }
    }
    assert.equal(index, point.index);
    return { texts, index };
  }

  async assertRestoresAll(): Promise<void> {
    assert.deepEqual((await this.restore()).texts, this.written);
  }
}

export async function withShipping(options: Options, body: (it: Shipping) => Promise<void>) {
  await withResource(await ManualCluster.open({ ...options, started: [] }), async (cluster) => {
    const it = new Shipping(cluster, options);
    for (const { peerId } of cluster.members) await it.start(peerId);
    await body(it);
  });
}
