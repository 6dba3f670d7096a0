/**
 * The replicated member list of a region: member addresses, the IDs and names of removed members,
 * the agreed versions and the repairs. It is stored with the `ConfState` and included in snapshots, so all members have
 * the same list at the same index. Configuration changes carry updates in a `ConfChangeContext`.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { WireError } from "../../proto/mod.ts";
import { type ConfChangeV2, NO_PEER, type PeerId } from "../../raft/mod.ts";
import { fromMember, hasIds, type MemberList, type MemberRecord } from "../../base/members.ts";
import { sharesEndpoint } from "../../base/address.ts";
import { withoutMembers } from "./repairs.ts";
import { agreedVersions, filterHandlers, handles } from "./versions.ts";

/** The decoded context of a configuration change. */
export type ChangeContext = Omit<pb.ConfChangeContext, "members"> & {
  readonly members: readonly MemberRecord[];
};

/**
 * Returns the member list after the configuration change at `index`. A member removed through joint
 * consensus votes until the joint configuration ends, so its address is kept until then.
 */
export function afterChange(list: MemberList, change: ConfChangeV2, index: number): MemberList {
  const removed = new Set(list.removed);
  const isFirstStep = change.changes.length > 1 || change.transition !== "auto";
  for (const { type, peerId } of change.changes) {
    if (peerId === NO_PEER) continue;
    if (type === "remove-node") removed.add(peerId);
    else if (type !== "update-node") removed.delete(peerId);
  }
  const records = new Map(list.records.map((record) => [record.peerId, record]));
  const context = decodeChangeContext(change.context);
  const { members = [], versions, isFinal } = context ?? {};
  const repairs = withoutMembers(context?.repairs ?? list.repairs, removed);
  for (const record of members) records.set(record.peerId, record);
  const before = agreedVersions(list);
  const published = [...records.values()].flatMap((it) =>
    removed.has(it.peerId) ? [] : it.versions ?? []
  );
  // An upgrade waits for all members. Meanwhile, a command could stop the one that lacks its handler.
  const after = filterHandlers(
    versions && isFinal ? versions : before,
    (type) => published.every((member) => handles(member, type)),
  );
  const upgrades = after !== before
    ? [...list.upgrades ?? [], { index, versions: after }]
    : list.upgrades;
  const names = new Set(list.removedNames);
  for (const { peerId, name } of records.values()) if (name && removed.has(peerId)) names.add(name);
  for (const { peerId, name } of records.values()) if (!removed.has(peerId)) names.delete(name!);
  return {
    records: [...records.values()]
      .filter(({ peerId }) => isFirstStep || !removed.has(peerId))
      .sort((a, b) => a.peerId - b.peerId),
    removed: [...removed].sort((a, b) => a - b),
    ...(names.size > 0 && { removedNames: [...names].sort() }),
    ...(upgrades && { upgrades }),
    ...(versions && !isFinal && { announced: versions }),
    ...(repairs && { repairs }),
  };
}

/** Returns whether two members have the same name or, if one has no name yet, the same address. */
export function isSameReplica(
  a: Pick<MemberRecord, "name" | "address">,
  b: Pick<MemberRecord, "name" | "address">,
): boolean {
  if (a.name !== undefined && b.name !== undefined) return a.name === b.name;
  return a.address !== undefined && sharesEndpoint(a.address, b.address);
}

/** Returns the ID of a removed member that the change would reuse, if any. */
export function reusedId({ removed }: MemberList, change: ConfChangeV2): PeerId | undefined {
  return change.changes.find(({ type, peerId }) =>
    (type === "add-node" || type === "add-learner") && removed.includes(peerId)
  )?.peerId;
}

/** Decodes the context of a configuration change; returns undefined if absent or malformed. */
export function decodeChangeContext(context: Uint8Array | undefined): ChangeContext | undefined {
  if (context === undefined) return undefined;
  try {
    const decoded = pb.ConfChangeContext.decode(context);
    if (!decoded.members.every(hasIds)) return undefined;
    return { ...decoded, members: decoded.members.map(fromMember) };
  } catch (error) {
    // A committed change cannot be refused. Throwing for its context would stop every member that
    // applies it, on every restart.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
