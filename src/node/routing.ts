/**
 * Routes incoming messages to their region and peer, and requests to their handler. Misrouted
 * messages are counted and logged.
 *
 * A message's `from` field can be forged, but the transport identifies the sending node (by
 * certificate, with TLS). A node may therefore send only on behalf of the peers it hosts.
 *
 * An unknown peer may have been added while this node was offline; see `unknown_peers.ts`.
 *
 * @module
 */

import { PeerRequest } from "../proto/generated/raft.ts";
import type { Message, MessageType } from "../raft/mod.ts";
import {
  type IncomingSnapshot,
  laneOf,
  NODE_REGION_ID,
  type RegionMessage,
  type SnapshotSink,
  type TransportHandler,
} from "../transport/contract.ts";
import type { BootstrapCoordinator } from "./bootstrap/coordinator.ts";
import { recordedNodes } from "./bootstrap/codec.ts";
import { isFromRival } from "./lost_state/guard.ts";
import { inRootContext } from "./common/async_context.ts";
import { decodePayload } from "./common/payloads.ts";
import { NodeRequestError } from "./contract/errors.ts";
import type { Admission } from "./join/admission.ts";
import { tooOldError } from "./common/versions.ts";
import type { StatusExchange } from "./membership/status_exchange.ts";
import type { UnknownPeers } from "./membership/unknown_peers.ts";
import type { Region } from "./region/region.ts";
import type { SnapshotReceiver } from "./snapshots/receiver.ts";
import { PROBE_FEATURE } from "./peer/leadership/probe.ts";
import { QUIESCENCE_FEATURE } from "./scheduling/liveness.ts";
import type { Scheduler } from "./scheduling/scheduler.ts";
import type { NodeContext } from "./context/node_context.ts";
import { snapshotMembers } from "../base/members.ts";

/**
 * Message types forwarded to the leader whose `from` is the reader or transferee, not the sender.
 */
const FORWARDED_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  "read-index",
  "transfer-leader",
]);

type Kind = NonNullable<PeerRequest["request"]>;

/** The preconditions and the handler of one kind of request. */
interface Entry<Request> {
  /** `identified` is any node that passed the transport's handshake. */
  readonly callers: "identified" | "members";
  readonly needsBootstrap: boolean;
  readonly respond: (fromNodeId: number, request: Request) => Uint8Array | Promise<Uint8Array>;
}

/** The requests that a node serves. */
export type RequestTable = { [K in Kind]?: Entry<NonNullable<PeerRequest[K]>> };

/** Returns the table entry that passes the requests of members to the application's handler. */
export function applicationEntry(
  handler: (request: Uint8Array) => Promise<Uint8Array>,
  needsBootstrap: boolean,
): Entry<Uint8Array> {
  return { callers: "members", needsBootstrap, respond: (_from, request) => handler(request) };
}

/** Dependencies of a `Router`. */
interface RouterDeps extends NodeContext {
  readonly unknownPeers: UnknownPeers;
  readonly status: StatusExchange;
  /** Raft messages are dropped until bootstrap completes. */
  readonly bootstrap: BootstrapCoordinator;
  readonly receiver: SnapshotReceiver;
  readonly scheduler: Scheduler;
  readonly admission: Admission;
  readonly table: RequestTable;
}

/** Authorizes and routes everything that the transport receives. */
export class Router implements TransportHandler {
  /** Optional parts of the protocol. */
  readonly features: readonly string[];
  readonly #deps: RouterDeps;

  constructor(deps: RouterDeps) {
    this.#deps = deps;
    this.features = deps.scheduler.liveness ? [PROBE_FEATURE, QUIESCENCE_FEATURE] : [PROBE_FEATURE];
  }

