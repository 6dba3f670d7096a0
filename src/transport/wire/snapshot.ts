/**
 * Conversion from `eraftpb.Snapshot` to the Raft core's type. Encoding needs no conversion.
 *
 * @module
 */

import type * as pb from "../../proto/generated/raft.ts";
import type { MemberRecord, Snapshot } from "../../raft/mod.ts";

/** Converts a decoded snapshot, omitting the optional member fields that are unset. */
export function snapshotFromProto({ data, metadata }: pb.Snapshot): Snapshot {
  const { members } = metadata;
  if (members === undefined) return { data, metadata: metadata as Snapshot["metadata"] };
  const records = members.records.map(memberFromProto);
  const upgrades = members.upgrades.flatMap(({ index, versions }) =>
    versions === undefined ? [] : { index, versions }
  );
  const { removed, removedNames, announced, repairs } = members;
  const list = {
    records,
    removed,
    ...(removedNames.length > 0 && { removedNames }),
    ...(upgrades.length > 0 && { upgrades }),
    ...(announced && { announced }),
    ...(repairs && { repairs }),
  };
  return { data, metadata: { ...metadata, members: list } };
}

function memberFromProto({ peerId, nodeId, ...optional }: pb.Member): MemberRecord {
  const set = Object.entries(optional).filter(([, value]) => value);
  return { peerId, nodeId, ...Object.fromEntries(set) };
}
