/**
 * Leader lookup for periodic background tasks. The node may stop before the server closes, for
 * example after its removal from the cluster; these functions then report no leader.
 *
 * @module
 */

import type { ReplicatedNode, ReplicatedNodeStatus } from "../options.ts";

/** Returns the node's status, or undefined if the node has stopped. */
export function runningStatus(
  node: Pick<ReplicatedNode, "status">,
): ReplicatedNodeStatus | undefined {
  try {
    return node.status();
  } catch {
    return undefined;
  }
}

/** Returns the current term if this member is the leader, and 0 otherwise. */
export function termAsLeader(node: Pick<ReplicatedNode, "status">): number {
  const status = runningStatus(node);
  return status !== undefined && status.nodeId === status.leaderNodeId ? status.term : 0;
}

/** Returns the leader's node ID, or 0 if it is unknown. */
export function leaderOf(node: Pick<ReplicatedNode, "status">): number {
  return runningStatus(node)?.leaderNodeId ?? 0;
}

/** Whether this member knows a leader. */
export function knowsLeader(node: Pick<ReplicatedNode, "status">): boolean {
  return leaderOf(node) !== 0;
}
