/**
 * Older copies of a disk, put back while all other faults continue.
 *
 * Any member may be partitioned next, so the operator waits until nothing that the copy lacks can
 * decide an election. `checks/lost_state.ts` covers the elections that it does decide.
 *
 * @module
 */

import { membersOf } from "../checks/convergence.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { DiskCopy } from "../cluster/disk_copy.ts";
import { isUpToDate } from "../cluster/replica.ts";

/** Whether the other members have every entry and term that a stopped node would forget. */
export function mayPutBack(cluster: Cluster, copy: DiskCopy): boolean {
  return copy.isOfCurrentDisk && [...copy.replicas].every(([replica, { log }]) => {
    const members = membersOf(cluster.region(replica.regionId));
    const { voters, votersOutgoing } = log.state.confState;
    // A sole voter asks no other member, and removed voters know nothing of the time since.
    const asksMembers = voters.length > 1 &&
      [...voters, ...votersOutgoing].every((id) => !replica.oracle.removed.has(id));
    const { currentTerm } = replica.durable.state.hardState;
    return asksMembers && members.includes(replica) &&
      members.every(({ durable }) =>
        durable === replica.durable ||
        (isUpToDate(durable, replica.durable) && durable.termAt(durable.lastIndex) >= currentTerm)
      );
  });
}
