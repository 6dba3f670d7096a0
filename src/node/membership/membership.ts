/**
 * `Membership`: what a program asks of a node about the members of its regions, and about who leads them.
 *
 * @module
 */

import { checkInteger, type PeerId } from "../../raft/mod.ts";
import type { Calls } from "../region/calls.ts";
import { checkMemberAddresses } from "../region/resolved_options.ts";
import type { MemberChangeResult } from "../contract/events.ts";
import type { NodeMembers } from "../region/node_members.ts";
import type {
  Member,
  MemberStatus,
  NewMember,
  RemovalOptions,
  RequestOptions,
} from "../contract/options.ts";

/** What the members of a node are reached by. */
interface MembershipParts {
  readonly calls: Calls;
  readonly members: NodeMembers;
  readonly options: { readonly localOnly?: boolean };
}

/**
 * The members of a node's regions, and who leads them: a part of `Node`. Every member takes every call, and asks
 * the leader where it must. A call that fails rejects with an error whose `mayHaveTakenEffect` says whether
 * the change may still come.
 */
export abstract class Membership {
  readonly #parts: MembershipParts;

  /** For `Node`. */
  constructor(parts: MembershipParts) {
    this.#parts = parts;
  }

  /**
   * The members of a region, as this node sees them.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const [{ peerId, voter }] = node.members();
   * if (peerId !== 1 || !voter) throw new Error(`found ${peerId}`);
   * ```
   */
  members(regionId?: number): MemberStatus[] {
    const { calls, members } = this.#parts;
    return members.list(calls.region(regionId).peer);
  }

  /**
   * An id for `addLearner` that no member of a region ever had, as far as this node has applied.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * if (node.nextPeerId() !== 2) throw new Error(`found ${node.nextPeerId()}`);
   * ```
   */
  nextPeerId(regionId?: number): PeerId {
    const { calls, members } = this.#parts;
    return members.nextPeerId(calls.region(regionId).peer);
  }

