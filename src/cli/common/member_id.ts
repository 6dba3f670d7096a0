/**
 * Member arguments, which accept either a node ID or the member ID that etcd's tools use.
 *
 * @module
 */

import { InvalidArgumentError } from "@commander-js/extra-typings";
import { formatMemberId, type Member } from "../../etcd/client/mod.ts";
import { CommandFailedError } from "./errors.ts";

/** Commander parser for a node ID or member ID. Returns it in normalized form. */
export function checkMemberName(text: string): string {
  const normalized = text.toLowerCase().replace(/^0x/, "");
  if (/^[0-9a-f]{1,20}$/.test(normalized) && !/^0+$/.test(normalized)) return normalized;
  throw new InvalidArgumentError("Expected a node ID or member ID from `flaredb member list`.");
}

/**
 * Finds a member by node ID, hexadecimal member ID (as etcdctl prints it) or decimal member ID (as
 * in etcdctl's JSON). Returns undefined if none matches.
 *
 * @throws CommandFailedError if several members match.
 */
export function findMember(members: readonly Member[], normalized: string): Member | undefined {
  const found = members.filter(({ id, nodeId }) =>
    [String(nodeId), formatMemberId(id), String(id)].includes(normalized)
  );
  if (found.length <= 1) return found[0];
  throw new CommandFailedError(
    `ID ${normalized} matches members ${
      found.map(memberName).join(" and ")
    }: use the member's other ID`,
  );
}

/** Returns a member's display name: its node ID if the server reports one, else its member ID. */
export function memberName({ id, nodeId }: Member): string {
  return nodeId === 0 ? formatMemberId(id) : String(nodeId);
}
