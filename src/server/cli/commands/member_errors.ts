/**
 * Actionable error messages for rejected membership changes.
 *
 * @module
 */

import { EtcdError, type Member } from "../../etcd/client/mod.ts";
import { CommandFailedError } from "../common/errors.ts";
import { memberName } from "../common/member_id.ts";

/**
 * Returns a rejection handler that translates a server's membership error, and rethrows others.
 *
 * @param member Member given on the command line, if any.
 * @param address Peer address given on the command line, if any.
 */
export function explain(members: readonly Member[], member: Member | undefined, address = "") {
  return (cause: unknown): never => {
    const text = cause instanceof EtcdError && messageFor(cause.reason, members, member, address);
    throw text ? new CommandFailedError(text, { cause }) : cause;
  };
}

function messageFor(
  reason: string,
  members: readonly Member[],
  member: Member | undefined,
  address: string,
): string | undefined {
  const name = member === undefined ? "" : memberName(member);
  if (/member not found/.test(reason)) return `member ${name} was removed concurrently`;
  if (/Peer URLs already exists/.test(reason)) {
    const owner = members.find(({ peerUrls }) =>
      peerUrls.some((url) => url.endsWith(`/${address}`))
    );
    return `${address} is already used by ${owner ? `member ${memberName(owner)}` : "a member"}. ` +
      "To replace that member, use `flaredb member replace`";
  }
  if (/in sync with leader/.test(reason)) {
    return `member ${name} has not caught ` +
      `up${member?.name === "" ? ", as it never started" : ""}: start it, wait until \`flaredb ` +
      "status` shows its index close to the leader's, and retry";
  }
  if (/can only promote a learner/.test(reason)) return `member ${name} is already a voter`;
  if (/not enough started members/.test(reason)) {
    return members.length === 1
      ? `cannot remove member ${name}, the last member of the cluster: stop its node instead`
      : `removing member ${name} would leave too few running voters for a quorum. Restart or ` +
        "remove a failed member first";
  }
  if (/unhealthy cluster/.test(reason)) {
    return "too few voters have been connected for 5 seconds to keep a quorum after this change. " +
      "Retry if a member has just started; otherwise remove or replace the failed member first";
  }
  if (/member URLs are invalid/.test(reason)) {
    return `invalid peer address ${address}: ` +
      reason.replace(/^.*member URLs are invalid(: )?/, "");
  }
  if (/another membership change/.test(reason)) {
    return "another membership change is still in progress. Check that a quorum of voters is " +
      "running (see `flaredb member list`), then retry";
  }
  if (/name it as the source/.test(reason)) {
    return `${reason.replace(/^flaredb: /, "")} with --from`;
  }
  if (/does not implement/.test(reason)) {
    return `the server does not support membership changes: ${reason}`;
  }
  return undefined;
}
