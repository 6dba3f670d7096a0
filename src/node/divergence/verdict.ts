/**
 * Decides from other members' reports whether a replica has diverged. Only a majority of the voters
 * that agree with each other can outvote it, and a missing report never counts against it.
 *
 * @module
 */

import type { ConfState, PeerId } from "../../raft/mod.ts";
import type { Outcomes } from "./outcome_log.ts";

/** The voters of a region. */
export type Voters = Pick<ConfState, "voters" | "votersOutgoing">;

/** A difference between this replica and other voters. */
export interface Difference {
  readonly index: number;
  /** The voters that differ from this replica. */
  readonly peerIds: readonly PeerId[];
  /** The side that has a majority, if either has. */
  readonly majority: "own" | "other" | "none";
}

/** Returns whether `ids` include a majority of the voters, in both halves of a joint configuration. */
export function isMajority({ voters, votersOutgoing }: Voters, ids: readonly PeerId[]): boolean {
  const holds = (set: readonly PeerId[]) =>
    2 * set.filter((id) => ids.includes(id)).length > set.length;
  return holds(voters) && (votersOutgoing.length === 0 || holds(votersOutgoing));
}

/**
 * Returns the differences between this replica's outcomes and the voters', up to the first in which
 * it lacks a majority. A voter that was outvoted has no say about later commands.
 */
export function compareOutcomes(
  config: Voters,
  id: PeerId,
  own: Outcomes,
  others: ReadonlyMap<PeerId, Outcomes>,
): Difference[] {
  const found: Difference[] = [];
  const remaining = new Map(others);
  for (;;) {
    const firsts = [...remaining].map(([peerId, outcomes]) => ({
      peerId,
      outcomes,
      index: firstDifference(own, outcomes),
    }));
    const index = Math.min(...firsts.map((first) => first.index));
    if (index === Infinity) return found;
    const opposed = firsts.filter((first) => first.index === index);
    const allies = firsts.filter((first) => first.index > index && covers(first.outcomes, index));
    const isOutvoted = opposed.some(({ outcomes }) => {
      const equal = opposed.filter((it) => firstDifference(outcomes, it.outcomes) === Infinity);
      return isMajority(config, equal.map(({ peerId }) => peerId));
    });
    const isBacked = isMajority(config, [id, ...allies.map(({ peerId }) => peerId)]);
    const peerIds = opposed.map(({ peerId }) => peerId);
    found.push({ index, peerIds, majority: isBacked ? "own" : isOutvoted ? "other" : "none" });
    if (!isBacked) return found;
    for (const peerId of peerIds) remaining.delete(peerId);
  }
}

/** Compares this replica's digest at `index` with the voters' digests of the same format. */
export function compareDigests(
  config: Voters,
  id: PeerId,
  index: number,
  own: string,
  others: ReadonlyMap<PeerId, string>,
): Difference {
  const peers = [...others.keys()];
  const holders = (digest: string) => peers.filter((peerId) => others.get(peerId) === digest);
  const peerIds = peers.filter((peerId) => others.get(peerId) !== own);
  if (isMajority(config, [id, ...holders(own)])) return { index, peerIds, majority: "own" };
  const isOutvoted = peerIds.some((peerId) => isMajority(config, holders(others.get(peerId)!)));
  return { index, peerIds, majority: isOutvoted ? "other" : "none" };
}

function covers({ firstIndex, lastIndex }: Outcomes, index: number): boolean {
  return index >= firstIndex && index <= lastIndex;
}

/** Returns the first index that both cover and at which only one has a failure, or `Infinity`. */
function firstDifference(a: Outcomes, b: Outcomes): number {
  const left = a.failures.filter((index) => covers(b, index));
  const right = b.failures.filter((index) => covers(a, index));
  let at = 0;
  while (at < left.length && left[at] === right[at]) at++;
  return Math.min(left[at] ?? Infinity, right[at] ?? Infinity);
}
