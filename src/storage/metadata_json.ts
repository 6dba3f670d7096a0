/**
 * Snapshot metadata as `raft_state` and snapshot files store it: JSON with a readable member list.
 *
 * @module
 */

import { encodeMemberList, type MemberList, snapshotMembers } from "../base/members.ts";
import type { ConfState, SnapshotMetadata } from "../raft/mod.ts";

/** `SnapshotMetadata` with its member list decoded. */
export interface MetadataJson {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly members?: MemberList;
}

/** Converts metadata for `JSON.stringify`. */
export function metadataToJson(metadata: SnapshotMetadata): MetadataJson {
  const { index, term, confState } = metadata;
  return { index, term, confState, members: snapshotMembers(metadata) };
}

/** Converts the result of `JSON.parse` back to metadata. */
export function metadataFromJson(
  { index, term, confState, members }: MetadataJson,
): SnapshotMetadata {
  return { index, term, confState, ...(members && { members: encodeMemberList(members) }) };
}
