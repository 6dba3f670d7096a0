/**
 * Brute-force quorum calculations, used as a reference for the Raft core's implementation.
 *
 * @module
 */

import type { ConfState, PeerId } from "../../raft/mod.ts";

/** Whether the peers satisfying `has` are a majority of both the incoming and outgoing voters. */
export function isQuorum(confState: ConfState, has: (id: PeerId) => boolean): boolean {
  return isMajority(confState.voters, has) &&
    (confState.votersOutgoing.length === 0 || isMajority(confState.votersOutgoing, has));
}

function isMajority(voters: readonly PeerId[], has: (id: PeerId) => boolean): boolean {
  return 2 * voters.filter(has).length > voters.length;
}

/** Whether every quorum of `a` shares a voter with every quorum of `b`. */
export function everyQuorumOverlaps(a: ConfState, b: ConfState): boolean {
  const ids = [
    ...new Set([...a.voters, ...a.votersOutgoing, ...b.voters, ...b.votersOutgoing]),
  ];
  for (let set = 0; set < 1 << ids.length; set++) {
    const inSet = (id: PeerId): boolean => (set >> ids.indexOf(id) & 1) === 1;
    if (isQuorum(a, inSet) && isQuorum(b, (id) => !inSet(id))) return false;
  }
  return true;
}
