/**
 * The member list of a region, and its encoding (`proto/members.proto`). The node maintains the
 * list and the storage persists it. The Raft core carries it as opaque bytes, in the context of a
 * configuration change and in `SnapshotMetadata.members`.
 *
 * @module
 */

import * as pb from "../proto/generated/raft.ts";
import { WireError } from "../proto/mod.ts";
import type { PeerId, SnapshotMetadata } from "../raft/mod.ts";
import { isAddress } from "./address.ts";
import { isName } from "./member_name.ts";

/** A member's node and addresses, as recorded in the log. */
export interface MemberRecord {
  /** Replica ID. */
  readonly peerId: PeerId;
  /** ID of the node that hosts the replica. */
  readonly nodeId: number;
  /** The node's peer address as `host:port`, if known. */
  readonly address?: string;
  /** The node's client address, if known. */
  readonly clientAddress?: string;
  /** The member's name, if it has one. */
  readonly name?: string;
  /** The leader makes this learner a voter as soon as it has caught up. */
  readonly becomesVoter?: boolean;
  /** The voter to remove atomically when this learner is promoted. */
  readonly replaces?: PeerId;
  /** Identifies the process that was given this learner's ID, if one has asked for it. */
  readonly joinToken?: string;
  /** Whether this learner joined without the operator, and so displaces no voter that responds. */
  readonly isSelfAdded?: boolean;
  /** The versions that the member has published, if any. */
  readonly versions?: Versions;
}

/**
 * The versions that a member supports, or that a group has agreed on.
 * @ignore
 */
export interface Versions {
  /** Application version. */
  readonly version: number;
  /** Version of the library's own formats. */
  readonly libraryVersion: number;
  /** The state machine's build, or the empty string. Agreed only while equal on all members. */
  readonly build: string;
  /** Other agreed builds that the member can work with. */
  readonly compatibleBuilds?: readonly string[];
  /** Whether the member holds back changes of the agreed versions. */
  readonly isHeld: boolean;
  /** The sorted command types that have a handler. Absent if they are not declared. */
  readonly handlers?: { readonly types: readonly string[] } | undefined;
}

/** Member addresses and removed IDs, which a node stores alongside the configuration. */
export interface MemberList {
  /**
   * Member records in ascending ID order. Initial members are absent until the first membership
   * change.
   */
  readonly records: readonly MemberRecord[];
  /** IDs of removed members, in ascending order. They must never be reused. */
  readonly removed: readonly PeerId[];
  /** Names that only removed members had, sorted. They stay out until they are added again. */
  readonly removedNames?: readonly string[];
  /** The members whose state differs, and their rebuilds. */
  readonly repairs?: Repairs;
  /** Changes of the agreed versions, ascending. Each applies to the entries after its index. */
  readonly upgrades?: readonly { readonly index: number; readonly versions: Versions }[];
  /** The upgrade that the last configuration change announced, if it did. */
  readonly announced?: Versions;
}

/**
 * A member whose state differs from that of other members.
 * @ignore
 */
export interface Finding {
  /** Peer ID of the member. */
  readonly peerId: PeerId;
  /** Index of the command whose outcome differed, or of the check at which the digest did. */
  readonly index: number;
  /** True if a majority outvoted the member, which stopped serving. False if there is no majority. */
  readonly isStopped: boolean;
  /** The members that it differs from. For a stopped member, the majority that outvoted it. */
  readonly differsFrom: readonly PeerId[];
  /** The difference: the command's exception, or the tables if the digest knows them. */
  readonly cause: string;
  /** Index of the log entry that recorded the finding. */
  readonly recordedAt: number;
}

/**
 * The latest rebuild of a member.
 * @ignore
 */
export interface Rebuild {
  /** Peer ID of the member whose state is replaced. */
  readonly peerId: PeerId;
  /** Peer ID of the member whose state replaces it. */
  readonly source: PeerId;
  /** Index of the log entry that began the rebuild. */
  readonly index: number;
  /** Whether it has yet to succeed or fail. */
  readonly isRunning: boolean;
  /** Why it failed, or the empty string. */
  readonly failure: string;
  /** Path, on the member's host, of the backup of its former state. Empty if it had none. */
  readonly keptAt: string;
}

/**
 * The findings and rebuilds of a group, each in ascending order of peer ID.
 * @ignore
 */
export interface Repairs {
  /** The members that differ from others. */
  readonly findings: readonly Finding[];
  /** The latest rebuild of each member. At most one is running. */
  readonly rebuilds: readonly Rebuild[];
}

/** The empty member list of a group whose membership has never changed. */
export const NO_MEMBERS: MemberList = Object.freeze({
  records: Object.freeze([]),
  removed: Object.freeze([]),
});

/** Encodes a member list for `SnapshotMetadata.members`. The empty list is zero bytes long. */
export function encodeMemberList(list: MemberList): Uint8Array {
  return pb.MemberList.encode(list);
}

/**
 * Decodes `SnapshotMetadata.members`, omitting unset fields and invalid names and addresses.
 *
 * @throws WireError if the bytes are malformed, or a member lacks its peer ID or node ID.
 */
export function decodeMemberList(bytes: Uint8Array): MemberList {
  // A custom storage that passed the bytes through JSON returns an object, which would decode as
  // the empty list and so erase the members.
  if (!ArrayBuffer.isView(bytes)) {
    throw new WireError(
      "WIRE_MALFORMED",
      `a member list must be a Uint8Array: found ${typeof bytes}`,
    );
  }
  const list = pb.MemberList.decode(bytes);
  const { records, removed, removedNames, announced, repairs } = list;
  if (!records.every(hasIds)) {
    throw new WireError(
      "WIRE_MALFORMED",
      "a member list has a member without a peer ID or node ID",
    );
  }
  const upgrades = list.upgrades.flatMap(({ index, versions }) =>
    versions === undefined ? [] : { index, versions }
  );
  return {
    records: records.map(fromMember),
    removed,
    ...(removedNames.length > 0 && { removedNames }),
    ...(upgrades.length > 0 && { upgrades }),
    ...(announced && { announced }),
    ...(repairs && { repairs }),
  };
}

/** Decodes the member list of a snapshot. Returns undefined if it has none. */
export function snapshotMembers(metadata: SnapshotMetadata | undefined): MemberList | undefined {
  return metadata?.members && decodeMemberList(metadata.members);
}

/** Converts a decoded `Member` to a record, omitting default values and invalid addresses. */
export function fromMember(member: pb.Member): MemberRecord {
  const { peerId, nodeId, address, clientAddress, name, becomesVoter, replaces } = member;
  return {
    peerId,
    nodeId,
    ...(isAddress(address) && { address }),
    ...(isAddress(clientAddress) && { clientAddress }),
    ...(isName(name) && { name }),
    ...(becomesVoter && { becomesVoter }),
    ...(replaces !== 0 && { replaces }),
    ...(member.joinToken !== "" && { joinToken: member.joinToken }),
    ...(member.isSelfAdded && { isSelfAdded: true }),
    ...(member.versions && { versions: member.versions }),
  };
}

/** Returns whether a decoded `Member` has a peer ID and a node ID. */
export function hasIds(member: pb.Member): boolean {
  return member.peerId !== 0 && member.nodeId !== 0;
}
