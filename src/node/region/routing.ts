/**
 * Messages on their way into a node. What arrives goes to the region and peer it names, or is counted and
 * logged when there is none here.
 *
 * What arrives must come from where its sender lives. The transport knows which node a message comes
 * from, over TLS by its certificate; what the message says of its sender anybody could write. So a
 * node speaks for the peers that live on it, and for no others.
 *
 * A peer of which nothing is known here may be a member all the same, added while this node was away.
 * A member that is known is asked for the member list then, and messages count once it vouches.
 *
 * @module
 */

import type { Message, MessageType } from "../../raft/mod.ts";
import type {
  IncomingSnapshot,
  RegionMessage,
  SnapshotSink,
  TransportHandler,
} from "../../transport/contract.ts";
import type { Region } from "./region.ts";
import type { SnapshotReceiver } from "../snapshots/receiver.ts";
import { SESSIONS_FEATURE } from "../sessions/operation.ts";
import type { SharedParts } from "./node_context.ts";

/**
 * Kinds that a member passes on to the leader under another name: that of the reader who waits for the
 * response, and that of the peer that shall lead.
 */
const PASSED_ON: ReadonlySet<MessageType> = new Set<MessageType>(["read-index", "transfer-leader"]);

/** What a `Router` is made of. */
export interface RouterParts extends SharedParts {
  readonly regions: ReadonlyMap<number, Region>;
  /** Asks a known member who the others are, as `nodeId` speaks for a peer that is not known. */
  readonly inquire: (region: Region, nodeId: number) => void;
  /** Whether this node takes part in its cluster. */
  readonly bootstrap: { readonly isComplete: boolean };
  readonly receiver: SnapshotReceiver;
  /** Whether a state machine of this node has a codec for results. */
  readonly servesSessions: boolean;
  /** Responds to a request of another node. */
  readonly respond: (fromNodeId: number, request: Uint8Array) => Promise<Uint8Array>;
}

/** What arrives at a node. */
export class Router implements TransportHandler {
  /** An entry of a client session ends a member that cannot apply it. */
  readonly features: readonly string[];
  readonly #parts: RouterParts;
  #stopped = false;

  constructor(parts: RouterParts) {
    this.#parts = parts;
    this.features = parts.servesSessions ? [SESSIONS_FEATURE] : [];
  }

  /** Messages of another node arrived. */
  receive(fromNodeId: number, batch: readonly RegionMessage[]): void {
    if (this.#stopped || !this.#parts.bootstrap.isComplete) return;
    const { regions, notifier, counters } = this.#parts;
    for (const { regionId, message } of batch) {
      const region = regions.get(regionId);
      if (region === undefined || region.peerId !== message.to) {
        counters.messagesMisrouted++;
        notifier.warnOnce(
          `misrouted ${regionId}/${message.to}`,
          `node ${fromNodeId} sent a ${message.type} for peer ${message.to} of region ${regionId}, ` +
            "which this node does not host",
        );
        continue;
      }
      if (this.#rejectionOf(region, message, fromNodeId) !== undefined) continue;
      if (!region.inbox.receive(message)) {
        counters.messagesOverflowed++;
        notifier.warnOnce(
          `overflow ${regionId}`,
          `region ${regionId} has too many messages waiting: the newest are dropped`,
        );
      }
    }
  }

  /** A snapshot of another node begins to arrive; a text refuses it. */
  receiveSnapshot(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string {
    const { nodeId, regions, receiver, notifier, counters } = this.#parts;
    const { regionId, message } = snapshot;
    if (this.#stopped) return "the node stops";
    if (!this.#parts.bootstrap.isComplete) return "the node takes no part yet";
    const region = regions.get(regionId);
    if (region?.peerId !== message.to) {
      counters.messagesMisrouted++;
      return `peer ${message.to} of region ${regionId} does not live on node ${nodeId}`;
    }
    const unauthorized = this.#rejectionOf(region, message, fromNodeId);
    if (unauthorized !== undefined) return unauthorized;
    const refusal = region.peer.rejectionOf(message);
    if (refusal !== undefined) {
      notifier.messageRejected(region.peer, refusal);
      return refusal.message;
    }
    return receiver.receive(region, fromNodeId, snapshot);
  }

  /** Responds to a request of another node. */
  respond(fromNodeId: number, request: Uint8Array): Promise<Uint8Array> {
    return this.#parts.respond(fromNodeId, request);
  }

  /** A forwarded proposal never left. */
  proposalUnsent(_nodeId: number, { regionId, message: { entries } }: RegionMessage): void {
    this.#parts.regions.get(regionId)?.inbox.push({ type: "proposals-unsent", entries });
  }

  /** Messages to a node were lost. */
  unreachable(nodeId: number): void {
    const { regions, directory, transfers } = this.#parts;
    for (const region of regions.values()) {
      for (const peerId of directory.peersOn(region.regionId, nodeId)) {
        region.inbox.push({ type: "unreachable", peerId });
        transfers.unreachable(region.regionId, peerId);
      }
    }
  }

  /** Nothing arrives any more. */
  stop(): void {
    this.#stopped = true;
  }

  /** Why a message from a node is refused, which is counted and logged; undefined when it is not. */
  #rejectionOf(region: Region, message: Message, fromNodeId: number): string | undefined {
    const reason = this.#reason(region, message, fromNodeId);
    if (reason === undefined) return undefined;
    const { notifier, counters } = this.#parts;
    counters.messagesUnauthorized++;
    notifier.warnOnce(
      `unauthorized ${region.regionId}/${fromNodeId}`,
      `refused a ${message.type} for region ${region.regionId} from node ${fromNodeId}: ${reason}`,
    );
    return reason;
  }

  #reason(region: Region, { type, from }: Message, fromNodeId: number): string | undefined {
    const { directory, inquire } = this.#parts;
    const { regionId, peer } = region;
    if (PASSED_ON.has(type)) {
      if (directory.peersOn(regionId, fromNodeId).length > 0) return undefined;
    } else {
      const nodeId = directory.nodeOf(regionId, from);
      if (nodeId === fromNodeId) return undefined;
      if (nodeId !== 0) return `peer ${from} lives on node ${nodeId}`;
      if (peer.isRemoved(from)) return `peer ${from} was removed`;
    }
    if (this.#knowsNobody(region)) {
      // A replica that joins, and was told of no member, has nobody to ask and nothing to lose.
      directory.learn(regionId, from, fromNodeId);
      return undefined;
    }
    inquire(region, fromNodeId);
    return `no member that is known here has told that peer ${from} is one; if it is, and the ` +
      "members known here are gone, name it where this node is told its members";
  }

  #knowsNobody({ regionId, peerId, peer }: Region): boolean {
    return peer.lastApplied === 0 &&
      this.#parts.directory.peers(regionId).every((known) => known === peerId);
  }
}
