/**
 * Tracks which other nodes are alive, with one heartbeat per pair of nodes however many regions
 * they share. Quiesced regions rely on it instead of their own heartbeats.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import { nodeHeartbeat } from "../../transport/contract.ts";
import type { NodeLiveness, NodeState } from "../contract/peer_options.ts";
import type { NodeContext } from "../context/node_context.ts";

/** Handshake feature of a node that sends node heartbeats and understands quiescence. */
export const QUIESCENCE_FEATURE = "quiescence";

/** Receives changes in the liveness of other nodes. */
export interface LivenessListener {
  /** The node went down or restarted, so its quiesced leaders may be gone. */
  lost(nodeId: number): void;
  /** Contact with the node was interrupted, so it may have missed entries or voted for others. */
  recovered(nodeId: number): void;
}

class RemoteNode {
  state: NodeState = "unsupported";
  silentTicks = 0;
  /** The remote node's incarnation, or 0 until its first heartbeat. */
  incarnation = 0;
  /** Number of times that this node has considered the remote node down. */
  outagesSeen = 0;
  /** Number of times that the remote node has considered this node down. */
  outagesReported = 0;
}

/** The liveness of the nodes that share a region with this one. */
export class Liveness implements NodeLiveness {
  /** Positive, and different on each start. */
  readonly incarnation: number;
  readonly #deps: NodeContext;
  readonly #listener: LivenessListener;
  readonly #nodes = new Map<number, RemoteNode>();
  #ticks = 0;

  constructor(deps: NodeContext, listener: LivenessListener) {
    this.#deps = deps;
    this.#listener = listener;
    this.incarnation = 1 + deps.entropy();
  }

  stateOf(nodeId: number): NodeState {
    return this.#nodes.get(nodeId)?.state ?? "unsupported";
  }

  incarnationOf(nodeId: number): number {
    const node = this.#nodes.get(nodeId);
    return node?.state === "up" ? node.incarnation : 0;
  }

  /** Records traffic from a node. Any message counts, since heartbeats may queue behind others. */
  heard(nodeId: number): void {
    const node = this.#nodes.get(nodeId);
    if (node !== undefined) node.silentTicks = 0;
  }

  /** Handles a message that `nodeHeartbeat` created. */
  receive(nodeId: number, { index: incarnation, commit: outages }: Message): void {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return;
    const hasRestarted = node.incarnation !== incarnation;
    const hasMissedUs = outages !== node.outagesReported;
    if (!hasRestarted && !hasMissedUs) return;
    node.incarnation = incarnation;
    node.outagesReported = outages;
    if (hasRestarted) this.#listener.lost(nodeId);
    this.#listener.recovered(nodeId);
  }

  /** Updates each node's state, and sends heartbeats when they are due. */
  tick(): void {
    const { nodeId: self, directory, transport, heartbeatTick } = this.#deps;
    const isDue = this.#ticks++ % heartbeatTick === 0;
    for (const nodeId of this.#nodes.keys()) {
      if (!directory.hosts(nodeId)) this.#nodes.delete(nodeId);
    }
    for (const nodeId of directory.nodes()) {
      if (nodeId === self) continue;
      const isSupported = transport.featuresOf(nodeId)?.includes(QUIESCENCE_FEATURE);
      const node = this.#nodes.get(nodeId) ?? new RemoteNode();
      this.#nodes.set(nodeId, node);
      this.#update(nodeId, node, isSupported);
      if (isDue && isSupported) this.#sendHeartbeat(nodeId, node);
    }
  }

  /** `isSupported` is undefined until a handshake with the node has succeeded. */
  #update(nodeId: number, node: RemoteNode, isSupported: boolean | undefined): void {
    const listener = this.#listener;
    const isDown = ++node.silentTicks > this.#deps.electionTick && isSupported !== false;
    const state = isDown ? "down" : isSupported ? "up" : "unsupported";
    if (state === node.state) return;
    node.state = state;
    if (isDown) node.outagesSeen++;
    if (state !== "up") listener.lost(nodeId);
    if (!isDown) listener.recovered(nodeId);
  }

  #sendHeartbeat(to: number, { outagesSeen: outages }: RemoteNode): void {
    const { transport, counters, clusterClock } = this.#deps;
    counters.messagesSent++;
    const heartbeat = nodeHeartbeat({ incarnation: this.incarnation, outages });
    transport.send(to, [{ ...heartbeat, wallMs: clusterClock.localMs() }]);
  }
}
