/**
 * An in-process cluster of real `Node`s with in-memory storage and network, and a manual clock.
 *
 * @module
 */

import { join } from "node:path";
import { setImmediate } from "node:timers";
import { pendingIo } from "../../src/base/pending_io.ts";
import {
  type Clock,
  type Member,
  Node,
  type NodeOptions,
  type Observer,
  type RegionOptions,
  SYSTEM_CLOCK,
} from "../../src/node/mod.ts";
import { type Logger, mapLogger } from "../../src/raft/mod.ts";
import { MemoryDisk, MemoryNodeStorage } from "../../src/storage/memory.ts";
import type { NodeStorage } from "../../src/storage/contract.ts";
import { identityOf } from "../../src/node/bootstrap/protocol.ts";
import { decodeBootstrapRecord, encodeBootstrapRecord } from "../../src/node/bootstrap/codec.ts";
import {
  type LinkStatus,
  MemoryNetwork,
  type RegionMessage,
  type Transport,
  type TransportHandler,
} from "../../src/transport/mod.ts";
import { emptyState, ListMachine, type ListState } from "./list_machine.ts";
import { DataDirectory } from "../../src/storage/directory/mod.ts";

/** Encodes the completed bootstrap record of `nodeId` for the given initial members. */
export function bootstrappedBy(nodeId: number, initialNodes: readonly number[]): string {
  const diskOf = (id: number): string => id.toString(16).padStart(32, "0");
  const disks = initialNodes.map((id) => [id, diskOf(id)] as const);
  return encodeBootstrapRecord({ disk: diskOf(nodeId), origin: "", disks, isBootstrapped: true });
}

/** A clock that stands still until it is advanced. */
export class ManualClock implements Clock {
  #now = 1_000;
  readonly #runs = new Set<{ intervalMs: number; next: number; run: () => void }>();

  now(): number {
    return this.#now;
  }

