/**
 * The members of a node's regions: where they live, as the options and the log say.
 *
 * @module
 */

import type { MemberList, MemberRecord, PeerId } from "../../raft/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import type { CheckedMember } from "./resolved_options.ts";
import type { Directory } from "../common/peer_directory.ts";
import type { MemberChange } from "../contract/events.ts";
import type { MemberStatus } from "../contract/options.ts";
import type { Peer } from "../peer/peer.ts";

/** The members of all regions of a node. */
export class NodeMembers {
  readonly #nodeId: number;
  readonly #directory: Directory;
  readonly #transport: Transport;
  /** By region and peer: what the options say. */
  readonly #told = new Map<number, Map<PeerId, MemberRecord>>();
  /** What was recorded of each peer when it was looked at last. */
  readonly #seen = new Map<string, MemberRecord>();
  /** Regions with a removed member that still has a say. */
  readonly #leaving = new Set<number>();
  /** By region: the list that was looked at last. */
  readonly #lists = new Map<number, MemberList>();

  constructor(nodeId: number, directory: Directory, transport: Transport) {
    this.#nodeId = nodeId;
    this.#directory = directory;
    this.#transport = transport;
  }

  /** Takes the members that a node was opened with. */
  tell(regionId: number, members: readonly CheckedMember[]): void {
    this.#told.set(regionId, new Map(members.map((member) => [member.peerId, member])));
    for (const { peerId, nodeId } of members) this.#directory.set(regionId, peerId, nodeId);
  }

