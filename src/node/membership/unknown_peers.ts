/**
 * Handles senders that a replica's member list lacks, such as a member that was added while the
 * replica was offline. See `docs/contributing/membership.md` for the safety argument.
 *
 * The replica asks its known members about the sender. If one lists it, it is a member. If none
 * can tell and none has a leader, the replica admits the sender provisionally: as a candidate or
 * leader, but not as a client or follower.
 *
 * @module
 */

import { type MessageType, NO_PEER, type PeerId } from "../../raft/mod.ts";
import { checkReachable } from "../../base/address.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Region } from "../region/region.ts";
import type { ReportedStatus } from "./request_codec.ts";
import type { Ask, StatusExchange } from "./status_exchange.ts";

/** Election timeouts without a leader before a replica is stranded. An election takes one or two. */
const STRANDED_TIMEOUTS = 3;

/** Minimum ticks between two inquiries of a region. */
const INQUIRY_TICKS = 3;

/** Maximum number of unknown nodes that are tracked for each purpose. */
const SENDERS_MAX = 16;

/** The messages of a candidate or leader. None of them reads or proposes anything. */
const PROVISIONAL_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  "pre-vote",
  "vote",
  "append",
  "heartbeat",
  "snapshot",
  "timeout-now",
  "read-index-response",
]);

/** Dependencies of `UnknownPeers`. */
interface UnknownPeersDeps extends NodeContext {
  readonly status: StatusExchange;
}

/** Verifies or provisionally admits unknown senders. */
export class UnknownPeers {
  readonly #deps: UnknownPeersDeps;
  /** Senders that await an inquiry: claimed peer IDs by node ID, in order of arrival. */
  readonly #waiting = new WeakMap<Region, Map<number, PeerId>>();
  /** Regions with provisional peers. */
  readonly #admitting = new Set<Region>();
  /** Addresses from introductions, by node ID. */
  readonly #addresses = new Map<number, string>();
  /** Nodes that were added to the transport only because they host a provisional peer. */
  #connected = new Set<number>();

  constructor(deps: UnknownPeersDeps) {
    this.#deps = deps;
  }

  /** Returns whether to accept a message of an unknown peer. If not, asks the known members. */
  admits(region: Region, type: MessageType, peerId: PeerId, nodeId: number): boolean {
    if (PROVISIONAL_TYPES.has(type) && this.#isProvisional(region, peerId, nodeId)) return true;
    this.#inquire(region, peerId, nodeId);
    return false;
  }

  /**
   * Records the address of a node that receives no responses from this one.
   *
   * @returns Whether it was needed: a replica is stranded or has a provisional peer.
   * @throws ConfigError if the address is a wildcard.
   */
  introduced(nodeId: number, address: string | undefined): boolean {
    const isNeeded = this.#admitting.size > 0 ||
      [...this.#deps.regions.values()].some((region) => this.#isStranded(region));
    if (!isNeeded || address === undefined) return isNeeded;
    checkReachable("address", address);
    this.#addresses.delete(nodeId);
    this.#addresses.set(nodeId, address);
    if (this.#addresses.size > SENDERS_MAX) this.#addresses.delete(first(this.#addresses.keys()));
    return true;
  }

  /** Returns whether a peer is admitted. A replica with an active leader listens to no other. */
  #isProvisional({ regionId, peer }: Region, peerId: PeerId, nodeId: number): boolean {
    return this.#deps.directory.provisional(regionId).get(peerId) === nodeId &&
      (peer.activeLeader === NO_PEER || peer.activeLeader === peerId);
  }

  #isStranded({ peer }: Region): boolean {
    return peer.leaderlessTicks >= STRANDED_TIMEOUTS * this.#deps.electionTick;
  }

  /** Detects a removed node that claims a new peer ID, where node IDs and peer IDs are equal. */
  #isRemovedNode({ peerId, peer }: Region, nodeId: number): boolean {
    // With `replicas`, a node can receive a new replica, and so a new peer ID, after its removal.
    // This check would lock that replica out.
    return !this.#deps.options.replicas && peerId === this.#deps.nodeId && peer.isRemoved(nodeId);
  }

