/**
 * Who leads, for what looks by itself now and then. The node may have stopped, as one does that was removed
 * from its cluster, while the server over it still closes: it then leads no more, and knows no leader.
 *
 * @module
 */

import type { ReplicatedNode } from "./options.ts";

/** The term in which this member leads; 0 while another one does, or nobody. */
export function termLed(node: ReplicatedNode): number {
  try {
    const { nodeId, leaderNodeId, term } = node.status();
    return nodeId === leaderNodeId ? term : 0;
  } catch {
    return 0;
  }
}

/** Whether this member knows a leader. */
export function knowsLeader(node: ReplicatedNode): boolean {
  try {
    return node.status().leaderNodeId !== 0;
  } catch {
    return false;
  }
}
