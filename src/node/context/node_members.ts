/**
 * Merges configured and replicated member addresses, and keeps the transport up to date.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { MemberList, MemberRecord } from "../../base/members.ts";
import type { Transport } from "../../transport/contract.ts";
import type { CheckedMember } from "../region/recovery.ts";
import type { PeerDirectory } from "../common/peer_directory.ts";
import { isSame, NO_VERSIONS } from "../common/versions.ts";
import type { MemberChange } from "../contract/events.ts";
import type { MemberStatus } from "../contract/options.ts";
import type { Peer } from "../peer/peer.ts";

/** The members of all regions of a node. */
export class NodeMembers {
  /** Member names that other members reported, by node ID. Certificates are bound to them. */
  readonly learnedNames: Map<number, string> = new Map();
  readonly #nodeId: number;
  readonly #directory: PeerDirectory;
  readonly #transport: Transport;
  /** Addresses from the options, by region ID and peer ID. */
  readonly #configured = new Map<number, Map<PeerId, MemberRecord>>();
  /** Addresses from `NodeOptions.nodes` and `Node.addNode`, by node ID. */
  readonly #nodes = new Map<number, string>();
  /** Called before a removed member is forgotten. */
  onLeft: (regionId: number, peerId: PeerId, nodeId: number) => void = () => {};
  /** Regions in which a removed member still votes in a joint configuration. */
  readonly #leaving = new Set<number>();
  /** Each region's member list at the last refresh. */
  readonly #lists = new Map<number, MemberList>();

  constructor(nodeId: number, directory: PeerDirectory, transport: Transport) {
    this.#nodeId = nodeId;
    this.#directory = directory;
    this.#transport = transport;
  }

  /** Registers a node's address, which stays in the transport while no region is shared. */
  addNode(nodeId: number, address: string): void {
    this.#connect(nodeId, address);
    this.#nodes.set(nodeId, address);
  }

  /** Returns whether a node was registered with `addNode`. */
  hasNode(nodeId: number): boolean {
    return this.#nodes.has(nodeId);
  }

  /** Returns whether a node hosts a known peer, or was registered with `addNode`. */
  isKnown(nodeId: number): boolean {
    return this.#directory.hosts(nodeId) || this.#nodes.has(nodeId);
  }