  every(intervalMs: number, run: () => void): () => void {
    const timer = { intervalMs, next: this.#now + intervalMs, run };
    this.#runs.add(timer);
    return () => this.#runs.delete(timer);
  }

  after(delayMs: number, run: () => void): () => void {
    if (delayMs === 0) return SYSTEM_CLOCK.after(0, run);
    const end = this.every(delayMs, () => {
      end();
      run();
    });
    return end;
  }

  advance(ms: number): void {
    this.#now += ms;
    for (const timer of [...this.#runs]) {
      if (this.#now < timer.next) continue;
      timer.next = this.#now + timer.intervalMs;
      timer.run();
    }
  }
}

/** A logger that records its lines for assertions. */
export class RecordingLogger implements Logger {
  readonly lines: string[] = [];
  debug(): void {}
  info(text: string): void {
    this.lines.push(`info ${text}`);
  }
  warn(text: string): void {
    this.lines.push(`warn ${text}`);
  }
  error(text: string): void {
    this.lines.push(`error ${text}`);
  }
}

/** Options for a `ManualCluster`. */
export interface ClusterOptions {
  /**
   * Number of nodes. Node IDs start at 1 and equal peer IDs.
   * @default 3
   */
  readonly nodes?: number;
  /**
   * Nodes to start initially.
   * @default all nodes
   */
  readonly started?: readonly number[];
  /**
   * Regions that each node hosts.
   * @default [1]
   */
  readonly regionIds?: readonly number[];
  /** Parent directory for the snapshot files of all nodes. */
  readonly directory?: string;
  /** Options of every node. */
  readonly node?: Partial<NodeOptions>;
  /** Wraps the storage of a node. */
  readonly storage?: (storage: NodeStorage, nodeId: number) => NodeStorage;
  /** Creates a durable state machine from its saved state. */
  readonly machine?: (state: ListState, nodeId: number, regionId: number) => ListMachine;
  /** Creates an in-memory state machine at each start. Overrides `machine`. */
  readonly memory?: (
    nodeId: number,
  ) => Pick<RegionOptions, "machine" | "commands" | "results">;
  /**
   * Whether state machines lose their state in a crash.
   * @default false
   */
  readonly volatile?: boolean;
  /** Observes every node. */
  readonly observer?: Observer;
}

/** Event-loop turns that are enough for in-flight work to finish. */
const SETTLE_TURNS = 40;
const TICKS_MAX = 600;

/** Lets in-flight work finish without advancing the clock. */
export async function settle(turns: number = SETTLE_TURNS): Promise<void> {
  for (let turn = 0; turn < turns; turn++) await new Promise<void>((done) => setImmediate(done));
}

/** Like `settle`, but also waits for files and worker threads, and for the work that follows. */
async function settleWithIo(): Promise<void> {
  for (let quietTurns = 0; quietTurns < SETTLE_TURNS; quietTurns++) {
    await settle(1);
    for (let io; (io = pendingIo()); quietTurns = 0) await io;
  }
}

/** A cluster on a manual clock, on which files and worker threads take no time. Must be disposed. */
export class ManualCluster implements AsyncDisposable {
  readonly clock = new ManualClock();
  readonly network = new MemoryNetwork();
  /** Batches that nodes handed to their transports. */
  batches: { from: number; to: number; batch: readonly RegionMessage[] }[] = [];
  /** One-way message delay on the manual clock. */
  delayMs = 0;
  /** Returns the delay of each message instead, if it is set. */
  delayOf: ((from: number, item: RegionMessage) => number) | undefined;
  /** The link status that the transports report. */
  linkStatus: (from: number, to: number) => LinkStatus | undefined = () => undefined;
  readonly logger = new RecordingLogger();
  /** Running nodes by ID. */
  readonly nodes = new Map<number, Node>();
  readonly #options: ClusterOptions;
  readonly #handlers = new Map<number, TransportHandler>();
  readonly #disks = new Map<number, MemoryDisk>();
  readonly #states = new Map<string, ListState>();
  readonly #machines = new Map<string, ListMachine>();

  private constructor(options: ClusterOptions) {
    this.#options = options;
  }

  /** Starts the nodes and lets them bootstrap, without advancing the clock. */
  static async open(options: ClusterOptions = {}): Promise<ManualCluster> {
    const cluster = new ManualCluster(options);
    const started = options.started ?? cluster.members.map(({ peerId }) => peerId);
    for (const nodeId of started) await cluster.start(nodeId);
    await settleWithIo();
    return cluster;
  }

  /** The members of every region. */
  get members(): Member[] {
    return Array.from({ length: this.#options.nodes ?? 3 }, (_, at) => ({
      peerId: at + 1,
      address: "memory:1",
    }));
  }

  /** Starts a node, reusing its disk if it ran before. */
  async start(nodeId: number, more: Partial<NodeOptions> = {}): Promise<Node> {
    const { regionIds = [1], storage = (same: NodeStorage) => same } = this.#options;
    const disk = this.#disks.get(nodeId) ?? new MemoryDisk();
    this.#disks.set(nodeId, disk);
    const { directory } = this.#options;
    const memory = new MemoryNodeStorage({ cluster: "test", id: nodeId }, disk);
    if (directory !== undefined) {
      const files = new DataDirectory(join(directory, `${nodeId}`));
      Object.assign(memory, { directory: files, openSnapshots: () => files.openSnapshots() });
    }
    const node = await Node.open({
      id: nodeId,
      storage: storage(memory, nodeId),
      transport: this.#transport(nodeId),
      regions: more.regions ?? regionIds.map((regionId) => ({
        regionId,
        members: this.members,
        ...this.#options.memory?.(nodeId) ??
          { machine: this.#createMachine(nodeId, regionId) },
      })),
      seed: nodeId,
      clock: this.clock,
      logger: mapLogger(this.logger, (text) => `node ${nodeId}: ${text}`),
      observer: this.#options.observer,
      ...this.#options.node,
      ...more,
    });
    this.nodes.set(nodeId, node);
    return node;
  }

  /** Stops a node without a leadership transfer. */
  async crash(nodeId: number): Promise<void> {
    await this.node(nodeId).stop({ handoverMs: 0 });
    this.nodes.delete(nodeId);
  }

  /** Discards the state machine data of a stopped node. */
  forget(nodeId: number): void {
    for (const regionId of this.#options.regionIds ?? [1]) {
      this.#states.delete(`${nodeId}/${regionId}`);
    }
  }

  /** Replaces the disk of a stopped node with an empty one. */
  wipe(nodeId: number): void {
    this.#disks.set(nodeId, new MemoryDisk());
    this.forget(nodeId);
  }

  /** Copies a node's uncompacted logs. The result puts them back while the node is stopped. */
  copyDisk(nodeId: number): () => void {
    const disk = this.disk(nodeId);
    const copies = [...disk.regions].map(([id, it]) =>
      [id, { ...it, log: it.log.clone() }] as const
    );
    return () => {
      disk.regions.clear();
      for (const [id, region] of copies) disk.regions.set(id, region);
      this.#disks.set(nodeId, disk);
      this.forget(nodeId);
    };
  }

  /** Drops all messages to and from a node until `network.heal()`. */
  isolate(nodeId: number): void {
    this.network.partition(
      [nodeId],
      this.members.map(({ peerId }) => peerId).filter((id) => id !== nodeId),
    );
  }

  /** Makes the transports of the nodes `to` report a node as gone. */
  reportGone(nodeId: number, to: readonly number[]): void {
    for (const id of to) this.#handlers.get(id)!.gone!(nodeId);
  }

  /** Returns a running node. */
  node(nodeId: number): Node {
    const node = this.nodes.get(nodeId);
    if (node === undefined) throw new Error(`node ${nodeId} is not running`);
    return node;
  }

  /** Returns a node's most recently created state machine for a region. */
  machine(nodeId: number, regionId = 1): ListMachine {
    return this.#machines.get(`${nodeId}/${regionId}`)!;
  }

  disk(nodeId: number): MemoryDisk {
    return this.#disks.get(nodeId)!;
  }

  /** Creates a transport with the cluster's identity and addresses, but no node behind it. */
  async stranger(nodeId: number, handler: Partial<TransportHandler> = {}): Promise<Transport> {
    const transport = this.network.transport(nodeId);
    await transport.start({ receive() {}, unreachable() {}, ...handler });
    const [disk] = this.#disks.values();
    transport.identify(identityOf(decodeBootstrapRecord(disk.bootstrapRecord!).disks));
    for (const { peerId } of this.members) transport.addNode(peerId, "memory:1");
    return transport;
  }

  /** Advances the clock by `count` ticks, letting in-flight work finish after each. */
  async ticks(count: number): Promise<void> {
    for (let tick = 0; tick < count; tick++) {
      this.clock.advance(100);
      await settleWithIo();
    }
  }

  /** Ticks until `condition` holds. */
  async until(description: string, condition: () => boolean): Promise<void> {
    for (let tick = 0; tick < TICKS_MAX; tick++) {
      if (condition()) return;
      await this.ticks(1);
    }
    throw new Error(`timed out after ${TICKS_MAX} ticks waiting until ${description}`);
  }

  /** Ticks until `promise` settles. */
  async complete<Value>(promise: Promise<Value>): Promise<Value> {
    let settled = false;
    promise.then(() => settled = true, () => settled = true);
    await this.until("the promise is settled", () => settled);
    return await promise;
  }

  /** Ticks until the given nodes agree that one of them is the leader. */
  async leader(among: readonly number[] = [...this.nodes.keys()], regionId = 1): Promise<number> {
    let leader = 0;
    await this.until("the nodes agree on a leader", () => {
      const seen = among.map((nodeId) => this.node(nodeId).status(regionId).leaderNodeId);
      leader = seen[0];
      return among.includes(leader) && seen.every((nodeId) => nodeId === leader) &&
        this.node(leader).status(regionId).role === "leader";
    });
    return leader;
  }

  /** Returns the IDs of all running nodes except `nodeId`. */
  others(nodeId: number): number[] {
    return [...this.nodes.keys()].filter((id) => id !== nodeId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes.values()) await node.stop({ handoverMs: 0 });
    this.nodes.clear();
  }

  #transport(nodeId: number): Transport {
    const transport = this.network.transport(nodeId);
    const start = transport.start.bind(transport);
    transport.start = (handler) => {
      this.#handlers.set(nodeId, handler);
      return start(handler);
    };
    transport.linkStatus = (to) => this.linkStatus(nodeId, to);
    const send = transport.send.bind(transport);
    transport.send = (to, batch) => {
      this.batches.push({ from: nodeId, to, batch });
      const delays = Map.groupBy(batch, (item) => this.delayOf?.(nodeId, item) ?? this.delayMs);
      for (const [delayMs, items] of delays) {
        if (delayMs === 0) send(to, items);
        else this.clock.after(delayMs, () => send(to, items));
      }
    };
    return transport;
  }

  #createMachine(nodeId: number, regionId: number): ListMachine {
    const key = `${nodeId}/${regionId}`;
    const kept = this.#options.volatile ? undefined : this.#states.get(key);
    const state = kept ?? emptyState();
    this.#states.set(key, state);
    const create = this.#options.machine ?? ((state: ListState) => new ListMachine(state));
    const machine = create(state, nodeId, regionId);
    this.#machines.set(key, machine);
    return machine;
  }
}
