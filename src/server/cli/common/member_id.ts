/**
 * Member arguments, which accept a name, a node ID or the member ID that etcd's tools use.
 *
 * @module
 */

import { formatMemberId, givenName, type Member } from "../../etcd/client/mod.ts";
import { CommandFailedError } from "./errors.ts";

/**
 * Finds a member by name, node ID, hexadecimal member ID (as etcdctl prints it) or decimal member ID (as
 * in etcdctl's JSON). Returns undefined if none matches.
 *
 * @throws CommandFailedError if several members match.
 */
export function findMember(members: readonly Member[], text: string): Member | undefined {
  const normalized = text.toLowerCase().replace(/^0x/, "");
  const found = members.filter(({ id, nodeId, name }) =>
    name === text || [String(nodeId), formatMemberId(id), String(id)].includes(normalized)
  );
  if (found.length <= 1) return found[0];
  throw new CommandFailedError(
    `${text} matches members ${
      found.map(memberNumber).join(" and ")
    }: use an ID that only one of them has`,
  );
}

/** Returns a member's name or, without one, its number. */
export function memberName(member: Member): string {
  return givenName(member) ?? memberNumber(member);
}

/** Returns a member's node ID if the server reports one, else its member ID. */
function memberNumber({ id, nodeId }: Member): string {
  return nodeId === 0 ? formatMemberId(id) : String(nodeId);
}
