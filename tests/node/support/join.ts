/** Helper for joining nodes to a test cluster. */

import type { Member, Node, Observer } from "../../../src/node/mod.ts";
import type { ManualCluster } from "../../harness/manual_cluster.ts";
import { emptyState, ListMachine } from "../../harness/list_machine.ts";

/** Saved state of joined nodes, by key. */
export const machines = new Map<string, ReturnType<typeof emptyState>>();

/** Starts a node that joins; its state survives restarts under `key`. */
export function join(
  cluster: ManualCluster,
  member: Member,
  key: string,
  more: { members?: readonly Member[]; observer?: Observer } = {},
): Promise<Node> {
  const state = machines.get(key) ?? emptyState();
  machines.set(key, state);
  const { peerId, nodeId = peerId } = member;
  return cluster.start(nodeId, {
    regions: [{
      peerId,
      join: true,
      members: more.members ?? cluster.members,
      machine: new ListMachine(state),
    }],
    observer: more.observer,
  });
}
