/**
 * Leader lookup for periodic background tasks. The node may stop before the server closes, for
 * example after its removal from the cluster; these functions then report no leader.
 *
 * @module
 */

import type { ReplicatedNode } from "../options.ts";

/** Returns the current term if this member is the leader, and 0 otherwise. */
export function termAsLeader(node: Pick<ReplicatedNode, "status">): number {
  try {
    const { nodeId, leaderNodeId, term } = node.status();
    return nodeId === leaderNodeId ? term : 0;
  } catch {
    return 0;
  }
}

/** Returns the leader's node ID, or 0 if it is unknown. */
export function leaderOf(node: Pick<ReplicatedNode, "status">): number {
  try {
    return node.status().leaderNodeId;
  } catch {
    return 0;
  }
}

/** Whether this member knows a leader. */
export function knowsLeader(node: Pick<ReplicatedNode, "status">): boolean {
  return leaderOf(node) !== 0;
}
