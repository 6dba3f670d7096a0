/**
 * The member list to which peer certificates are bound.
 *
 * @module
 */

import { StoppedError } from "../contract/errors.ts";
import type { MemberStatus } from "../contract/options.ts";

type Named = Pick<MemberStatus, "nodeId" | "name" | "replaces">;

/**
 * Returns a function that lists the members, with configured names until theirs are replicated.
 * Includes the members that a stale replica has only learned of, or any certificate could use their IDs.
 */
export function namedMembers(
  configured: readonly Named[],
  nodeOf: () =>
    | { members(): readonly Named[]; learnedNames: ReadonlyMap<number, string> }
    | undefined,
): () => readonly Named[] {
  let stored: readonly Named[] = [];
  return () => {
    const node = nodeOf();
    try {
      stored = node?.members() ?? stored;
    } catch (error) {
      if (!(error instanceof StoppedError)) throw error;
    }
    const learned = new Map(node?.learnedNames);
    const known = (stored.length === 0 ? configured : stored).map(({ nodeId, name, replaces }) => {
      name ??= configured.find((member) => member.nodeId === nodeId)?.name ?? learned.get(nodeId);
      learned.delete(nodeId);
      return { nodeId, name, replaces };
    });
    return [...known, ...[...learned].map(([nodeId, name]) => ({ nodeId, name }))];
  };
}
