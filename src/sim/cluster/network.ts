/**
 * The virtual network. Each direction between two nodes is a separate link with its own delay,
 * bandwidth, loss and partitions. Snapshots use separate, slower streams that can be interrupted at
 * any point.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import {
  type Lane,
  laneOf,
  type LinkStatus,
  type TransportHandler,
} from "../../transport/contract.ts";
import { BulkLane } from "./bulk_lane.ts";
import type { RandomStream } from "../world/random.ts";
import type { Packet } from "./packet.ts";
import type { World } from "../world/world.ts";

/** The transport of a running node. */
interface Endpoint {
  receive(packet: Packet): void;
  deliver(action: (handler: TransportHandler) => void): void;
}

/** One direction between two nodes. */
interface Link {
  /** Number of active partitions that block this link. */
  cuts: number;
  delayFactor: number;
  lossPerMille: number;
  /** Connection generation. Packets sent on an earlier connection are dropped. */
  connection: number;
  readonly lastArrival: Record<Lane, number>;
  readonly bulk: BulkLane;
  /** If set, only messages that satisfy this predicate are delivered. */
  allows: ((message: Message) => boolean) | undefined;
  /** If set, arriving packets are buffered here until released. */
  held: Packet[] | undefined;
}

/** An in-flight snapshot transfer. */
export interface Stream {
  readonly from: number;
  readonly to: number;
  /** Called when the start of the stream reaches the receiver. */
  readonly begin: () => void;
  /** Called when the whole snapshot has arrived. */
  readonly arrive: () => void;
  /** Called when the stream is interrupted. */
  readonly cut: (reason: string) => void;
}

const ARCHIVE_PACKETS = 256;
const LINK_KEY = 4096;

/** The network between all nodes. */
export class Network {
  readonly #world: World;
  readonly #random: RandomStream;
  readonly #endpoint: (nodeId: number) => Endpoint | undefined;
  readonly #links = new Map<number, Link>();
  readonly #streams = new Set<Stream>();
  /** Time until which snapshots to each node make no progress. */
  readonly #hungUntil = new Map<number, number>();
  /** Ring buffer of recent packets, for replay faults. */
  readonly #archive: Packet[] = [];
  #archived = 0;
  /** True once random loss, duplication and delay spikes are disabled. */
  #healed = false;

  constructor(
    world: World,
    random: RandomStream,
    endpoint: (nodeId: number) => Endpoint | undefined,
  ) {
    this.#world = world;
    this.#random = random;
    this.#endpoint = endpoint;
  }

