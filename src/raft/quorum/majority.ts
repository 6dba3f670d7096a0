/**
 * Computes the commit index and election results for a majority quorum (Raft §5.2, §5.4).
 *
 * @module
 */

import type { PeerId } from "../types.ts";

/** Election outcome, given the votes received so far. */
export type VoteResult = "pending" | "lost" | "won";

/** Returns the highest index that a voter has acknowledged, if any. */
export type AckedIndex = (id: PeerId) => number | undefined;

/** Returns a voter's commit group (such as an availability zone), or 0 if unassigned. */
export type CommitGroup = (id: PeerId) => number;

/** Returns the size of the smallest majority of `voterCount` voters. */
export function majorityOf(voterCount: number): number {
  return (voterCount >> 1) + 1;
}

/** A set of voters that decides by majority. An empty set always has quorum. */
export class MajorityQuorum {
  /** The voters, ascending, without duplicates. */
  readonly ids: readonly PeerId[];

  /** Creates a quorum from voter IDs in any order. */
  constructor(ids: Iterable<PeerId> = []) {
    this.ids = [...new Set(ids)].sort((a, b) => a - b);
  }

  /** How many voters make a majority. */
  get size(): number {
    return majorityOf(this.ids.length);
  }

  /** Whether `id` is a voter. */
  has(id: PeerId): boolean {
    return this.ids.includes(id);
  }

  /**
   * Returns the largest index acknowledged by a majority. Voters that have not responded count as
   * 0. An empty set returns `Infinity`, so the other majority of a joint quorum decides.
   */
  committedIndex(acked: AckedIndex): number {
    const count = this.ids.length;
    if (count === 0) return Infinity;
    if (count === 1) return acked(this.ids[0]) ?? 0;
    const sorted: number[] = [];
    for (let i = 0; i < count; i++) insertDescending(sorted, acked(this.ids[i]) ?? 0);
    return sorted[this.size - 1];
  }

  /**
   * Like {@linkcode committedIndex}, but two commit groups must also have stored the index, as in
   * tikv/raft-rs. If all voters share one group, the majority decides. If there are fewer than two
   * groups and a voter is unassigned, all voters must acknowledge.
   */
  groupCommittedIndex(acked: AckedIndex, group: CommitGroup): number {
    if (this.ids.length === 0) return Infinity;
    const voters = this.ids.map((id) => ({ index: acked(id) ?? 0, group: group(id) }));
    voters.sort((a, b) => b.index - a.index);
    const { index: quorumIndex, group: quorumGroup } = voters[this.size - 1];
    const first = quorumGroup !== 0 ? quorumGroup : voters.find((v) => v.group !== 0)?.group ?? 0;
    for (const voter of voters) {
      if (voter.group !== 0 && voter.group !== first) {
        return Math.min(voter.index, quorumIndex);
      }
    }
    const ungrouped = voters.some((voter) => voter.group === 0);
    return ungrouped ? voters[voters.length - 1].index : quorumIndex;
  }

  /** Tallies votes, ignoring non-voters. An empty set always wins. */
  voteResult(votes: ReadonlyMap<PeerId, boolean>): VoteResult {
    if (this.ids.length === 0) return "won";
    let granted = 0;
    let missing = 0;
    for (const id of this.ids) {
      const vote = votes.get(id);
      if (vote === undefined) missing++;
      else if (vote) granted++;
    }
    if (granted >= this.size) return "won";
    return granted + missing >= this.size ? "pending" : "lost";
  }
}

/** Insertion sort, which is faster than `Array.sort` for quorum-sized arrays. */
function insertDescending(sorted: number[], value: number): void {
  let i = sorted.length;
  sorted.push(value);
  while (i > 0 && sorted[i - 1] < value) {
    sorted[i] = sorted[i - 1];
    i--;
  }
  sorted[i] = value;
}
