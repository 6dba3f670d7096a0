/**
 * Limits inbound peer connections. An unauthenticated client could hold a slot by staying silent,
 * so connections must complete the handshake within a timeout. At the limit, the lowest-ranked
 * connection is evicted instead of the newest, so that a restarted member can always connect.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";

/** The subset of `net.Socket` that connection tracking needs. */
export interface AcceptedSocket {
  readonly remoteAddress?: string;
  readonly remotePort?: number;
  /** Bytes received. Always 0 on some runtimes. */
  readonly bytesRead?: number;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** A tracked inbound connection. */
interface Slot {
  socket: AcceptedSocket;
  /** The peer's node ID, once it has completed the handshake. */
  nodeId: number | undefined;
  readonly timer: ReturnType<typeof setTimeout>;
}

/** Limits on inbound peer connections. */
export interface ConnectionSlotsOptions {
  /** Maximum number of inbound connections. */
  readonly connectionsMax: number;
  /** Time allowed to complete the handshake, in milliseconds. */
  readonly identifyMs: number;
  /** Returns whether a node is a known peer. Unknown nodes are evicted before known nodes. */
  readonly isKnown: (nodeId: number) => boolean;
}

/** Tracks and evicts inbound peer connections. */
export class ConnectionSlots {
  readonly #options: ConnectionSlotsOptions;
  /** Connections by remote `address:port`, oldest first. */
  readonly #slots = new Map<string, Slot>();

  constructor(options: ConnectionSlotsOptions) {
    this.#options = options;
  }

  /** Tracks a new connection, and evicts a connection if the limit is exceeded. */
  add(socket: AcceptedSocket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    // With several listeners, one source port can have two connections. grpc-js names a caller by
    // its source alone, so only one of them can be tracked.
    const previous = this.#slots.get(peer);
    if (previous !== undefined) {
      clearTimeout(previous.timer);
      this.#slots.delete(peer);
      previous.socket.destroy();
    }
    const timer = setTimeout(() => slot.socket.destroy(), this.#options.identifyMs);
    const slot: Slot = { socket, nodeId: undefined, timer };
    this.#slots.set(peer, slot);
    socket.once("close", () => {
      clearTimeout(timer);
      if (this.#slots.get(peer) === slot) this.#slots.delete(peer);
    });
    if (this.#slots.size > this.#options.connectionsMax) this.#evict();
  }

  /**
   * Replaces the tracked socket with the socket that carries HTTP/2. With TLS, the TLS socket owns
   * the TCP socket, so the connection is closed through it.
   */
  replaceSocket(socket: AcceptedSocket): void {
    const slot = this.#slots.get(`${socket.remoteAddress}:${socket.remotePort}`);
    if (slot === undefined) socket.destroy();
    else slot.socket = socket;
  }

  /** Records that the connection from `peer` (`address:port`) completed a handshake as `nodeId`. */
  identify(peer: string, nodeId: number): void {
    const slot = this.#slots.get(peer);
    if (slot === undefined) return;
    clearTimeout(slot.timer);
    slot.nodeId = nodeId;
  }

  /** Returns the node that completed a handshake on the connection from `peer`, if any. */
  nodeOf(peer: string): number | undefined {
    return this.#slots.get(peer)?.nodeId;
  }

  /** Closes all connections. */
  close(): void {
    for (const { socket } of [...this.#slots.values()]) socket.destroy();
  }

  /** Within the lowest rank, closes the oldest connection of the host or node that has the most. */
  #evict(): void {
    const groups = new Map<string, { rank: number; peers: string[] }>();
    for (const [peer, slot] of this.#slots) {
      const { nodeId } = slot;
      const rank = this.#rankOf(slot);
      const name = nodeId === undefined
        ? `${rank} ${peer.slice(0, peer.lastIndexOf(":"))}`
        : `node ${nodeId}`;
      const group = groups.get(name);
      if (group === undefined) groups.set(name, { rank, peers: [peer] });
      else group.peers.push(peer);
    }
    const [first] = [...groups.values()].sort((a, b) =>
      a.rank - b.rank || b.peers.length - a.peers.length
    );
    const [oldest] = first.peers;
    const { socket } = this.#slots.get(oldest)!;
    this.#slots.delete(oldest);
    socket.destroy();
  }

  /** Returns the eviction rank, lowest first: silent, in handshake, unknown node, known node. */
  #rankOf({ nodeId, socket }: Slot): number {
    if (nodeId !== undefined) return this.#options.isKnown(nodeId) ? 3 : 2;
    return (socket.bytesRead ?? 0) > 0 ? 1 : 0;
  }
}
