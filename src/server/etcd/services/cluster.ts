/**
 * The Cluster service: lists and changes members. Any member accepts these calls.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { type Call, CallRejection, GrpcStatus } from "../../client_port/mod.ts";
import type { RequestOptions } from "../../../api/node.ts";
import { RaftError } from "../../../api/raft.ts";
import { isAddress, isName, parseEndpoint } from "../../../api/internal.ts";
import { listMembers, type MemberHandlers, toMember } from "../member/handlers.ts";
import type { Member, MemberListResponse } from "../protocol/messages.ts";
import { METHODS } from "../protocol/methods.ts";
import type { ClusterMembership } from "../options.ts";
import { EtcdStatus } from "../protocol/statuses.ts";

/** Delay before retrying a membership change while another change is in progress. */
const RETRY_WAIT_MS = 50;

/** Maximum time that a response waits for this member to apply a completed membership change. */
const CATCH_UP_MS_MAX = 2_000;

/** Maximum number of characters of an invalid URL to quote in an error. */
const URL_LENGTH_SHOWN = 300;

/**
 * Registers the Cluster service. Without the `membership` option, only `MemberList` is served.
 *
 * @param authorize throws if the caller may not change the membership.
 */
export function addClusterMethods(
  handlers: MemberHandlers,
  authorize?: (call: Call) => void,
): void {
  const { options } = handlers;
  const { node, membership } = options;
  /** Builds a response, whose revision is 0 as in etcd. */
  const list = (members = listMembers(options)): MemberListResponse => ({
    header: handlers.header(undefined, 0),
    members,
  });
  handlers.add(METHODS.memberList, async ({ linearizable }, call) => {
    if (linearizable) await handlers.barrier(call);
    return list();
  });
  if (membership === undefined) return;

  /**
   * Lists the members after a read barrier. Also authorizes the caller again, because this member's
   * auth state may have been stale when the call arrived.
   *
   * @throws KvAccessError if the caller no longer has the root role.
   */
  const currentMembers = async (call: Call): Promise<Member[]> => {
    await handlers.barrier(call);
    authorize?.(call);
    return listMembers(options);
  };
  /** Lists the members after a change. The list is stale if this member cannot catch up in time. */
  const membersAfter = async (call: Call): Promise<Member[]> => {
    const timeoutMs = Math.min(CATCH_UP_MS_MAX, handlers.remaining(call));
    try {
      await node.read({ timeoutMs });
    } catch {
      // The membership change has succeeded even if this read fails.
    }
    return listMembers(options);
  };
  /** Performs a membership change, retrying while another change is in progress. */
  const change = async <Result>(
    call: Call,
    run: (limits: RequestOptions) => Promise<Result>,
  ) => {
    for (;;) {
      try {
        return await run({ timeoutMs: handlers.remaining(call) });
      } catch (error) {
        if (!isInFlight(error) || handlers.remaining(call) <= RETRY_WAIT_MS) throw error;
      }
      await setTimeout(RETRY_WAIT_MS);
    }
  };

  // The member always starts as a learner, so the quorum is unaffected.
  handlers.add(METHODS.memberAdd, async (request, call) => {
    const { peerUrls, isLearner, replaces: replacedId, name } = request;
    if (name !== "" && !(isName(name) && /\D/.test(name))) {
      const details =
        "flaredb: a member name must have up to 253 printable characters, not all digits";
      throw new CallRejection({ code: GrpcStatus.INVALID_ARGUMENT, details });
    }
    const peerAddress = peerAddressOf(peerUrls, membership);
    const members = await currentMembers(call);
    // A replacement may reuse the address of the member that it replaces.
    rejectDuplicateUrls(members, peerUrls, replacedId);
    const replaces = replacedId === 0n ? undefined : nodeIdOf(members, replacedId);
    const added = { peerAddress, isLearner, replaces, ...(name && { name }) };
    const nodeId = await change(call, (limits) => membership.add(added, limits));
    const after = await membersAfter(call);
    const listed = after.find((candidate) => candidate.nodeId === nodeId);
    if (listed !== undefined) return { ...list(after), member: listed };
    const unstarted = { nodeId, name, peerUrls, clientUrls: [], isLearner: true };
    const member = toMember(options.clusterId, unstarted);
    return { ...list([...after, member]), member };
  });
  handlers.add(METHODS.memberUpdate, async ({ id, peerUrls }, call) => {
    const peerAddress = peerAddressOf(peerUrls, membership);
    const members = await currentMembers(call);
    const nodeId = nodeIdOf(members, id);
    rejectDuplicateUrls(members, peerUrls, id);
    await change(call, (limits) => membership.update(nodeId, peerAddress, limits));
    return list(await membersAfter(call));
  });
  handlers.add(METHODS.memberPromote, async ({ id }, call) => {
    const nodeId = nodeIdOf(await currentMembers(call), id);
    await change(call, (limits) => membership.promote(nodeId, limits));
    return list(await membersAfter(call));
  });
  handlers.add(METHODS.memberRemove, async ({ id }, call) => {
    const nodeId = nodeIdOf(await currentMembers(call), id);
    await change(call, (limits) => membership.remove(nodeId, limits));
    // A member that removed itself can no longer perform a linearizable read.
    const members = nodeId === node.status().nodeId
      ? listMembers(options)
      : await membersAfter(call);
    return list(members.filter((member) => member.id !== id));
  });
}

/** Validates peer URLs, and returns them as a member address. */
function peerAddressOf(urls: readonly string[], membership: ClusterMembership): string {
  if (urls.length === 0) throw badUrls();
  const address = urls.map((url) => {
    const endpoint = parseEndpoint(url);
    if (endpoint?.isSecure === undefined || endpoint.port === 0) {
      const found = JSON.stringify(url.slice(0, URL_LENGTH_SHOWN));
      throw badUrls(`${found} is not http://HOST:PORT or https://HOST:PORT`);
    }
    const rejection = membership.rejectPeer(url);
    if (rejection !== undefined) throw badUrls(rejection);
    return endpoint.text;
  }).join(",");
  if (!isAddress(address)) throw badUrls(`too many peer URLs: found ${urls.length}`);
  return address;
}

/** Returns the node ID for a member ID. */
function nodeIdOf(members: readonly Member[], id: bigint): number {
  const member = members.find((candidate) => candidate.id === id);
  if (member === undefined) throw new CallRejection(EtcdStatus.memberNotFound);
  return member.nodeId;
}

function isInFlight(error: unknown): boolean {
  return error instanceof RaftError &&
    (error.code === "CHANGE_IN_PROGRESS" || error.code === "NOT_ACCEPTED");
}

function badUrls(detail?: string): CallRejection {
  const { code, details } = EtcdStatus.memberBadUrls;
  return new CallRejection({
    code,
    details: detail === undefined ? details : `${details}: ${detail}`,
  });
}

/** Rejects a peer URL that a member other than `self` already uses, ignoring the scheme. */
function rejectDuplicateUrls(
  members: readonly Member[],
  urls: readonly string[],
  self: bigint,
): void {
  const bare = (url: string): string => parseEndpoint(url)?.address.toLowerCase() ?? url;
  const taken = new Set(
    members.filter(({ id }) => id !== self).flatMap(({ peerUrls }) => peerUrls.map(bare)),
  );
  if (urls.some((url) => taken.has(bare(url)))) throw new CallRejection(EtcdStatus.peerUrlExists);
}
