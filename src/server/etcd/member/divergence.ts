/**
 * Reflects the node's divergence findings in the etcd API. Everything is derived from the node's
 * status, so nothing outlives a rebuild or the removal of a member.
 *
 * @module
 */

import type { Divergence } from "../../../api/node.ts";
import type { ReplicatedNodeStatus } from "../options.ts";

/** Returns the finding that stopped this member, if a majority has outvoted it. */
export function ownStop(
  { divergences = [], peerId }: ReplicatedNodeStatus,
): Divergence | undefined {
  return divergences.find((it) => it.peerId === peerId && it.isStopped);
}

/**
 * Describes a finding, its fix and its cause.
 *
 * @param nameOf Returns the name of a peer, if it has one.
 * @param flags Further flags that the rebuild of a disputed member needs.
 */
export function describeFinding(
  { peerId, index, isStopped, differsFrom, cause }: Divergence,
  nameOf: (peerId: number) => string | undefined,
  flags = "",
): string {
  const [name, ...others] = [peerId, ...differsFrom].map((id) => nameOf(id) ?? id);
  const text = isStopped
    ? `has diverged at index ${index} and stopped serving: fix the cause, then run ` +
      `\`flaredb member rebuild ${name}\``
    : `differs from member ${others.join(" and ")} at index ${index}, and no ` +
      "majority agrees: start any voter that is down, or choose the correct member and run " +
      `\`flaredb member rebuild WRONG --from CORRECT${flags}\``;
  return `member ${name} ${text}. The cause: ${cause}`;
}

/** Returns a replica's problem, unless it only repeats a finding or concerns the backup. */
export function otherProblem(
  { problem, backup }: Pick<ReplicatedNodeStatus, "problem" | "backup">,
): string | undefined {
  // Tools take a member with a status error for unhealthy, and a failing destination affects all.
  if (problem === backup?.problem) return undefined;
  return /^the (state has diverged|replicas differ) /.test(problem ?? "") ? undefined : problem;
}