  /** Queues a sender, and starts an inquiry about the one that has waited longest if one is due. */
  #inquire(region: Region, peerId: PeerId, nodeId: number): void {
    const waiting = this.#waiting.get(region) ?? new Map<number, PeerId>();
    this.#waiting.set(region, waiting);
    if (waiting.size < SENDERS_MAX && peerId !== NO_PEER) waiting.set(nodeId, peerId);
    if (waiting.size === 0) return;
    this.#deps.status.poll(`region ${region.regionId}: unknown peer`, INQUIRY_TICKS, (ask) => {
      const [nextNodeId, nextPeerId] = first(waiting);
      waiting.delete(nextNodeId);
      return this.#verify(region, nextPeerId, nextNodeId, ask);
    });
  }

  async #verify(region: Region, peerId: PeerId, nodeId: number, ask: Ask): Promise<void> {
    const { members, directory, names } = this.#deps;
    const { regionId, peer } = region;
    const known = members.otherNodes(peer).filter((other) => other !== nodeId);
    const answers = await Promise.allSettled(known.map((other) => ask(other, { region, peerId })));
    const isVetoed = answers.some((answer) =>
      answer.status === "fulfilled" && vetoes(answer.value, peerId)
    );
    if (isVetoed || region.isStopped || !this.#isStranded(region)) return;
    if (this.#isRemovedNode(region, nodeId)) return;
    const admitted = directory.provisional(regionId);
    if (directory.nodeOf(regionId, peerId) !== 0 || admitted.get(peerId) === nodeId) return;
    if (admitted.size >= SENDERS_MAX) directory.revoke(regionId, first(admitted.keys()));
    directory.admit(regionId, peerId, nodeId);
    this.#admitting.add(region);
    this.updateAdmissions();
    const { describe } = region.peer;
    names.logger(regionId).warn(
      `no known member has a leader: accepting votes and ` +
        `entries from unknown ${describe("peer", peerId)} on ${describe("node", nodeId)}`,
    );
  }

  /** Revokes obsolete admissions, and keeps the transport connected to the remaining ones. */
  updateAdmissions(): void {
    if (this.#admitting.size === 0) return;
    const { directory, members, transport } = this.#deps;
    const nodes = new Set<number>();
    for (const region of this.#admitting) {
      const { regionId } = region;
      for (const [peerId, nodeId] of directory.provisional(regionId)) {
        const isNeeded = !region.isStopped && directory.nodeOf(regionId, peerId) === 0 &&
          this.#isProvisional(region, peerId, nodeId);
        if (isNeeded) nodes.add(nodeId);
        else directory.revoke(regionId, peerId);
      }
      if (directory.provisional(regionId).size === 0) this.#admitting.delete(region);
    }
    // An introduced address is only the caller's claim. Applied to a known node, it could redirect
    // a member's traffic, or disconnect the member when the admission ends.
    const isUnknown = (nodeId: number) => !members.isKnown(nodeId);
    for (const nodeId of this.#connected) {
      if (!nodes.has(nodeId) && isUnknown(nodeId)) transport.removeNode(nodeId);
    }
    this.#connected = new Set([...nodes].filter(isUnknown));
    for (const nodeId of this.#connected) {
      const address = this.#addresses.get(nodeId);
      if (address !== undefined) transport.addNode(nodeId, address);
    }
  }
}

/** Returns whether a known member's answer shows that the region does not need the unknown peer. */
function vetoes({ role, leaderPeerId }: ReportedStatus, peerId: PeerId): boolean {
  return role === "removed" || (leaderPeerId !== NO_PEER && leaderPeerId !== peerId);
}

function first<Value>(values: Iterable<Value>): Value {
  const [value] = values;
  return value;
}