  /** Sends a packet, whose messages must all belong to one lane. */
  send(sent: Packet): void {
    const { sender: { nodeId: from }, to } = sent;
    const link = this.link(from, to);
    const packet = link.allows === undefined ? sent : this.#filterMessages(sent, link.allows);
    if (packet === undefined) return;
    if (link.cuts > 0 && packet.batch.every(({ message }) => message.type === "propose")) {
      this.#world.coverage.add("proposals never sent");
      return this.#notifyLater(0, from, (handler) => {
        for (const item of packet.batch) handler.proposalUnsent!(to, item);
      });
    }
    this.#archive[this.#archived++ % ARCHIVE_PACKETS] = packet;
    if (this.#isLost(link)) {
      if (!this.#random.hits(100)) return;
      return this.#notifyLater(0, from, (handler) => handler.unreachable(to));
    }
    if (link.bulk.isLimited && laneOf(packet.batch[0]) === "bulk") {
      return link.bulk.push(packet, () => this.#transmit(packet, link));
    }
    this.#transmit(packet, link);
    if (!this.#healed && this.#random.hits(this.#world.environment.duplicatePerMille)) {
      this.#world.coverage.add("packets duplicated");
      this.#transmit(packet, link);
    }
  }

  /** Delivers non-Raft traffic, such as a peer RPC, at most once. */
  carry(from: number, to: number, arrive: () => void): void {
    const link = this.link(from, to);
    if (this.#isLost(link)) return;
    this.#world.schedule(this.#arrival(link) - this.#world.now, () => {
      if (link.cuts === 0) arrive();
    });
  }

  /** The link between two nodes. */
  link(from: number, to: number): Link {
    const key = from * LINK_KEY + to;
    let link = this.#links.get(key);
    if (link === undefined) {
      link = {
        cuts: 0,
        delayFactor: 1,
        lossPerMille: 0,
        connection: 0,
        lastArrival: { control: 0, bulk: 0 },
        bulk: new BulkLane(this.#world),
        allows: undefined,
        held: undefined,
      };
      this.#links.set(key, link);
    }
    return link;
  }

  /** Returns what the sender's transport measures of a link. */
  status(from: number, to: number): LinkStatus {
    const { cuts, bulk: { queuedBytes, deliveredBytes, disconnects } } = this.link(from, to);
    const isFull = queuedBytes > 0 || this.link(to, from).bulk.queuedBytes > 0;
    const isConnected = cuts === 0;
    return {
      isConnected,
      isFull,
      roundTripMs: undefined,
      queuedBytes,
      deliveredBytes,
      disconnects,
    };
  }

  /** Sets the bandwidth of links. */
  limit(links: Links, bytesPerTick: number): void {
    for (const [from, to] of links) this.link(from, to).bulk.bytesPerTick = bytesPerTick;
  }

  /** Blocks links. Returns a function that heals them. */
  sever(links: Links): () => void {
    for (const [from, to] of links) this.link(from, to).cuts++;
    return () => {
      for (const [from, to] of links) this.link(from, to).cuts--;
    };
  }

  /** Resets the connection between two nodes, dropping in-flight packets and notifying both. */
  reset(a: number, b: number): void {
    this.#world.coverage.add("links reset");
    for (const [from, to] of [[a, b], [b, a]]) {
      this.link(from, to).connection++;
      this.link(from, to).bulk.reset();
      this.#endpoint(from)?.deliver((handler) => handler.unreachable(to));
    }
    for (const stream of [...this.#streams]) {
      const { from, to } = stream;
      if ((from === a && to === b) || (from === b && to === a)) this.cut(stream);
    }
  }

  /** Makes the first node of each link find the second gone, whether or not it is. */
  refuse(links: Links): void {
    for (const [from, to] of links) {
      this.#world.coverage.add("connections refused");
      // The report follows the packets in flight, unless they are unusually slow.
      const { now, environment: { delayMaxUs } } = this.#world;
      const delayUs = delayMaxUs + this.#arrival(this.link(to, from)) - now;
      this.#notifyLater(delayUs, from, (handler) => handler.gone?.(to));
    }
  }

  /** Redelivers `count` randomly chosen recent packets. */
  replay(count: number): void {
    if (this.#archive.length === 0) return;
    for (let done = 0; done < count; done++) {
      const packet = this.#random.pick(this.#archive);
      this.#world.coverage.add("packets replayed");
      this.#world.schedule(
        this.#random.below(20_000),
        () => this.#endpoint(packet.to)?.receive(packet),
      );
    }
  }

  /** Interrupts all in-flight snapshots. */
  cutSnapshots(): void {
    for (const stream of [...this.#streams]) this.cut(stream);
  }

  /** Makes snapshots to a node hang without an error, as if it had died, for `durationUs`. */
  hangSnapshots(to: number, durationUs: number): void {
    this.#hungUntil.set(to, this.#world.now + durationUs);
  }

  /** Buffers the packets arriving on a link until `release` is called. */
  hold(from: number, to: number): void {
    this.link(from, to).held ??= [];
  }

  /** Delivers a link's buffered packets in order. */
  release(from: number, to: number): void {
    const link = this.link(from, to);
    const held = link.held ?? [];
    link.held = undefined;
    for (const packet of held) {
      this.#world.schedule(0, () => this.#endpoint(packet.to)?.receive(packet));
    }
  }

  /** Heals all links and disables random network faults. */
  heal(): void {
    this.#healed = true;
    this.#hungUntil.clear();
    for (const link of this.#links.values()) {
      link.cuts = 0;
      link.delayFactor = 1;
      link.bulk.bytesPerTick = Infinity;
      link.lossPerMille = 0;
      link.allows = undefined;
    }
  }

  #notifyLater(delayUs: number, nodeId: number, action: (handler: TransportHandler) => void): void {
    this.#world.schedule(delayUs, () => this.#endpoint(nodeId)?.deliver(action));
  }

  #transmit(packet: Packet, link: Link): void {
    const world = this.#world;
    const { connection } = link;
    const arrival = this.#arrival(link, laneOf(packet.batch[0]));
    world.schedule(arrival - world.now, () => {
      if (link.connection !== connection) return;
      if (link.cuts > 0 && this.#random.hits(700)) {
        world.coverage.add("packets dropped by a partition");
        return;
      }
      if (link.held === undefined) this.#endpoint(packet.to)?.receive(packet);
      else link.held.push(packet);
    });
  }

  /** Filters a packet's messages. Returns undefined if none remain. */
  #filterMessages(packet: Packet, allows: (message: Message) => boolean): Packet | undefined {
    const batch = packet.batch.filter(({ message }) => allows(message));
    if (batch.length === packet.batch.length) return packet;
    this.#world.coverage.add("packets lost");
    return batch.length === 0 ? undefined : { ...packet, batch };
  }

  #arrival(link: Link, lane: Lane = "control"): number {
    const { environment, now } = this.#world;
    const { delayMinUs, delayMaxUs, inOrder } = environment;
    let delay = this.#random.between(delayMinUs, delayMaxUs) * link.delayFactor;
    if (!inOrder && !this.#healed && this.#random.hits(20)) delay *= 10;
    if (!inOrder) return now + delay;
    return link.lastArrival[lane] = Math.max(link.lastArrival[lane], now + delay);
  }

  #isLost(link: Link): boolean {
    if (link.cuts > 0) {
      this.#world.coverage.add("packets dropped by a partition");
      return true;
    }
    const perMille = this.#healed ? 0 : this.#world.environment.lossPerMille + link.lossPerMille;
    if (!this.#random.hits(perMille)) return false;
    this.#world.coverage.add("packets lost");
    return true;
  }

  /** Starts a snapshot transfer with a random duration and a random risk of interruption. */
  stream(stream: Stream): void {
    const { coverage, environment } = this.#world;
    coverage.add("snapshots sent");
    this.#streams.add(stream);
    const link = this.link(stream.from, stream.to);
    const durationUs = environment.delayMaxUs * this.#random.between(2, 12) * link.delayFactor;
    const isCut = !this.#healed && this.#random.hits(100);
    const proceed = (delayUs: number, action: () => void): void =>
      this.#world.schedule(delayUs, () => {
        if (!this.#streams.has(stream)) return;
        if (link.cuts > 0) this.cut(stream);
        else action();
      });
    proceed(environment.delayMaxUs, stream.begin);
    if (isCut) proceed(this.#random.below(durationUs), () => this.cut(stream));
    const isHung = (): boolean => this.#world.now < (this.#hungUntil.get(stream.to) ?? 0);
    if (isHung()) coverage.add("snapshots to a dead receiver");
    const finish = (): void => {
      if (isHung()) return proceed(environment.tickUs, finish);
      this.#streams.delete(stream);
      stream.arrive();
    };
    proceed(durationUs, finish);
  }

  /** Interrupts an in-flight snapshot. */
  cut(stream: Stream, reason = "the connection broke"): void {
    if (!this.#streams.delete(stream)) return;
    this.#world.coverage.add("snapshots interrupted");
    stream.cut(reason);
  }
}

/** Directed links: from node, to node. */
export type Links = readonly (readonly [from: number, to: number])[];

/** Selects the links from one group to another (`out`), the reverse ones (`in`), or both. */
export type Direction = "out" | "in" | "both";

/** Returns the links between the groups `a` and `b`. */
export function cutLinks(a: readonly number[], b: readonly number[], direction: Direction): Links {
  const links: [number, number][] = [];
  for (const x of a) {
    for (const y of b) {
      if (direction !== "in") links.push([x, y]);
      if (direction !== "out") links.push([y, x]);
    }
  }
  return links;
}

/** Splits the nodes randomly into two groups and returns the links between the groups. */
export function randomSplit(ids: readonly number[], random: RandomStream): Links {
  const a = ids.filter(() => random.hits(500));
  return cutLinks(a, ids.filter((id) => !a.includes(id)), "both");
}
