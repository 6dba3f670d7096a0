/**
 * Quorum arithmetic outside the Raft core.
 *
 * @module
 */

import { type ConfState, majorityOf, type PeerId } from "../../raft/mod.ts";

/** The voters of a region. */
export type Voters = Pick<ConfState, "voters" | "votersOutgoing">;

/** Returns whether `ids` include a majority of the voters, in both halves of a joint configuration. */
export function isMajority(
  { voters, votersOutgoing }: Voters,
  ids: readonly PeerId[],
  count = (ids: readonly PeerId[]) => ids.length,
): boolean {
  const holds = (set: readonly PeerId[]) =>
    count(set.filter((id) => ids.includes(id))) >= majorityOf(set.length);
  return holds(voters) && (votersOutgoing.length === 0 || holds(votersOutgoing));
}
