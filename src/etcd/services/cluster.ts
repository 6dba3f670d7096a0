/**
 * What the calls that change the members do, without gRPC: in etcd's manner, on any member, with
 * etcd's texts. They are rare, so that here, unlike for keys, promises may cost what they do.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { type Call, CallRejection } from "../../grpc/mod.ts";
import { RaftError } from "../../raft/mod.ts";
import { isAddress } from "../../transport/address.ts";
import { type EtcdHandlers, listMembers } from "./kv.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { Member, MemberAddResponse, MemberListResponse } from "../api/messages.ts";
import { METHODS, type RequestOf } from "../api/methods.ts";
import type { RareMethods } from "../member/async_methods.ts";
import type { CheckedServerOptions, ClusterMembership } from "../member/options.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** How long a change waits before it is tried again while another one is under way. */
const RETRY_WAIT_MS = 50;

/** How long the response to a change that is in force waits for this member to have it as well. */
const CATCH_UP_MS_MAX = 2_000;

/** Most characters of a URL that are given back to whoever sent a wrong one. */
const URL_LENGTH_SHOWN = 300;

/** Registers the service `Cluster`; without `membership` members can be listed only. */
export function addClusterMethods(methods: RareMethods, options: CheckedServerOptions): void {
  const { handlers } = methods;
  methods.add(METHODS.memberList, async ({ linearizable }, call) => {
    if (linearizable) await methods.barrier(call);
    return { header: handlers.memberHeader(), members: listMembers(options) };
  });
  if (options.membership === undefined) return;
  const cluster = new ClusterHandlers(options, options.membership, handlers);
  methods.add(METHODS.memberAdd, cluster.add.bind(cluster));
  methods.add(METHODS.memberUpdate, cluster.update.bind(cluster));
  methods.add(METHODS.memberPromote, cluster.promote.bind(cluster));
  methods.add(METHODS.memberRemove, cluster.remove.bind(cluster));
}

/** The methods of the service `Cluster` that change the members. */
class ClusterHandlers {
  readonly #options: CheckedServerOptions;
  readonly #membership: ClusterMembership;
  readonly #handlers: EtcdHandlers;

  constructor(
    options: CheckedServerOptions,
    membership: ClusterMembership,
    handlers: EtcdHandlers,
  ) {
    this.#options = options;
    this.#membership = membership;
    this.#handlers = handlers;
  }

  /** `Cluster.MemberAdd`: always as a learner at first, which costs the cluster no vote. */
  async add(request: RequestOf<"memberAdd">, call: Call): Promise<MemberAddResponse> {
    const peerAddress = this.#peerAddress(request.peerUrls);
    const members = await this.#currentMembers(call);
    // Whoever takes the place of a member may take its address as well.
    rejectRepeated(members, request.peerUrls, request.replaces);
    const replaces = request.replaces === 0n ? undefined : nodeIdOf(members, request.replaces);
    const { isLearner } = request;
    const nodeId = await this.#change(
      call,
      (limits) => this.#membership.add({ peerAddress, isLearner, replaces }, limits),
    );
    const after = await this.#membersAfter(call);
    const member = after.find((one) => one.nodeId === nodeId);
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

