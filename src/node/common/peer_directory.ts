/**
 * Routing table from peers to the nodes that host them.
 *
 * @module
 */

import { NO_PEER, type PeerId } from "../../raft/mod.ts";

const NO_PEERS: ReadonlyMap<PeerId, number> = new Map();

/** Maps a region ID and peer ID to a node ID. */
export class PeerDirectory {
  readonly #nodes = new Map<number, Map<PeerId, number>>();
  /** Number of known peers by node ID. */
  readonly #counts = new Map<number, number>();
  /** Unknown peers that are admitted as candidates or leaders. They do not count as known. */
  readonly #provisional = new Map<number, Map<PeerId, number>>();

  /** Records the node that hosts a peer. */
  set(regionId: number, peerId: PeerId, nodeId: number): void {
    const before = this.nodeOf(regionId, peerId);
    if (before === nodeId) return;
    this.#count(before, -1);
    this.#count(nodeId, 1);
    let region = this.#nodes.get(regionId);
    if (region === undefined) {
      region = new Map();
      this.#nodes.set(regionId, region);
    }
    region.set(peerId, nodeId);
  }

  /** Records the node that hosts a peer, unless the peer already has an entry. */
  learn(regionId: number, peerId: PeerId, nodeId: number): void {
    if (peerId !== NO_PEER && this.nodeOf(regionId, peerId) === 0) {
      this.set(regionId, peerId, nodeId);
    }
  }

  /** Returns the peers of a region whose node is known. */
  peers(regionId: number): PeerId[] {
    return [...this.#nodes.get(regionId)?.keys() ?? []];
  }

  /** Returns whether a node hosts any known peer. */
  hosts(nodeId: number): boolean {
    return this.#counts.has(nodeId);
  }

  /** Returns the nodes that host any known peer. */
  nodes(): Iterable<number> {
    return this.#counts.keys();
  }

  delete(regionId: number, peerId: PeerId): void {
    this.#count(this.nodeOf(regionId, peerId), -1);
    const region = this.#nodes.get(regionId);
    region?.delete(peerId);
    if (region?.size === 0) this.#nodes.delete(regionId);
  }

  /** Returns the node that hosts a peer, or 0 if unknown. */
  nodeOf(regionId: number, peerId: PeerId): number {
    return this.#nodes.get(regionId)?.get(peerId) ?? 0;
  }

  /** Returns the node that receives the messages for a known or provisional peer, or 0. */
  routeTo(regionId: number, peerId: PeerId): number {
    return this.nodeOf(regionId, peerId) || (this.provisional(regionId).get(peerId) ?? 0);
  }

  /** Returns the nodes of a region's provisional peers by peer ID, oldest first. */
  provisional(regionId: number): ReadonlyMap<PeerId, number> {
    return this.#provisional.get(regionId) ?? NO_PEERS;
  }

  /** Adds a provisional peer. */
  admit(regionId: number, peerId: PeerId, nodeId: number): void {
    const peers = this.#provisional.get(regionId) ?? new Map();
    this.#provisional.set(regionId, peers.set(peerId, nodeId));
  }

  /** Removes a provisional peer. */
  revoke(regionId: number, peerId: PeerId): void {
    const peers = this.#provisional.get(regionId);
    peers?.delete(peerId);
    if (peers?.size === 0) this.#provisional.delete(regionId);
  }

  /** Returns the peers of a region that a node hosts. */
  peersOn(regionId: number, nodeId: number): PeerId[] {
    const peers: PeerId[] = [];
    for (const [peerId, node] of this.#nodes.get(regionId) ?? []) {
      if (node === nodeId) peers.push(peerId);
    }
    return peers;
  }

  #count(nodeId: number, change: number): void {
    if (nodeId === 0) return;
    const count = (this.#counts.get(nodeId) ?? 0) + change;
    if (count === 0) this.#counts.delete(nodeId);
    else this.#counts.set(nodeId, count);
  }
}
