/**
 * Decides which granted votes a candidate may count. A later response can show that an earlier
 * voter has lost entries, and the core cannot take a vote back, so it gets them all at once.
 *
 * @module
 */

import type { Witness } from "../../proto/generated/raft.ts";
import type { Message, PeerId } from "../../raft/mod.ts";
import { isMajority, type Voters } from "../common/quorum.ts";
import { isBefore, type Mark, markOf } from "./marks.ts";

/** A granted vote or pre-vote, with what the voter said about itself. */
export interface Ballot {
  readonly message: Message;
  readonly witness: Witness | undefined;
}

/** A won election. */
interface Victory {
  /** The votes that count. */
  readonly votes: readonly Message[];
  /** The voters that have lost entries, if their votes were needed. */
  readonly behind: readonly PeerId[];
}

/** Returns the victory if a majority that contradicts no mark has voted, or every voter. */
export function tally(
  candidate: { readonly id: PeerId; readonly isBehind: boolean },
  ballots: readonly Ballot[],
  marks: readonly Mark[],
  config: Voters,
): Victory | undefined {
  const [intact, behind]: Message[][] = [[], []];
  for (const { message, witness } of ballots) {
    const mark = markOf(marks, message.from);
    if (witness === undefined) intact.push(message);
    else if (mark === undefined || mark.disk === witness.disk) {
      const end = { term: witness.lastTerm, index: witness.lastIndex };
      const isBehind = witness.isBehind || (mark !== undefined && isBefore(end, mark));
      (isBehind ? behind : intact).push(message);
    }
  }
  const [intactIds, behindIds] = [intact, behind].map((votes) => votes.map(({ from }) => from));
  (candidate.isBehind ? behindIds : intactIds).push(candidate.id);
  if (isMajority(config, intactIds)) return { votes: intact, behind: [] };
  const isUnanimous = [...config.voters, ...config.votersOutgoing]
    .every((id) => intactIds.includes(id) || behindIds.includes(id));
  if (!isUnanimous) return undefined;
  return { votes: [...intact, ...behind], behind: behindIds.sort((a, b) => a - b) };
}
