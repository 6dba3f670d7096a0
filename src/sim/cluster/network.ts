/**
 * The virtual network. Each direction between two nodes is a link of its own, with its own delay,
 * loss and partitions. Snapshots travel as separate streams that take their time and may be cut
 * anywhere; their sender is told how they ended, as far as it can know.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import type { Chance } from "../world/random.ts";
import { encodePacket, type Packet } from "./packet.ts";
import type { World } from "../world/world.ts";

/** What the network tells the nodes. */
export interface NetworkHandler {
  /** A packet arrived. */
  deliver(packet: Packet): void;
  /** The sender notices that packets to a node were lost. */
  unreachable(from: number, to: number): void;
  /** A packet of proposals never left its sender, which knows that. */
  proposalsUnsent(packet: Packet): void;
}

/** One direction between two nodes. */
interface Link {
  /** How many partitions cut it. */
  cuts: number;
  delayFactor: number;
  lossPerMille: number;
  /** Counts its connections: what was sent on an earlier one is lost. */
  connection: number;
  lastArrival: number;
  /** What alone gets through; undefined when all does. */
  lets: ((message: Message) => boolean) | undefined;
  /** What arrives is kept here, in order, for later; undefined when it is not kept. */
  held: Packet[] | undefined;
}

/** A snapshot under way. */
export interface Stream {
  readonly from: number;
  readonly to: number;
  /** The other node hears of it. */
  readonly begin: () => void;
  /** All of it is there. */
  readonly arrive: () => void;
  /** No more of it will come. */
  readonly cut: (reason: string) => void;
}

const ARCHIVE_PACKETS = 256;
const LINK_KEY = 4096;

/** The network between all nodes. */
export class Network {
  readonly #world: World;
  readonly #chance: Chance;
  readonly #handler: NetworkHandler;
  readonly #links = new Map<number, Link>();
  readonly #streams = new Set<Stream>();
  /** Packets of the past, for replays. */
  readonly #archive: Packet[] = [];
  #archived = 0;
  /** Whether packets are still lost, duplicated and delayed at random. */
  #calm = false;

  constructor(world: World, chance: Chance, handler: NetworkHandler) {
    this.#world = world;
    this.#chance = chance;
    this.#handler = handler;
  }

