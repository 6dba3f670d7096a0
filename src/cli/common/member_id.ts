/**
 * How members are named on a command line: by the small number of their node, or by the id that etcd's
 * tools use.
 *
 * @module
 */

import { InvalidArgumentError } from "@commander-js/extra-typings";
import { formatMemberId, type Member } from "../../etcd/client/mod.ts";
import { CommandFailedError } from "./errors.ts";

/** Commander parser for a node ID or member ID. Returns it in normalized form. */
export function checkMemberName(text: string): string {
  const named = text.toLowerCase().replace(/^0x/, "");
  if (/^[0-9a-f]{1,20}$/.test(named) && !/^0+$/.test(named)) return named;
  throw new InvalidArgumentError("Expected a node ID or member ID from `flaredb member list`.");
}

/**
 * The member that a checked text names: by the id of its node, or by its own as hexadecimal, which
 * etcdctl prints, or as decimal, which its JSON holds. undefined when there is none.
 *
 * @throws CommandFailedError when two members could be meant.
 */
export function findMember(members: readonly Member[], named: string): Member | undefined {
  const found = members.filter(({ id, nodeId }) =>
    [String(nodeId), formatMemberId(id), String(id)].includes(named)
  );
  if (found.length <= 1) return found[0];
  throw new CommandFailedError(
    `${named} could mean ${found.map(memberName).join(" or ")}: give the other id of the member`,
  );
}

/** How people are told of a member: by its node where the server says which that is. */
export function memberName({ id, nodeId }: Member): string {
  return nodeId === 0 ? formatMemberId(id) : String(nodeId);
}
