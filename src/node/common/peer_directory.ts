/**
 * Routing table from peers to the nodes that host them.
 *
 * @module
 */

import { NO_PEER, type PeerId } from "../../raft/mod.ts";

/** Maps a region ID and peer ID to a node ID. */
export class PeerDirectory {
  readonly #nodes = new Map<number, Map<PeerId, number>>();

  /** Records the node that hosts a peer. */
  set(regionId: number, peerId: PeerId, nodeId: number): void {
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
    return [...this.#nodes.values()].some((region) => [...region.values()].includes(nodeId));
  }

  delete(regionId: number, peerId: PeerId): void {
    this.#nodes.get(regionId)?.delete(peerId);
  }

  /** Returns the node that hosts a peer, or 0 if unknown. */
  nodeOf(regionId: number, peerId: PeerId): number {
    return this.#nodes.get(regionId)?.get(peerId) ?? 0;
  }

  /** Returns the peers of a region that a node hosts. */
  peersOn(regionId: number, nodeId: number): PeerId[] {
    const peers: PeerId[] = [];
    for (const [peerId, node] of this.#nodes.get(regionId) ?? []) {
      if (node === nodeId) peers.push(peerId);
    }
    return peers;
  }
}