  /** Sends a packet. */
  send(sent: Packet): void {
    const link = this.link(sent.from, sent.to);
    const packet = link.lets === undefined ? sent : this.#sieve(sent, link.lets);
    if (packet === undefined) return;
    if (link.cuts > 0 && packet.batch.every(({ message }) => message.type === "propose")) {
      this.#world.coverage.add("proposals that never left");
      return this.#world.schedule(0, () => this.#handler.proposalsUnsent(packet));
    }
    this.#archive[this.#archived++ % ARCHIVE_PACKETS] = packet;
    if (this.#isLost(link)) {
      if (!this.#chance.hits(100)) return;
      return this.#world.schedule(0, () => this.#handler.unreachable(packet.from, packet.to));
    }
    this.#transmit(packet, link);
    if (!this.#calm && this.#chance.hits(this.#world.environment.duplicatePerMille)) {
      this.#world.coverage.add("packets duplicated");
      this.#transmit(packet, link);
    }
  }

  /** Carries what is no message of a peer: it arrives once, or not at all. */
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
        lastArrival: 0,
        lets: undefined,
        held: undefined,
      };
      this.#links.set(key, link);
    }
    return link;
  }

  /** Cuts links. @returns what mends them. */
  sever(links: Links): () => void {
    for (const [from, to] of links) this.link(from, to).cuts++;
    return () => {
      for (const [from, to] of links) this.link(from, to).cuts--;
    };
  }

  /** Breaks the connection of two nodes: what is under way is lost, and both notice. */
  reset(a: number, b: number): void {
    this.#world.coverage.add("links reset");
    for (const [from, to] of [[a, b], [b, a]]) {
      this.link(from, to).connection++;
      this.#handler.unreachable(from, to);
    }
    for (const stream of [...this.#streams]) {
      const { from, to } = stream;
      if ((from === a && to === b) || (from === b && to === a)) this.cut(stream);
    }
  }

  /** Delivers packets of the past again. */
  replay(count: number): void {
    if (this.#archive.length === 0) return;
    for (let done = 0; done < count; done++) {
      const packet = this.#chance.pick(this.#archive);
      this.#world.coverage.add("packets replayed");
      this.#world.schedule(this.#chance.below(20_000), () => this.#handler.deliver(packet));
    }
  }

  /** Cuts all snapshots that are under way. */
  cutSnapshots(): void {
    for (const stream of [...this.#streams]) this.cut(stream);
  }

  /** Keeps what arrives over a link until it is released. */
  hold(from: number, to: number): void {
    this.link(from, to).held ??= [];
  }

  /** Lets what was held arrive now, in its order. */
  release(from: number, to: number): void {
    const link = this.link(from, to);
    const held = link.held ?? [];
    link.held = undefined;
    for (const packet of held) this.#world.schedule(0, () => this.#handler.deliver(packet));
  }

  /** From now on nothing is lost, duplicated or cut. */
  calmDown(): void {
    this.#calm = true;
    for (const link of this.#links.values()) {
      link.cuts = 0;
      link.delayFactor = 1;
      link.lossPerMille = 0;
      link.lets = undefined;
    }
  }

  #transmit(packet: Packet, link: Link): void {
    const world = this.#world;
    const { connection } = link;
    const arrival = this.#arrival(link);
    world.schedule(arrival - world.now, () => {
      if (link.connection !== connection) return;
      if (link.cuts > 0 && this.#chance.hits(700)) {
        world.coverage.add("packets cut by a partition");
        return;
      }
      if (link.held === undefined) this.#handler.deliver(packet);
      else link.held.push(packet);
    });
  }

  /** What of a packet gets through; undefined when nothing does. */
  #sieve(packet: Packet, lets: (message: Message) => boolean): Packet | undefined {
    const batch = packet.batch.filter(({ message }) => lets(message));
    if (batch.length === packet.batch.length) return packet;
    this.#world.coverage.add("packets lost");
    if (batch.length === 0) return undefined;
    const rest = { ...packet, batch, frame: undefined };
    return packet.frame === undefined ? rest : encodePacket(rest);
  }

  #arrival(link: Link): number {
    const { environment, now } = this.#world;
    const { delayMinUs, delayMaxUs, inOrder } = environment;
    let delay = this.#chance.between(delayMinUs, delayMaxUs) * link.delayFactor;
    if (!inOrder && !this.#calm && this.#chance.hits(20)) delay *= 10;
    if (!inOrder) return now + delay;
    link.lastArrival = Math.max(link.lastArrival, now + delay);
    return link.lastArrival;
  }

  #isLost(link: Link): boolean {
    if (link.cuts > 0) {
      this.#world.coverage.add("packets cut by a partition");
      return true;
    }
    const perMille = this.#calm ? 0 : this.#world.environment.lossPerMille + link.lossPerMille;
    if (!this.#chance.hits(perMille)) return false;
    this.#world.coverage.add("packets lost");
    return true;
  }

  /** A snapshot takes its time, and is cut at any moment of it. */
  stream(stream: Stream): void {
    const { coverage, environment } = this.#world;
    coverage.add("snapshots sent");
    this.#streams.add(stream);
    const link = this.link(stream.from, stream.to);
    const durationUs = environment.delayMaxUs * this.#chance.between(2, 12) * link.delayFactor;
    const isCut = !this.#calm && this.#chance.hits(100);
    const proceed = (delayUs: number, action: () => void): void =>
      this.#world.schedule(delayUs, () => {
        if (!this.#streams.has(stream)) return;
        if (link.cuts > 0) this.cut(stream);
        else action();
      });
    proceed(environment.delayMaxUs, stream.begin);
    if (isCut) proceed(this.#chance.below(durationUs), () => this.cut(stream));
    proceed(durationUs, () => {
      this.#streams.delete(stream);
      stream.arrive();
    });
  }

  /** Ends a snapshot that is under way. */
  cut(stream: Stream, reason = "the connection broke"): void {
    if (!this.#streams.delete(stream)) return;
    this.#world.coverage.add("snapshots cut");
    stream.cut(reason);
  }
}

/** Directed links: from node, to node. */
export type Links = readonly (readonly [from: number, to: number])[];

/** The links between two sets of nodes: those that leave `a`, those that come to it, or both. */
export function cutLinks(
  a: readonly number[],
  b: readonly number[],
  direction: "out" | "in" | "both",
): Links {
  const links: [number, number][] = [];
  for (const x of a) {
    for (const y of b) {
      if (direction !== "in") links.push([x, y]);
      if (direction !== "out") links.push([y, x]);
    }
  }
  return links;
}

/** The links between two parts into which the nodes fall at random. */
export function randomSplit(ids: readonly number[], chance: Chance): Links {
  const a = ids.filter(() => chance.hits(500));
  return cutLinks(a, ids.filter((id) => !a.includes(id)), "both");
}
