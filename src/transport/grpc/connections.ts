/**
 * The places for connections of other nodes. Whoever reaches the port can take one, without a
 * certificate, and keep it by saying nothing. So a connection must soon show that a node is behind it,
 * and while places are scarce the least deserving connection loses its own, never the newest as such:
 * a member that was restarted always gets in.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";

/** The part of a socket that counts here. */
export interface AcceptedSocket {
  readonly remoteAddress?: string;
  readonly remotePort?: number;
  /** Bytes that came over it; one runtime always says 0. */
  readonly bytesRead?: number;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** A connection. */
interface Place {
  socket: AcceptedSocket;
  /** The node behind it, once it has shown that. */
  nodeId: number | undefined;
  readonly timer: ReturnType<typeof setTimeout>;
}

/** What the places are made of. */
export interface ConnectionPlacesOptions {
  /** Most connections. */
  readonly connectionsMax: number;
  /** How long a connection may take to show that a node is behind it, in milliseconds. */
  readonly identifyMs: number;
  /** Whether a node is known here; others lose their places first. */
  readonly isKnown: (nodeId: number) => boolean;
}

/** The connections that other nodes have opened to this one. */
export class ConnectionPlaces {
  readonly #options: ConnectionPlacesOptions;
  /** By the remote address and port, the oldest first. */
  readonly #places = new Map<string, Place>();

  constructor(options: ConnectionPlacesOptions) {
    this.#options = options;
  }

  /** A connection was accepted. */
  take(socket: AcceptedSocket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    const timer = setTimeout(() => place.socket.destroy(), this.#options.identifyMs);
    const place: Place = { socket, nodeId: undefined, timer };
    this.#places.set(peer, place);
    socket.once("close", () => {
      clearTimeout(timer);
      if (this.#places.get(peer) === place) this.#places.delete(peer);
    });
    if (this.#places.size > this.#options.connectionsMax) this.#evict();
  }

  /**
   * HTTP/2 begins over `socket`, which is another one than before when TLS lies between. Only that one may
   * be destroyed then, as a workaround for Deno 2.9.3.
   */
  speaks(socket: AcceptedSocket): void {
    const place = this.#places.get(`${socket.remoteAddress}:${socket.remotePort}`);
    if (place === undefined) socket.destroy();
    else place.socket = socket;
  }

  /** A node has opened a stream or made a request over the connection of `peer`, `address:port`. */
  identify(peer: string, nodeId: number): void {
    const place = this.#places.get(peer);
    if (place === undefined) return;
    clearTimeout(place.timer);
    place.nodeId = nodeId;
  }

  /** Ends all of them. */
  close(): void {
    for (const { socket } of [...this.#places.values()]) socket.destroy();
  }

  /** Ends the oldest connection of the address, or node, that has most among the least deserving. */
  #evict(): void {
    const groups = new Map<string, { rank: number; peers: string[] }>();
    for (const [peer, place] of this.#places) {
      const { nodeId } = place;
      const rank = this.#rankOf(place);
      const name = nodeId === undefined
        ? `${rank} ${peer.slice(0, peer.lastIndexOf(":"))}`
        : `node ${nodeId}`;
      const group = groups.get(name);
      if (group === undefined) groups.set(name, { rank, peers: [peer] });
      else group.peers.push(peer);
    }
    const [first] = [...groups.values()].sort((one, other) =>
      one.rank - other.rank || other.peers.length - one.peers.length
    );
    const [oldest] = first.peers;
    const { socket } = this.#places.get(oldest)!;
    this.#places.delete(oldest);
    socket.destroy();
  }

  /** How much a connection deserves its place: silent, about to show its node, of a stranger, of a member. */
  #rankOf({ nodeId, socket }: Place): number {
    if (nodeId !== undefined) return this.#options.isKnown(nodeId) ? 3 : 2;
    return (socket.bytesRead ?? 0) > 0 ? 1 : 0;
  }
}