  /**
   * Adds a member that receives the log and does not vote yet, unless `becomesVoter` is given. Its node is
   * started with `join: true`, or by `open` with an id that is not among the first members.
   *
   * @returns the configuration, once the leader has applied it.
   * @throws MembershipError, TimedOutError, StoppedError or UnknownRegionError by rejection; ConfigError when
   *   an id or address is malformed.
   *
   * @example A second member, which votes once it has caught up
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { cluster: "a", members: { 1: "127.0.0.1:17391" }, machine };
   * await using node = await open({ ...options, id: 1, data: Deno.makeTempDirSync() });
   * const address = "127.0.0.1:17392";
   * const { learners } = await node.addLearner({ peerId: 2, address, becomesVoter: true });
   * await using _joined = await open({ ...options, id: 2, address, data: Deno.makeTempDirSync() });
   * if (learners[0] !== 2) throw new Error(`found ${learners}`);
   * ```
   */
  async addLearner(member: NewMember, options: RequestOptions = {}): Promise<MemberChangeResult> {
    const { peerId, nodeId = peerId, address, clientAddress, becomesVoter, replaces } = member;
    checkInteger("peerId", peerId, 1);
    checkInteger("nodeId", nodeId, 1);
    checkMemberAddresses("", member, this.#parts.options.localOnly);
    if (replaces !== undefined) checkInteger("replaces", replaces, 1);
    const goal = becomesVoter || replaces !== undefined ? { becomesVoter: true, replaces } : {};
    const record = { peerId, nodeId, address, clientAddress, ...goal };
    return await this.#parts.calls.changeMembers({ kind: "add-learner", member: record }, options);
  }

  /**
   * Makes a learner a voter, once it is at most 1,024 entries behind.
   *
   * @throws as `addLearner`; MembershipError `NOT_CAUGHT_UP` while it is further behind.
   *
   * @example What is said of a learner whose node does not run yet
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.addLearner({ peerId: 2, address: "127.0.0.1:17392" });
   * const error = await node.promote(2).catch((error) => error);
   * if (error.code !== "NOT_CAUGHT_UP") throw error;
   * ```
   */
  promote(peerId: PeerId, options: RequestOptions = {}): Promise<MemberChangeResult> {
    return this.#parts.calls.changeMembers({ kind: "promote", peerId }, options);
  }

  /**
   * Records where a member listens from now on; what is left out stays as it is. The other members
   * use it at once, whatever their options said of it.
   *
   * @throws as `addLearner`.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.updateMember({ peerId: 1, clientAddress: "127.0.0.1:8080" });
   * const [{ clientAddress }] = node.members();
   * if (clientAddress !== "127.0.0.1:8080") throw new Error(`found ${clientAddress}`);
   * ```
   */
  async updateMember(
    member: Pick<Member, "peerId" | "address" | "clientAddress">,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    const { calls, members } = this.#parts;
    const { peerId, address, clientAddress } = member;
    checkInteger("peerId", peerId, 1);
    checkMemberAddresses("", member, this.#parts.options.localOnly);
    const nodeId = members.nodeOf(calls.region(options.regionId).peer, peerId) || peerId;
    const record = { peerId, nodeId, address, clientAddress };
    return await calls.changeMembers({ kind: "update", member: record }, options);
  }

  /**
   * Removes a member. Its id is never used again. A leader that is removed steps down.
   *
   * @throws as `addLearner`; MembershipError `QUORUM_AT_RISK` when too few of the others seem alive.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.addLearner({ peerId: 2, address: "127.0.0.1:17392" });
   * const { learners } = await node.remove(2);
   * if (learners.length > 0) throw new Error(`found ${learners}`);
   * ```
   */
  remove(peerId: PeerId, options: RemovalOptions = {}): Promise<MemberChangeResult> {
    const { force = false } = options;
    return this.#parts.calls.changeMembers({ kind: "remove", peerId, force }, options);
  }

  /**
   * Puts a new member in the place of a voter: adds it as a learner unless it is one, waits until it
   * has caught up, and exchanges the two in one step (joint consensus, thesis §4.3), so that there are
   * never fewer voters. To call it again after a failure goes on where it was.
   *
   * @throws as `addLearner`.
   *
   * @example The only member moves to another node
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { cluster: "a", members: { 1: "127.0.0.1:17391" }, machine };
   * await using node = await open({ ...options, id: 1, data: Deno.makeTempDirSync() });
   * const address = "127.0.0.1:17392";
   * await using _other = await open({ ...options, id: 2, address, data: Deno.makeTempDirSync() });
   * const { voters } = await node.replace(1, { peerId: 2, address }, { deadlineMs: 60_000 });
   * if (`${voters}` !== "2") throw new Error(`found ${voters}`);
   * ```
   */
  async replace(
    peerId: PeerId,
    by: NewMember,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    const { calls } = this.#parts;
    const deadline = calls.deadline(options);
    const { learners } = calls.region(options.regionId).peer.status();
    if (!learners.includes(by.peerId)) await this.addLearner(by, options);
    const deadlineMs = Math.max(0, deadline - calls.now());
    const swap = { kind: "swap", removed: peerId, promoted: by.peerId } as const;
    return await calls.changeMembers(swap, { ...options, deadlineMs }, true);
  }

  /**
   * Asks the leader to hand leadership over. Resolves once this member sees the new leader.
   *
   * @throws TimedOutError by rejection, when that did not happen in time: leadership may still pass.
   *
   * @example To whoever leads already
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.transferLeader(1);
   * if (node.status().role !== "leader") throw new Error("somebody else leads");
   * ```
   */
  transferLeader(to: PeerId, options: RequestOptions = {}): Promise<void> {
    return this.#parts.calls.transferLeader(to, options);
  }

  /**
   * Starts an election at this member now. Nothing happens while another member leads, or when this one
   * leads or may not be elected.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * node.campaign();
   * await node.read();
   * if (node.status().role !== "leader") throw new Error("nobody leads");
   * ```
   */
  campaign(regionId?: number): void {
    this.#parts.calls.campaign(regionId);
  }
}