  /** Fills in a member's address from its node's, if it has none. */
  withAddress<Given extends CheckedMember>(member: Given): Given {
    const { address = this.#nodes.get(member.nodeId) } = member;
    return address === member.address ? member : { ...member, address };
  }

  /** Registers the members from the node's options. */
  configure(regionId: number, members: readonly CheckedMember[]): void {
    const byId = members.map((member) => [member.peerId, this.withAddress(member)] as const);
    this.#configured.set(regionId, new Map(byId));
    for (const { peerId, nodeId } of members) this.#directory.set(regionId, peerId, nodeId);
  }

  /** Forgets the members of a destroyed region. */
  release(regionId: number): void {
    for (const peerId of this.#directory.peers(regionId)) {
      this.#forget(regionId, peerId, this.#directory.nodeOf(regionId, peerId));
    }
    for (const byRegion of [this.#configured, this.#lists, this.#leaving]) {
      byRegion.delete(regionId);
    }
  }

  /**
   * Adds current members to the transport and drops removed ones. A configured address overrides
   * the replicated address until the replicated one changes.
   */
  refresh(peer: Peer): void {
    const { regionId } = peer;
    const before = this.#lists.get(regionId);
    if (before === peer.members && !this.#leaving.has(regionId)) return;
    this.#lists.set(regionId, peer.members);
    for (const record of peer.members.records) {
      this.#directory.set(regionId, record.peerId, record.nodeId);
      this.#dropStaleOverride(regionId, record, before);
    }
    this.#leaving.delete(regionId);
    for (const peerId of this.#directory.peers(regionId)) {
      const nodeId = this.#directory.nodeOf(regionId, peerId);
      if (peer.hasLeft(peerId)) {
        this.onLeft(regionId, peerId, nodeId);
        this.#forget(regionId, peerId, nodeId);
        continue;
      }
      if (peer.isRemoved(peerId)) this.#leaving.add(regionId);
      this.#connect(nodeId, this.#recordOf(peer, peerId)?.address);
    }
  }

  /**
   * Returns a region's members by ascending ID. Includes a voter that is being replaced, because
   * the joint configuration may still need its vote.
   */
  list(peer: Peer): MemberStatus[] {
    const { voters, learners, votersOutgoing, leaderPeerId } = peer.status();
    const ids = new Set([...voters, ...learners, ...votersOutgoing]);
    return [...ids].sort((a, b) => a - b).map((peerId) => {
      const record = this.#recordOf(peer, peerId);
      const versions = peerId === peer.id ? peer.versions : record?.versions ?? NO_VERSIONS;
      return {
        peerId,
        nodeId: this.#directory.nodeOf(peer.regionId, peerId),
        address: record?.address,
        clientAddress: record?.clientAddress,
        ...(record?.name !== undefined && { name: record.name }),
        ...(record?.replaces !== undefined && { replaces: record.replaces }),
        ...(versions.version > 0 && { version: versions.version }),
        ...(versions.isHeld && { holdVersion: true as const }),
        voter: !learners.includes(peerId),
        leader: peerId === leaderPeerId,
      };
    });
  }

  /** Returns the IDs and names of a region's known members. Works before its replica is open. */
  names(regionId: number): Pick<MemberRecord, "peerId" | "nodeId" | "name">[] {
    return this.#directory.peers(regionId).map((peerId) => {
      const nodeId = this.#directory.nodeOf(regionId, peerId);
      const name = this.#lists.get(regionId)?.records.find((it) => it.peerId === peerId)?.name ??
        this.#configured.get(regionId)?.get(peerId)?.name ?? this.learnedNames.get(nodeId);
      return { peerId, nodeId, name };
    });
  }

  /**
   * Connects to a member that the replica has added since the last `refresh`, and returns its node,
   * or 0. A change that is only proposed registers no ID: it may be lost, and the node would then
   * go on trusting an ID that belongs to no member.
   */
  routeToAdded(peer: Peer, peerId: PeerId): number {
    const record = peer.recordOf(peerId);
    if (record === undefined || peer.isRemoved(peerId)) return 0;
    this.#directory.set(peer.regionId, peerId, record.nodeId);
    this.#connect(record.nodeId, record.address);
    return record.nodeId;
  }

  /**
   * Returns a peer ID above all that this node knows to have been used. A lower one could be
   * rejected by the tombstone of a removed member.
   */
  nextPeerId(peer: Peer): PeerId {
    const known = [peer.id, ...this.#directory.peers(peer.regionId)];
    const { voters, learners } = peer.status();
    return Math.max(...known, ...voters, ...learners, peer.members.removed.at(-1) ?? 0) + 1;
  }

  /** Returns the node that hosts a peer, or 0 if unknown. */
  nodeOf(peer: Peer, peerId: PeerId): number {
    return this.#directory.nodeOf(peer.regionId, peerId);
  }

  /** Returns the IDs of the other nodes known to host this region. */
  otherNodes(peer: Peer): number[] {
    const nodes = this.#directory.peers(peer.regionId).map((id) => this.nodeOf(peer, id));
    return [...new Set(nodes)].filter((nodeId) => nodeId !== 0 && nodeId !== this.#nodeId);
  }

  /** Returns whether a node hosts a member of the replica's current configuration. */
  hasMemberOn(peer: Peer, nodeId: number): boolean {
    return this.list(peer).some((member) => member.nodeId === nodeId);
  }

  /** Returns the IDs and addresses of all members whose node is known. */
  records(peer: Peer): MemberRecord[] {
    return this.list(peer).filter(({ nodeId }) => nodeId !== 0)
      .map(({ peerId, nodeId, address, clientAddress, name }) => ({
        peerId,
        nodeId,
        address,
        clientAddress,
        name,
      }));
  }

  /** Adopts the names and addresses reported by another member, where none is known. */
  learn(peer: Peer, records: readonly MemberRecord[]): void {
    for (const { peerId, nodeId, address, name } of records) {
      if (peer.isRemoved(peerId)) continue;
      this.#directory.learn(peer.regionId, peerId, nodeId);
      if (this.nodeOf(peer, peerId) !== nodeId) continue;
      if (name !== undefined && !this.learnedNames.has(nodeId)) this.learnedNames.set(nodeId, name);
      if (this.#recordOf(peer, peerId)?.address === undefined) this.#connect(nodeId, address);
    }
  }

  /** Returns this node's configured peer address. Unlike its replicated one, it cannot be stale. */
  ownAddress(peer: Peer): string | undefined {
    return this.#configured.get(peer.regionId)?.get(peer.id)?.address;
  }

  /** Returns this node's name, if it has one. */
  ownName(peer: Peer): string | undefined {
    return this.#recordOf(peer, peer.id)?.name;
  }

  /** Adopts the address that a member advertises, unless it responds at its current one. */
  moved(peer: Peer, peerId: PeerId, address: string | undefined): void {
    const record = this.#recordOf(peer, peerId);
    if (address === undefined || record === undefined || record.address === address) return;
    if (this.#transport.connectedMs?.(record.nodeId) !== undefined) return;
    this.#configured.get(peer.regionId)?.set(peerId, { ...record, address });
    this.#connect(record.nodeId, address);
  }

  /** Returns an update if this node's addresses or versions differ from the replicated ones. */
  ownUpdate(peer: Peer): MemberChange | undefined {
    const { id: peerId, versions } = peer;
    const update = this.#addressUpdate(peer);
    const isPublished = isSame(versions, peer.recordOf(peerId)?.versions ?? NO_VERSIONS);
    if (isPublished || peer.isRemoved(peerId)) return update;
    const member = { peerId, nodeId: this.#nodeId, ...update?.member, versions };
    return { kind: "update", member };
  }

  #addressUpdate(peer: Peer): { kind: "update"; member: MemberRecord } | undefined {
    const { id: peerId } = peer;
    const configured = this.#configured.get(peer.regionId)?.get(peerId);
    const recorded = peer.recordOf(peerId);
    if (configured === undefined) return undefined;
    if (recorded === undefined) {
      // Initial members know each other's peer address from their options. Without a record, they
      // might never learn this member's name or client address.
      const isNeeded = (configured.clientAddress ?? configured.name) !== undefined &&
        !peer.isRemoved(peerId);
      return isNeeded ? { kind: "update", member: configured } : undefined;
    }
    const { address = recorded.address, clientAddress = recorded.clientAddress } = configured;
    const name = recorded.name === undefined ? configured.name : undefined;
    const isSame = address === recorded.address && clientAddress === recorded.clientAddress;
    if (isSame && name === undefined) return undefined;
    const member = {
      peerId,
      nodeId: recorded.nodeId,
      address,
      clientAddress,
      ...(name && { name }),
    };
    return { kind: "update", member };
  }

  /** Builds the records for a change: all addresses and versions, and pending automatic promotions. */
  recordsWith(peer: Peer, change: MemberChange): MemberRecord[] {
    const { learners } = peer.status();
    const promoted = change.kind === "promote"
      ? change.peerId
      : change.kind === "swap"
      ? change.promoted
      : 0;
    const added = change.kind === "add-learner" ? change.member : undefined;
    const replaced = change.kind === "swap" ? change.removed : added?.replaces;
    const members = this.records(peer).map((local): MemberRecord => {
      const { peerId } = local;
      const recorded: Partial<MemberRecord> = peer.recordOf(peerId) ?? {};
      const { versions, joinToken, becomesVoter, replaces, isSelfAdded } = recorded;
      // The leader's options may predate a member's move. If they replaced the replicated address,
      // every change would direct the cluster back to the old one.
      const { address = local.address, clientAddress = local.clientAddress } = recorded;
      const addresses = { ...local, address, clientAddress };
      if (!learners.includes(peerId) || peerId === promoted) return { ...addresses, versions };
      const learner = { ...addresses, versions, joinToken };
      if (peerId === added?.peerId) {
        return { ...learner, becomesVoter: true, replaces: added.replaces };
      }
      // If two learners replaced the same voter, the second would find it gone and be promoted as
      // an additional voter. Only the latest replacement keeps its claim.
      const isSuperseded = replaces !== undefined && replaces === replaced;
      return isSuperseded ? learner : { ...learner, becomesVoter, replaces, isSelfAdded };
    });
    if (change.kind !== "add-learner" && change.kind !== "update") return members;
    const { peerId, address, clientAddress, name, versions, joinToken } = change.member;
    const at = members.findIndex((record) => record.peerId === peerId);
    if (at < 0) return [...members, change.member];
    return members.with(at, {
      ...members[at],
      address: address ?? members[at].address,
      clientAddress: clientAddress ?? members[at].clientAddress,
      name: name ?? members[at].name,
      versions: versions ?? members[at].versions,
      joinToken: joinToken ?? members[at].joinToken,
    });
  }

  /** Drops a configured address when the replicated one changes, since the latter is newer. */
  #dropStaleOverride(regionId: number, record: MemberRecord, list: MemberList | undefined): void {
    const before = list?.records.find(({ peerId }) => peerId === record.peerId);
    const region = this.#configured.get(regionId);
    const configured = region?.get(record.peerId);
    if (before === undefined || configured === undefined) return;
    const address = before.address === record.address ? configured.address : undefined;
    const clientAddress = before.clientAddress === record.clientAddress
      ? configured.clientAddress
      : undefined;
    region!.set(record.peerId, { ...configured, address, clientAddress });
  }

  #recordOf(peer: Peer, peerId: PeerId): MemberRecord | undefined {
    const configured = this.#configured.get(peer.regionId)?.get(peerId);
    const recorded = peer.recordOf(peerId);
    if (configured === undefined || recorded === undefined) return configured ?? recorded;
    return {
      ...recorded,
      address: configured.address ?? recorded.address,
      clientAddress: configured.clientAddress ?? recorded.clientAddress,
      name: recorded.name ?? configured.name,
    };
  }

  #connect(nodeId: number, address: string | undefined): void {
    if (address !== undefined && nodeId !== this.#nodeId && nodeId !== 0) {
      this.#transport.addNode(nodeId, address);
    }
  }

  #forget(regionId: number, peerId: PeerId, nodeId: number): void {
    this.#directory.delete(regionId, peerId);
    this.#configured.get(regionId)?.delete(peerId);
    if (!this.#directory.hosts(nodeId)) this.learnedNames.delete(nodeId);
    if (nodeId !== 0 && !this.isKnown(nodeId)) this.#transport.removeNode(nodeId);
  }
}
