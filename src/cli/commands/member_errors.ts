/**
 * Why the members were not changed, as sentences for people that say what to do.
 *
 * @module
 */

import type { EtcdError, Member } from "../../etcd/client/mod.ts";
import { CommandFailedError } from "../common/errors.ts";
import { memberName } from "../common/member_id.ts";

/**
 * The sentence for what a server said; undefined for what is not about members.
 *
 * @param member the member that was named, if one was.
 * @param address the address that was named, or "".
 */
export function memberFailure(
  error: EtcdError,
  members: readonly Member[],
  member: Member | undefined,
  address: string,
): CommandFailedError | undefined {
  const text = sentence(error.reason, members, member, address);
  return text === undefined ? undefined : new CommandFailedError(text, { cause: error });
}

function sentence(
  reason: string,
  members: readonly Member[],
  member: Member | undefined,
  address: string,
): string | undefined {
  const name = member === undefined ? "" : memberName(member);
  if (/member not found/.test(reason)) return `member ${name} was removed a moment ago`;
  if (/Peer URLs already exists/.test(reason)) {
    const owner = members.find(({ peerUrls }) =>
      peerUrls.some((url) => url.endsWith(`/${address}`))
    );
    return `${address} is the address of member ${owner ? memberName(owner) : "another"} ` +
      "already. To put a new member in its place, use `flaredb member replace`";
  }
  if (/in sync with leader/.test(reason)) {
    return `member ${name} has not caught ` +
      `up${member?.name === "" ? ", as it never started" : ""}: start it, wait until \`flaredb ` +
      "status` shows its index near the others', and try again";
  }
  if (/can only promote a learner/.test(reason)) return `member ${name} is a voter already`;
  if (/not enough started members/.test(reason)) {
    return members.length === 1
      ? `member ${name} is the only one: a cluster without members holds nothing. Stop it instead`
      : `without member ${name} too few of the others that run would be left for a majority. Bring a ` +
        "dead member back or remove that one first";
  }
  if (/member URLs are invalid/.test(reason)) {
    return `${address} cannot be the address of a member's peers: ` +
      reason.replace(/^.*member URLs are invalid(: )?/, "");
  }
  if (/another change of the members/.test(reason)) {
    return "another change of the members is under way and has not come to an end: is more than half " +
      "of the voters running? Look at `flaredb member list`, then try again";
  }
  if (/does not serve/.test(reason)) return `the server does not change members: ${reason}`;
  return undefined;
}
