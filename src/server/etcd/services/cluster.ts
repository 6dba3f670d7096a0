/**
 * The Cluster service: lists and changes members. Any member accepts these calls.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { type Call, CallRejection } from "../../client_port/mod.ts";
import { RaftError } from "../../../api/raft.ts";
import { isAddress, parseEndpoint } from "../../../api/internal.ts";
import { listMembers, type MemberHandlers } from "../member/handlers.ts";
import { memberIdOf } from "../protocol/member_id.ts";
import type { Member, MemberAddResponse, MemberListResponse } from "../protocol/messages.ts";
import { METHODS, type RequestOf } from "../protocol/methods.ts";
import type { MemberMethods } from "../rpc/async_methods.ts";
import type { ClusterMembership, MemberOptions } from "../options.ts";
import { EtcdStatus } from "../protocol/statuses.ts";

/** Delay before retrying a membership change while another change is in progress. */
const RETRY_WAIT_MS = 50;

/** Maximum time that a response waits for this member to apply a completed membership change. */
const CATCH_UP_MS_MAX = 2_000;

/** Maximum number of characters of an invalid URL to quote in an error. */
const URL_LENGTH_SHOWN = 300;

/** Throws if the caller may not change the membership. */
export type Authorize = (call: Call) => void;

/** Registers the Cluster service. Without the `membership` option, only `MemberList` is served. */
export function addClusterMethods(
  methods: MemberMethods,
  options: MemberOptions,
  authorize?: Authorize,
): void {
  const { handlers } = methods;
  methods.add(METHODS.memberList, async ({ linearizable }, call) => {
    if (linearizable) await methods.barrier(call);
    return { header: handlers.memberHeader(), members: listMembers(options) };
  });
  if (options.membership === undefined) return;
  const cluster = new ClusterHandlers(options, options.membership, handlers, authorize);
  methods.add(METHODS.memberAdd, cluster.add.bind(cluster));
  methods.add(METHODS.memberUpdate, cluster.update.bind(cluster));
  methods.add(METHODS.memberPromote, cluster.promote.bind(cluster));
  methods.add(METHODS.memberRemove, cluster.remove.bind(cluster));
}

/** Handlers for the Cluster methods that change membership. */
class ClusterHandlers {
  readonly #options: MemberOptions;
  readonly #membership: ClusterMembership;
  readonly #handlers: MemberHandlers;
  readonly #authorize: Authorize | undefined;

  constructor(
    options: MemberOptions,
    membership: ClusterMembership,
    handlers: MemberHandlers,
    authorize: Authorize | undefined,
  ) {
    this.#options = options;
    this.#membership = membership;
    this.#handlers = handlers;
    this.#authorize = authorize;
  }

  /** `Cluster.MemberAdd`. The member always starts as a learner, so the quorum is unaffected. */
  async add(request: RequestOf<"memberAdd">, call: Call): Promise<MemberAddResponse> {
    const peerAddress = this.#peerAddress(request.peerUrls);
    const members = await this.#currentMembers(call);
    // A replacement may reuse the address of the member that it replaces.
    rejectDuplicateUrls(members, request.peerUrls, request.replaces);
    const replaces = request.replaces === 0n ? undefined : nodeIdOf(members, request.replaces);
    const { isLearner } = request;
    const nodeId = await this.#change(
      call,
      (limits) => this.#membership.add({ peerAddress, isLearner, replaces }, limits),
    );
    const after = await this.#membersAfter(call);
    const member = after.find((candidate) => candidate.nodeId === nodeId);
    const header = this.#handlers.memberHeader();
    if (member !== undefined) return { header, member, members: after };
    const added: Member = {
      id: memberIdOf(this.#options.clusterId, nodeId),
      name: "",
      peerUrls: request.peerUrls,
      clientUrls: [],
      isLearner: true,
      nodeId,
      votesOnlyAmong: "",
    };
    return { header, member: added, members: [...after, added] };
  }

  async promote(request: RequestOf<"memberRemove">, call: Call): Promise<MemberListResponse> {
    const nodeId = nodeIdOf(await this.#currentMembers(call), request.id);
    await this.#change(call, (limits) => this.#membership.promote(nodeId, limits));
    return { header: this.#handlers.memberHeader(), members: await this.#membersAfter(call) };
  }

  async remove(request: RequestOf<"memberRemove">, call: Call): Promise<MemberListResponse> {
    const nodeId = nodeIdOf(await this.#currentMembers(call), request.id);
    await this.#change(call, (limits) => this.#membership.remove(nodeId, limits));
    // A member that removed itself can no longer perform a linearizable read.
    const members = nodeId === this.#options.node.status().nodeId
      ? listMembers(this.#options)
      : await this.#membersAfter(call);
    return {
      header: this.#handlers.memberHeader(),
      members: members.filter(({ id }) => id !== request.id),
    };
  }

  async update(request: RequestOf<"memberUpdate">, call: Call): Promise<MemberListResponse> {
    const peerAddress = this.#peerAddress(request.peerUrls);
    const members = await this.#currentMembers(call);
    const nodeId = nodeIdOf(members, request.id);
    rejectDuplicateUrls(members, request.peerUrls, request.id);
    await this.#change(
      call,
      (limits) => this.#membership.update(nodeId, peerAddress, limits),
    );
    return { header: this.#handlers.memberHeader(), members: await this.#membersAfter(call) };
  }

  /** Validates peer URLs, and returns them as a member address. */
  #peerAddress(urls: readonly string[]): string {
    if (urls.length === 0) throw badUrls();
    const address = urls.map((url) => {
      const endpoint = parseEndpoint(url);
      if (endpoint?.isSecure === undefined || endpoint.port === 0) {
        const found = JSON.stringify(url.slice(0, URL_LENGTH_SHOWN));
        throw badUrls(`${found} is not http://HOST:PORT or https://HOST:PORT`);
      }
      const rejection = this.#membership.rejectPeer(url);
      if (rejection !== undefined) throw badUrls(rejection);
      return endpoint.text;
    }).join(",");
    if (!isAddress(address)) throw badUrls(`too many peer URLs: found ${urls.length}`);
    return address;
  }

  /**
   * Lists the members after a read barrier. Also authorizes the caller again, because this member's
   * auth state may have been stale when the call arrived.
   *
   * @throws KvAccessError if the caller no longer has the root role.
   */
  async #currentMembers(call: Call): Promise<Member[]> {
    await this.#options.node.read({ timeoutMs: this.#handlers.remaining(call) });
    this.#authorize?.(call);
    return listMembers(this.#options);
  }

  /** Lists the members after a change. The list is stale if this member cannot catch up in time. */
  async #membersAfter(call: Call): Promise<Member[]> {
    const timeoutMs = Math.min(CATCH_UP_MS_MAX, this.#handlers.remaining(call));
    try {
      await this.#options.node.read({ timeoutMs });
    } catch {
      // The membership change has succeeded even if this read fails.
    }
    return listMembers(this.#options);
  }

  /** Performs a membership change, retrying while another change is in progress. */
  async #change<Result>(
    call: Call,
    change: (limits: { timeoutMs: number }) => Promise<Result>,
  ): Promise<Result> {
    for (;;) {
      try {
        return await change({ timeoutMs: this.#handlers.remaining(call) });
      } catch (error) {
        if (!isInFlight(error) || this.#handlers.remaining(call) <= RETRY_WAIT_MS) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_WAIT_MS));
    }
  }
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
