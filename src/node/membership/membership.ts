/**
 * The membership and leadership API of `Node`.
 *
 * @module
 */

import { checkInteger, ConfigError, type MemberRecord, type PeerId } from "../../raft/mod.ts";
import { NAME_LENGTH_MAX } from "../common/member_list.ts";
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

/** Dependencies of `Membership`. */
interface MembershipDeps {
  readonly calls: Calls;
  readonly members: NodeMembers;
  readonly options: { readonly localOnly?: boolean };
}

/**
 * Base class of `Node` with its membership and leadership methods. They can be called on any member
 * and are forwarded to the leader as needed. On failure, the error's `mayHaveTakenEffect` states
 * whether the change may still be applied.
 */
export abstract class Membership {
  readonly #deps: MembershipDeps;

  /** Called only by `Node`. */
  constructor(deps: MembershipDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the members of a region, from this node's local state.
   *
   * @throws UnknownRegionError or StoppedError.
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
    const { calls, members } = this.#deps;
    return members.list(calls.region(regionId).peer);
  }

  /**
   * Returns an unused peer ID for `addLearner`, based on the changes this node has applied.
   *
   * @throws UnknownRegionError or StoppedError.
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
    const { calls, members } = this.#deps;
    return members.nextPeerId(calls.region(regionId).peer);
  }

  /**
   * Adds a non-voting member. With `becomesVoter`, the leader promotes it once it catches up. Start
   * the new node with `join: true`, or with `open` and an ID that is not in `members`.
   *
   * @returns The new configuration, once the leader has applied it.
   * @throws MembershipError, TimedOutError, StoppedError or UnknownRegionError.
   * @throws ConfigError if an ID or address is malformed.
   *
   * @example Add a member that is promoted once it catches up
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
    const change = { kind: "add-learner", member: this.#recordOf(member) } as const;
    return await this.#deps.calls.changeMembers(change, options);
  }

  /** Validates a new member. */
  #recordOf(member: NewMember): MemberRecord {
    const { peerId, nodeId = peerId, address, clientAddress, becomesVoter, replaces } = member;
    checkInteger("peerId", peerId, 1);
    checkInteger("nodeId", nodeId, 1);
    checkMemberAddresses("", member, this.#deps.options.localOnly);
    if (replaces !== undefined) checkInteger("replaces", replaces, 1);
    const goal = becomesVoter || replaces !== undefined ? { becomesVoter: true, replaces } : {};
    const record = { peerId, nodeId, address, clientAddress, ...goal };
    return this.#deps.members.withAddress(record);
  }

  /**
   * Promotes a learner to a voter.
   *
   * @throws MembershipError `NOT_CAUGHT_UP` if the learner does not respond, or lacks more than
   * 1,024 committed entries and does not receive them within an election timeout. See
   * `addLearner` for other errors.
   *
   * @example Promotion fails until the learner is running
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
    return this.#deps.calls.changeMembers({ kind: "promote", peerId }, options);
  }

  /**
   * Updates a member's addresses or its name, which has up to 253 characters. Omitted fields are
   * unchanged. The new addresses immediately override those in the other members' options. See
   * `addLearner` for errors.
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
    member: Pick<Member, "peerId" | "address" | "clientAddress"> & { readonly name?: string },
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    const { calls, members } = this.#deps;
    const { peerId, address, clientAddress, name } = member;
    checkInteger("peerId", peerId, 1);
    checkMemberAddresses("", member, this.#deps.options.localOnly);
    if (name !== undefined && name.length > NAME_LENGTH_MAX) {
      throw new ConfigError(`name must have at most ${NAME_LENGTH_MAX} characters: got ${name}`);
    }
    const nodeId = members.nodeOf(calls.region(options.regionId).peer, peerId) || peerId;
    const record = { peerId, nodeId, address, clientAddress, name };
    return await calls.changeMembers({ kind: "update", member: record }, options);
  }

  /**
   * Removes a member. Its ID can never be reused. The leader transfers leadership before it is
   * removed.
   *
   * @throws MembershipError `QUORUM_AT_RISK` if too few remaining voters are active. See
   * `addLearner` for other errors.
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
    return this.#deps.calls.changeMembers({ kind: "remove", peerId, force }, options);
  }

  /**
   * Replaces a voter with a new member or a learner, without reducing the number of voters. Calls
   * `addLearner` with `replaces`, and waits until the leader has swapped the two through joint
   * consensus (thesis §4.3). Idempotent.
   *
   * Once recorded, the replacement continues after a timeout, cancellation or restart. To withdraw
   * it, remove the learner or replace the voter with another member. See `addLearner` for errors.
   *
   * @example Move a single-member cluster to another node
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { cluster: "a", members: { 1: "127.0.0.1:17391" }, machine };
   * await using node = await open({ ...options, id: 1, data: Deno.makeTempDirSync() });
   * const address = "127.0.0.1:17392";
   * await using _other = await open({ ...options, id: 2, address, data: Deno.makeTempDirSync() });
   * const { voters } = await node.replace(1, { peerId: 2, address }, { timeoutMs: 60_000 });
   * if (`${voters}` !== "2") throw new Error(`found ${voters}`);
   * ```
   */
  async replace(
    peerId: PeerId,
    by: NewMember,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    checkInteger("peerId", peerId, 1);
    const { calls, members } = this.#deps;
    const nodeId = by.nodeId ??
      (members.nodeOf(calls.region(options.regionId).peer, by.peerId) || by.peerId);
    return await calls.replace(this.#recordOf({ ...by, nodeId, replaces: peerId }), options);
  }

  /**
   * Transfers leadership to a peer. Resolves once this member sees that peer as the leader.
   *
   * @throws MembershipError `UNKNOWN_PEER`, or `CANNOT_LEAD` if the peer is a learner, lags or does
   * not respond. Writes are not paused in these cases.
   * @throws TimedOutError or CancelledError. A transfer that has begun may still complete.
   *
   * @example A transfer to the current leader succeeds
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.transferLeader(1);
   * if (node.status().role !== "leader") throw new Error("not the leader");
   * ```
   */
  transferLeader(to: PeerId, options: RequestOptions = {}): Promise<void> {
    return this.#deps.calls.transferLeader(to, options);
  }

  /**
   * Starts an election on this member. Has no effect if there is an active leader or this member is
   * not eligible.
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
   * if (node.status().role !== "leader") throw new Error("not the leader");
   * ```
   */
  campaign(regionId?: number): void {
    this.#deps.calls.campaign(regionId);
  }
}
