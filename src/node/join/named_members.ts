/**
 * The member list to which peer certificates are bound.
 *
 * @module
 */

import { StoppedError } from "../contract/errors.ts";
import type { MemberStatus } from "../contract/options.ts";

type Named = Pick<MemberStatus, "nodeId" | "name" | "replaces">;

/** Returns a function that lists the members, with configured names until theirs are replicated. */
export function namedMembers(
  configured: readonly Named[],
  nodeOf: () => { members(): readonly Named[] } | undefined,
): () => readonly Named[] {
  let stored: readonly Named[] = [];
  return () => {
    try {
      stored = nodeOf()?.members() ?? stored;
    } catch (error) {
      if (!(error instanceof StoppedError)) throw error;
    }
    if (stored.length === 0) return configured;
    return stored.map(({ nodeId, name, replaces }) => {
      name ??= configured.find((member) => member.nodeId === nodeId)?.name;
      return { nodeId, name, replaces };
    });
  };
}