  /** Delivers a batch of messages to the inboxes of their regions. */
  receive(fromNodeId: number, batch: readonly RegionMessage[]): void {
    inRootContext(() => this.#receive(fromNodeId, batch));
  }

  #receive(fromNodeId: number, batch: readonly RegionMessage[]): void {
    if (this.#deps.shutdown.hasBegun || !this.#deps.bootstrap.isComplete) return;
    const { regions, notifier, counters, scheduler: { liveness }, options } = this.#deps;
    const { names, describe } = this.#deps;
    liveness?.heard(fromNodeId);
    this.#deps.status.heard(fromNodeId);
    // Entries may have queued for seconds, which would make their sender's clock appear behind.
    const wallMs = batch.findLast((item) => laneOf(item) === "control")?.wallMs;
    if (wallMs !== undefined) this.#deps.clusterClock.observe(fromNodeId, wallMs);
    for (const { regionId, message: plain, witness } of batch) {
      const message = witness === undefined ? plain : { ...plain, witness };
      if (regionId === NODE_REGION_ID) {
        liveness?.receive(fromNodeId, message);
        continue;
      }
      const region = regions.get(regionId);
      if (region === undefined || region.peerId !== message.to) {
        counters.messagesMisrouted++;
        // The replicas of a region are created and destroyed at different times, so messages for a
        // missing one are normal, and a warning would be a false alarm.
        if (options.replicas !== undefined || options.storage.tombstones().has(regionId)) continue;
        notifier.warnOnce(
          `misrouted ${regionId}/${message.to}`,
          `${describe("node", fromNodeId)} sent a ${message.type} for ` +
            `${describe("peer", message.to)}${names.ofRegion(regionId)}, which this node does ` +
            "not host",
        );
        continue;
      }
      if (this.#rejectionOf(region, message, fromNodeId) !== undefined) {
        if (this.#isUnknownRival(region, message, fromNodeId)) {
          region.inbox.push({ type: "unknown-rival", message });
        }
        continue;
      }
      if (!region.inbox.receive(message)) {
        counters.messagesOverflowed++;
        notifier.warnOnce(
          `overflow ${regionId}`,
          `the inbox${names.ofRegion(regionId)} is full: dropping new messages`,
        );
      }
    }
  }

  /** Returns a sink for an offered snapshot, or the reason for rejecting it. */
  receiveSnapshot(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string {
    return inRootContext(() => this.#receiveSnapshot(fromNodeId, snapshot));
  }

  #receiveSnapshot(fromNodeId: number, snapshot: IncomingSnapshot): SnapshotSink | string {
    const { nodeId, regions, directory, receiver, notifier, counters, names, describe } =
      this.#deps;
    const { regionId, message } = snapshot;
    if (this.#deps.shutdown.hasBegun) return "the node is stopping";
    if (!this.#deps.bootstrap.isComplete) return "the node is not bootstrapped yet";
    const region = regions.get(regionId);
    if (region?.peerId !== message.to) {
      counters.messagesMisrouted++;
      return `${describe("peer", message.to)}${names.ofRegion(regionId)} is not hosted by ` +
        `${describe("node", nodeId)}`;
    }
    const unauthorized = this.#rejectionOf(region, message, fromNodeId);
    if (unauthorized !== undefined) return unauthorized;
    const rejection = region.peer.rejectionOf(message);
    if (rejection !== undefined) {
      notifier.messageRejected(region.peer, rejection);
      return rejection.message;
    }
    const tooOld = tooOldError(region.peer.versions, snapshotMembers(message.snapshot?.metadata));
    if (tooOld !== undefined) {
      // If any sender's offer counted, a stale or unverified one could stop this node. Waiting for
      // the current leader's loses nothing, because a leader repeats a rejected offer.
      const isLeader = message.from === region.peer.leader && message.term === region.peer.term;
      if (isLeader && directory.nodeOf(regionId, message.from) !== 0) this.#deps.fail(tooOld);
      return tooOld.message;
    }
    return receiver.receive(region, fromNodeId, snapshot);
  }

  /**
   * Decodes another node's `PeerRequest`, checks its preconditions and calls its handler.
   *
   * @throws NodeRequestError if the request is malformed, unsupported or not permitted.
   */
  async respond(fromNodeId: number, bytes: Uint8Array): Promise<Uint8Array> {
    const { table, bootstrap, members, regions } = this.#deps;
    const isMember = () =>
      members.hasNode(fromNodeId) ||
      [...regions.values()].some(({ peer }) => members.hasMemberOn(peer, fromNodeId));
    const request = decodePayload(PeerRequest, bytes);
    const kind = request.request;
    const entry = kind && table[kind] as Entry<unknown> | undefined;
    if (kind === undefined || entry === undefined) {
      throw new NodeRequestError(`unsupported kind of PeerRequest: ${kind ?? "unknown"}`);
    }
    if (entry.needsBootstrap && !bootstrap.isComplete) {
      throw new NodeRequestError(`the cluster is not bootstrapped: ${bootstrap.waitsFor}`);
    }
    if (entry.callers === "members" && !isMember()) {
      throw new NodeRequestError(`${this.#deps.describe("node", fromNodeId)} is not a member`);
    }
    return await entry.respond(fromNodeId, request[kind]);
  }

  /** Handles a discovery request. */
  describe(request: Uint8Array, mayClaim: (name: string) => boolean): Promise<Uint8Array> {
    return this.#deps.admission.describe(request, mayClaim);
  }

  /** Handles a request that was meant for a member of another cluster. */
  misdirected(request: Uint8Array): void {
    const claim = decodePayload(PeerRequest, request).memberStatus?.claim;
    if (claim !== undefined) inRootContext(() => this.#deps.bootstrap.claimed(claim));
  }

  /** Formats a node for the transport's log lines. */
  describeNode(nodeId: number): string {
    return this.#deps.describe("node", nodeId);
  }

  /** Whether a node hosts a known peer, or was added by the application. */
  isMember(nodeId: number): boolean {
    return this.#deps.members.isKnown(nodeId);
  }

  /** Requeues a forwarded proposal that the transport never sent. */
  proposalUnsent(_nodeId: number, { regionId, message: { entries } }: RegionMessage): void {
    this.#deps.regions.get(regionId)?.inbox.push({ type: "proposals-unsent", entries });
  }

  /** Reports the peers on a node as unreachable, in regions that may have sent them messages. */
  unreachable(nodeId: number): void {
    const { scheduler, directory, transfers } = this.#deps;
    for (const { regionId, inbox } of scheduler.ticking) {
      for (const peerId of directory.peersOn(regionId, nodeId)) {
        inbox.push({ type: "unreachable", peerId });
        transfers.settle((it) => !!it.isHandover && it.regionId === regionId && it.to === peerId);
      }
    }
  }

  /** Starts the failover of the regions that a node led. */
  gone(nodeId: number): void {
    this.#deps.scheduler.gone(nodeId);
  }

  /** If the node may not send this message, counts and logs it and returns the reason. */
  #rejectionOf(region: Region, message: Message, fromNodeId: number): string | undefined {
    const reason = this.#reason(region, message, fromNodeId);
    if (reason === undefined) return undefined;
    const { notifier, counters, names, describe } = this.#deps;
    counters.messagesUnauthorized++;
    notifier.warnOnce(
      `unauthorized ${region.regionId}/${fromNodeId}`,
      `rejected a ${message.type}${names.ofRegion(region.regionId)} from ` +
        `${describe("node", fromNodeId)}: ${reason}`,
    );
    return reason;
  }

  #reason(region: Region, { type, from }: Message, fromNodeId: number): string | undefined {
    const { directory, unknownPeers, describe } = this.#deps;
    const { regionId, peer } = region;
    if (FORWARDED_TYPES.has(type)) {
      if (directory.peersOn(regionId, fromNodeId).length > 0) return undefined;
    } else {
      const nodeId = directory.nodeOf(regionId, from);
      if (nodeId === fromNodeId) return undefined;
      if (nodeId !== 0) return `${describe("peer", from)} is hosted by ${describe("node", nodeId)}`;
      if (peer.isRemoved(from)) return `${describe("peer", from)} was removed`;
    }
    if (this.#hasNoKnownMembers(region)) {
      // A joining replica with no configured members cannot verify the sender, so it
      // would reject its leader forever. It has no data to put at risk.
      directory.learn(regionId, from, fromNodeId);
      return undefined;
    }
    // A forwarded message does not name its sender, so there is no peer to ask about.
    if (FORWARDED_TYPES.has(type)) return `${describe("node", fromNodeId)} hosts no known member`;
    if (unknownPeers.admits(region, type, from, fromNodeId)) return undefined;
    return `no known member has confirmed that ${describe("peer", from)} is a member`;
  }

  /** Whether a rejected message may show a leader that it has forgotten the other members. */
  #isUnknownRival({ regionId, peer }: Region, message: Message, fromNodeId: number): boolean {
    const { directory, options } = this.#deps;
    return isFromRival(message.type) && peer.state === "leader" &&
      directory.nodeOf(regionId, message.from) === 0 &&
      // A recovery has abandoned the history of the lost nodes, so their marks must not undo it.
      !recordedNodes(options.storage.bootstrapRecord()).lost.includes(fromNodeId);
  }

  #hasNoKnownMembers({ regionId, peerId, peer }: Region): boolean {
    return peer.lastApplied === 0 &&
      this.#deps.directory.peers(regionId).every((known) => known === peerId);
  }
}
