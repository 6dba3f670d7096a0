/**
 * Decides from other members' reports whether a replica has diverged. Only a majority of
 * independent voters that agree with each other can outvote it, and a missing report never counts
 * against it.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { Finding } from "../../base/members.ts";
import { isMajority, type Voters } from "../common/quorum.ts";
import type { Outcomes } from "./outcome_log.ts";
import { NEWER_RELEASE } from "./provenance.ts";

/** The known facts about the members that are compared. */
export interface Electorate extends Voters {
  /** Returns a member's `Provenance.sources`. */
  readonly sourcesOf: (peerId: PeerId) => readonly PeerId[];
  readonly findings: readonly Finding[];
}

/** A difference between this replica and other voters. */
export interface Difference {
  readonly index: number;
  /** The majority that outvotes this replica or, without one, all voters that differ from it. */
  readonly peerIds: readonly PeerId[];
  /** The side that has a majority, if either has. */
  readonly majority: "own" | "other" | "none";
}

/** Counts the votes of members. Those whose states have a common source share one. */
export function votesOf({ sourcesOf }: Electorate, ids: readonly PeerId[]): number {
  let groups: PeerId[][] = [];
  for (const id of ids) {
    const lineage = [id, ...sourcesOf(id)];
    const related = groups.filter((group) => group.some((it) => lineage.includes(it)));
    groups = [...groups.filter((group) => !related.includes(group)), [lineage, ...related].flat()];
  }
  return groups.length;
}

/** Returns whether members that agree with each other outvote those in `against`. */
function outvotes(electorate: Electorate, ids: PeerId[], against: readonly PeerId[]): boolean {
  const isNewer = (id: PeerId) => electorate.sourcesOf(id).includes(NEWER_RELEASE);
  const credible = ids.filter((id) => {
    // Members that are known to differ may agree on one result by accident. Counting them together
    // could form a false majority that stops a correct member.
    const { differsFrom = [] } = electorate.findings.find(({ peerId }) => peerId === id) ?? {};
    return !differsFrom.some((other) => ids.includes(other)) &&
      (!isNewer(id) || against.every(isNewer));
  });
  return isMajority(electorate, credible, (voters) => votesOf(electorate, voters));
}

/**
 * Decides a difference.
 *
 * @param allies This replica and the voters that agree with it.
 * @param opposed The voters that differ, each with those that agree with it.
 */
function decide(
  electorate: Electorate,
  index: number,
  allies: PeerId[],
  opposed: ReadonlyMap<PeerId, PeerId[]>,
): Difference {
  const peerIds = [...opposed.keys()];
  if (outvotes(electorate, allies, peerIds)) return { index, peerIds, majority: "own" };
  const majority = [...opposed.values()].find((ids) => outvotes(electorate, ids, allies));
  return { index, peerIds: majority ?? peerIds, majority: majority ? "other" : "none" };
}

/**
 * Returns the first difference between this replica's outcomes and the voters' in which it lacks a
 * majority. A voter that was outvoted has no say about later commands.
 */
export function compareOutcomes(
  electorate: Electorate,
  id: PeerId,
  own: Outcomes,
  others: ReadonlyMap<PeerId, Outcomes>,
): Difference | undefined {
  const remaining = new Map(others);
  for (;;) {
    const firsts = [...remaining].map(([peerId, outcomes]) => ({
      peerId,
      outcomes,
      index: firstDifference(own, outcomes),
    }));
    const index = Math.min(...firsts.map((first) => first.index));
    if (index === Infinity) return undefined;
    const opposed = firsts.filter((first) => first.index === index);
    const allies = firsts.filter((first) => first.index > index && covers(first.outcomes, index));
    const agreeing = (outcomes: Outcomes) =>
      opposed.filter((it) => firstDifference(outcomes, it.outcomes) === Infinity)
        .map(({ peerId }) => peerId);
    const difference = decide(
      electorate,
      index,
      [id, ...allies.map(({ peerId }) => peerId)],
      new Map(opposed.map(({ peerId, outcomes }) => [peerId, agreeing(outcomes)])),
    );
    if (difference.majority !== "own") return difference;
    for (const peerId of difference.peerIds) remaining.delete(peerId);
  }
}

/**
 * Compares this replica's digest at `index` with the voters' digests of the same format. Returns
 * the difference unless there is none, or this replica has a majority.
 */
export function compareDigests(
  electorate: Electorate,
  id: PeerId,
  index: number,
  own: string,
  others: ReadonlyMap<PeerId, string>,
): Difference | undefined {
  const holders = (digest: string) => [...others.keys()].filter((it) => others.get(it) === digest);
  const opposed = [...others].filter(([, digest]) => digest !== own)
    .map(([peerId, digest]) => [peerId, holders(digest)] as const);
  const difference = decide(electorate, index, [id, ...holders(own)], new Map(opposed));
  return opposed.length > 0 && difference.majority !== "own" ? difference : undefined;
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