  /** `Cluster.MemberPromote`. */
  async promote(request: RequestOf<"memberRemove">, call: Call): Promise<MemberListResponse> {
    const nodeId = nodeIdOf(await this.#currentMembers(call), request.id);
    await this.#change(call, (limits) => this.#membership.promote(nodeId, limits));
    return { header: this.#handlers.memberHeader(), members: await this.#membersAfter(call) };
  }

  /** `Cluster.MemberRemove`. */
  async remove(request: RequestOf<"memberRemove">, call: Call): Promise<MemberListResponse> {
    const nodeId = nodeIdOf(await this.#currentMembers(call), request.id);
    await this.#change(call, (limits) => this.#membership.remove(nodeId, limits));
    // A member that has removed itself can no longer find out what the others have.
    const members = nodeId === this.#options.node.status().nodeId
      ? listMembers(this.#options)
      : await this.#membersAfter(call);
    return {
      header: this.#handlers.memberHeader(),
      members: members.filter(({ id }) => id !== request.id),
    };
  }

  /** `Cluster.MemberUpdate`. */
  async update(request: RequestOf<"memberUpdate">, call: Call): Promise<MemberListResponse> {
    const peerAddress = this.#peerAddress(request.peerUrls);
    const members = await this.#currentMembers(call);
    const nodeId = nodeIdOf(members, request.id);
    rejectRepeated(members, request.peerUrls, request.id);
    await this.#change(
      call,
      (limits) => this.#membership.update(nodeId, peerAddress, limits),
    );
    return { header: this.#handlers.memberHeader(), members: await this.#membersAfter(call) };
  }

  /** The one address in the URLs of a request. */
  #peerAddress(urls: readonly string[]): string {
    const [url, more] = urls;
    if (url === undefined) throw badUrls();
    if (more !== undefined) throw badUrls("a member has one URL here");
    const match = /^(https?):\/\/(.+:(\d{1,5}))$/.exec(url);
    const port = Number(match?.[3]);
    if (match === null || !isAddress(match[2]) || port < 1 || port > 65_535) {
      const found = JSON.stringify(url.slice(0, URL_LENGTH_SHOWN));
      throw badUrls(`${found} is not http://HOST:PORT or https://HOST:PORT`);
    }
    const [, , address] = match;
    const refusal = this.#membership.rejectPeer(match[1] as "http" | "https", address);
    if (refusal !== undefined) throw badUrls(refusal);
    return address;
  }

  /**
   * The members, no older than the call.
   *
   * @throws KvAccessError by rejection when its caller may not change them any more: this member may have
   *   been behind when the call came in
   */
  async #currentMembers(call: Call): Promise<Member[]> {
    const { node, store } = this.#options;
    await node.read({ deadlineMs: this.#handlers.remaining(call) });
    store.as(this.#handlers.callers.of(call)).requireStanding("root");
    return listMembers(this.#options);
  }

  /** The members after a change; older ones where this member cannot learn of it in time. */
  async #membersAfter(call: Call): Promise<Member[]> {
    const deadlineMs = Math.min(CATCH_UP_MS_MAX, this.#handlers.remaining(call));
    try {
      await this.#options.node.read({ deadlineMs });
    } catch {
      // The change is in force all the same.
    }
    return listMembers(this.#options);
  }

  /** Makes a change; while another one is under way it waits. */
  async #change<Result>(
    call: Call,
    change: (limits: { deadlineMs: number }) => Promise<Result>,
  ): Promise<Result> {
    for (;;) {
      try {
        return await change({ deadlineMs: this.#handlers.remaining(call) });
      } catch (error) {
        if (!isInFlight(error) || this.#handlers.remaining(call) <= RETRY_WAIT_MS) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_WAIT_MS));
    }
  }
}

/** The node of the member with an id. */
function nodeIdOf(members: readonly Member[], id: bigint): number {
  const member = members.find((one) => one.id === id);
  if (member === undefined) throw new CallRejection(EtcdStatus.memberNotFound);
  return member.nodeId;
}

function isInFlight(error: unknown): boolean {
  return error instanceof RaftError &&
    (error.code === "CHANGE_UNDER_WAY" || error.code === "NOT_TAKEN");
}

function badUrls(detail?: string): CallRejection {
  const { code, details } = EtcdStatus.memberBadUrls;
  return new CallRejection({
    code,
    details: detail === undefined ? details : `${details}: ${detail}`,
  });
}

/** Refuses a URL that another member than `self` has, whatever its scheme. */
function rejectRepeated(
  members: readonly Member[],
  urls: readonly string[],
  self: bigint,
): void {
  const bare = (url: string): string => url.replace(/^https?:\/\//, "");
  const taken = new Set(
    members.filter(({ id }) => id !== self).flatMap(({ peerUrls }) => peerUrls.map(bare)),
  );
  if (urls.some((url) => taken.has(bare(url)))) throw new CallRejection(EtcdStatus.peerUrlExists);
}