  /**
   * Makes known to the transport who is a member by now, and forgets who was removed. What the options
   * say of an address counts more than what is recorded, until another one is recorded.
   */
  refresh(peer: Peer): void {
    const { regionId } = peer;
    if (this.#lists.get(regionId) === peer.members && !this.#leaving.has(regionId)) return;
    this.#lists.set(regionId, peer.members);
    for (const record of peer.members.records) {
      this.#directory.set(regionId, record.peerId, record.nodeId);
      this.#forgetTold(regionId, record);
    }
    this.#leaving.delete(regionId);
    for (const peerId of this.#directory.peers(regionId)) {
      const nodeId = this.#directory.nodeOf(regionId, peerId);
      if (peer.hasLeft(peerId)) {
        this.#forget(regionId, peerId, nodeId);
        continue;
      }
      if (peer.isRemoved(peerId)) this.#leaving.add(regionId);
      this.#connect(nodeId, this.#recordOf(peer, peerId)?.address);
    }
  }

  /**
   * The members of a region as this node sees them, in ascending order. One that is being replaced is among
   * them until that is done: the group may need its vote.
   */
  list(peer: Peer): MemberStatus[] {
    const { voters, learners, votersOutgoing, leaderPeerId } = peer.status();
    const ids = new Set([...voters, ...learners, ...votersOutgoing]);
    return [...ids].sort((a, b) => a - b).map((peerId) => {
      const record = this.#recordOf(peer, peerId);
      return {
        peerId,
        nodeId: this.#directory.nodeOf(peer.regionId, peerId),
        address: record?.address,
        clientAddress: record?.clientAddress,
        voter: !learners.includes(peerId),
        leader: peerId === leaderPeerId,
      };
    });
  }

  /** Prepares a change: returns where all members live, which is recorded with it. */
  prepare(peer: Peer, change: MemberChange): MemberRecord[] {
    const members = this.#recordsWith(peer, change);
    if (change.kind === "add-learner") {
      // Its node must be reachable before the change is applied here.
      this.#directory.learn(peer.regionId, change.member.peerId, change.member.nodeId);
      this.#connect(change.member.nodeId, change.member.address);
    }
    return members;
  }

  /** An id that no member of a region ever had, as far as this node knows. */
  nextPeerId(peer: Peer): PeerId {
    const known = [peer.id, ...this.#directory.peers(peer.regionId)];
    const { voters, learners } = peer.status();
    let id = Math.max(...known, ...voters, ...learners) + 1;
    while (peer.isRemoved(id)) id++;
    return id;
  }

  /** The node a peer lives on, or 0. */
  nodeOf(peer: Peer, peerId: PeerId): number {
    return this.#directory.nodeOf(peer.regionId, peerId);
  }

  /** The nodes of the other peers of a region, as far as they are known. */
  otherNodes(peer: Peer): number[] {
    const nodes = this.#directory.peers(peer.regionId).map((id) => this.nodeOf(peer, id));
    return [...new Set(nodes)].filter((nodeId) => nodeId !== 0 && nodeId !== this.#nodeId);
  }

  /** Finds a member's node that lacks a feature, and one that has not completed a handshake yet. */
  support(peer: Peer, feature: string): { lacking?: number; unknown?: number } {
    const nodes = this.otherNodes(peer);
    const supports = (nodeId: number) => this.#transport.featuresOf(nodeId)?.includes(feature);
    return {
      lacking: nodes.find((nodeId) => supports(nodeId) === false),
      unknown: nodes.find((nodeId) => supports(nodeId) === undefined),
    };
  }

  /** Where the members of a region live, those whose node is known. */
  records(peer: Peer): MemberRecord[] {
    return this.list(peer).filter(({ nodeId }) => nodeId !== 0)
      .map(({ peerId, nodeId, address, clientAddress }) => ({
        peerId,
        nodeId,
        address,
        clientAddress,
      }));
  }

  /** Takes what a member says of others of which nothing is known here yet. */
  learn(peer: Peer, records: readonly MemberRecord[]): void {
    for (const { peerId, nodeId, address } of records) {
      if (this.#recordOf(peer, peerId)?.address !== undefined) continue;
      if (peer.isRemoved(peerId)) continue;
      this.#directory.learn(peer.regionId, peerId, nodeId);
      if (this.nodeOf(peer, peerId) === nodeId) this.#connect(nodeId, address);
    }
  }

  /** Where a member lives, as far as this node knows. */
  addressOf(peer: Peer, peerId: PeerId): string | undefined {
    return this.#recordOf(peer, peerId)?.address;
  }

  /** Takes a member's word for where it lives. */
  moved(peer: Peer, peerId: PeerId, address: string | undefined): void {
    const record = this.#recordOf(peer, peerId);
    if (address === undefined || record === undefined || record.address === address) return;
    this.#told.get(peer.regionId)?.set(peerId, { ...record, address });
    this.#connect(record.nodeId, address);
  }

  /** What to tell the others when this node lives elsewhere than is recorded. */
  ownUpdate(peer: Peer): MemberChange | undefined {
    const { id: peerId } = peer;
    const told = this.#told.get(peer.regionId)?.get(peerId);
    const recorded = peer.recordOf(peerId);
    if (told === undefined || recorded === undefined) return undefined;
    const { address = recorded.address, clientAddress = recorded.clientAddress } = told;
    if (address === recorded.address && clientAddress === recorded.clientAddress) return undefined;
    return { kind: "update", member: { ...recorded, address, clientAddress } };
  }

  /** What is recorded with a change: where all members live, and what learners wait for. */
  #recordsWith(peer: Peer, change: MemberChange): MemberRecord[] {
    const { learners } = peer.status();
    const promoted = change.kind === "promote"
      ? change.peerId
      : change.kind === "swap"
      ? change.promoted
      : 0;
    const members = this.records(peer).map((record): MemberRecord => {
      const { peerId } = record;
      const waits = learners.includes(peerId) && peerId !== promoted;
      const { becomesVoter, replaces } = this.#recordOf(peer, peerId) ?? {};
      return waits ? { ...record, becomesVoter, replaces } : record;
    });
    if (change.kind !== "add-learner" && change.kind !== "update") return members;
    const { peerId, address, clientAddress } = change.member;
    const at = members.findIndex((record) => record.peerId === peerId);
    if (at < 0) return [...members, change.member];
    return members.with(at, {
      ...members[at],
      address: address ?? members[at].address,
      clientAddress: clientAddress ?? members[at].clientAddress,
    });
  }

  /** An address that is recorded anew is newer than what the options said. */
  #forgetTold(regionId: number, record: MemberRecord): void {
    const before = this.#seen.get(`${regionId}/${record.peerId}`);
    this.#seen.set(`${regionId}/${record.peerId}`, record);
    const region = this.#told.get(regionId);
    const told = region?.get(record.peerId);
    if (before === undefined || told === undefined) return;
    const address = before.address === record.address ? told.address : undefined;
    const clientAddress = before.clientAddress === record.clientAddress
      ? told.clientAddress
      : undefined;
    region!.set(record.peerId, { ...told, address, clientAddress });
  }

  #recordOf(peer: Peer, peerId: PeerId): MemberRecord | undefined {
    const told = this.#told.get(peer.regionId)?.get(peerId);
    const recorded = peer.recordOf(peerId);
    if (told === undefined || recorded === undefined) return told ?? recorded;
    return {
      ...recorded,
      address: told.address ?? recorded.address,
      clientAddress: told.clientAddress ?? recorded.clientAddress,
    };
  }

  #connect(nodeId: number, address: string | undefined): void {
    if (address !== undefined && nodeId !== this.#nodeId && nodeId !== 0) {
      this.#transport.addNode(nodeId, address);
    }
  }

  #forget(regionId: number, peerId: PeerId, nodeId: number): void {
    this.#directory.delete(regionId, peerId);
    this.#told.get(regionId)?.delete(peerId);
    if (nodeId !== 0 && !this.#directory.hosts(nodeId)) this.#transport.removeNode(nodeId);
  }
}
