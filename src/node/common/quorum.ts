/**
 * Quorum arithmetic outside the Raft core.
 *
 * @module
 */

import type { ConfState, PeerId } from "../../raft/mod.ts";

/** The voters of a region. */
export type Voters = Pick<ConfState, "voters" | "votersOutgoing">;

/** Returns the size of the smallest majority of `voters`. */
export function quorumOf(voters: readonly PeerId[]): number {
  return (voters.length >> 1) + 1;
}

/** Returns whether `ids` include a majority of the voters, in both halves of a joint configuration. */
export function isMajority(
  { voters, votersOutgoing }: Voters,
  ids: readonly PeerId[],
  count = (ids: readonly PeerId[]) => ids.length,
): boolean {
  const holds = (set: readonly PeerId[]) =>
    count(set.filter((id) => ids.includes(id))) >= quorumOf(set);
  return holds(voters) && (votersOutgoing.length === 0 || holds(votersOutgoing));
}
