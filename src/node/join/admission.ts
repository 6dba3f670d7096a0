/**
 * A member's side of discovery, and the only path by which a named replica gets a node ID.
 *
 * Any member forwards a join request to the leader, which decides it from the replicated member
 * list and records the decision in one membership change. Only a replica that is admitted learns
 * who the members are. See `docs/contributing/membership.md`.
 *
 * @module
 */

import { type JoinRequest, PeerRequest } from "../../proto/generated/raft.ts";
import { NO_PEER, RaftError } from "../../raft/mod.ts";
import { endpointsOf, sharesEndpoint } from "../../base/address.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import { fingerprintOf } from "../bootstrap/codec.ts";
import { isSameReplica } from "../common/member_list.ts";
import type { MemberChange } from "../contract/events.ts";
import type { MemberStatus } from "../contract/options.ts";
import type { MemberForwarding } from "../membership/forwarding.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Peer } from "../peer/peer.ts";
import type { Region } from "../region/region.ts";
import type { Calls } from "../requests/calls.ts";
import { checkMemberAddresses } from "../context/resolved_options.ts";
import {
  checkJoinRequest,
  decodeDiscoveryRequest,
  decodeDiscoveryResponse,
  discover,
  type DiscoveryTransport,
  encodeDiscoveryResponse,
  failureOf,
  type Outcome,
  STEP_MS,
} from "./codec.ts";
import { respondToInit } from "./init.ts";

/** Ticks after which an election without a winner is taken for a split vote. */
const SPLIT_VOTE_TICKS = 3;

/** Dependencies of `Admission`. */
export interface AdmissionDeps extends NodeContext {
  readonly calls: Calls;
  readonly forwarding: MemberForwarding;
  readonly bootstrap: BootstrapCoordinator;
}

/** The change that admits a replica. */
type Admit = Extract<MemberChange, { kind: "add-learner" | "update" }>;

/** Responds to discovery requests for the default region. */
export class Admission {
  readonly #deps: AdmissionDeps;
  /** The election that a replica waits for. */
  #election: { term: number; sinceMs: number; isRepeated: boolean } | undefined;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
  }

  /** Implements `TransportHandler.describe`. */
  async describe(bytes: Uint8Array, mayClaim: (name: string) => boolean): Promise<Uint8Array> {
    const { calls, members, bootstrap, options: { autoJoin, storage } } = this.#deps;
    const { cluster } = storage.identity;
    const { join, init } = decodeDiscoveryRequest(bytes, [autoJoin?.cluster ?? cluster, cluster]);
    const { isBootstrapped, origin, initialNodes, disks } = bootstrap.report;
    const exists = isBootstrapped || origin !== "" || initialNodes.length === 0;
    const name = members.ownName(calls.region(undefined).peer) ?? "";
    const receiver = { autoJoin, transport: this.#transport, name, knowsCluster: exists };
    const outcome = join !== undefined
      ? await this.#join(join, mayClaim(join.name))
      : init && await respondToInit(init, mayClaim, receiver);
    const fingerprint = fingerprintOf(bootstrap.report);
    const initial = isBootstrapped ? disks.map(([id]) => id) : initialNodes;
    const isInitial = origin === "" && initial.includes(storage.identity.id);
    // The caller need not be a member, so it learns the name only while `init` needs it: before
    // there is a cluster.
    return encodeDiscoveryResponse({
      ...outcome,
      exists,
      fingerprint,
      isInitial,
      name: exists ? "" : name,
    });
  }

  /** Handles a join request that another member has forwarded. */
  async respond(join: JoinRequest): Promise<Uint8Array> {
    checkJoinRequest(join);
    return encodeDiscoveryResponse(await this.#admit(join));
  }

  get #transport(): DiscoveryTransport {
    return this.#deps.transport as DiscoveryTransport;
  }

  async #join(join: JoinRequest, isOwner: boolean): Promise<Outcome> {
    const { calls, members, bootstrap, transport } = this.#deps;
    if (!isOwner) {
      return { refusal: `it did not present a peer certificate for the name "${join.name}"` };
    }
    const region = calls.region(undefined);
    const { peer } = region;
    const [listed] = bootstrap.report.disks.find(([, disk]) => disk === join.disk) ?? [];
    if (listed !== undefined && !peer.isRemoved(listed)) return { listsDisk: true };
    if (!bootstrap.isComplete) return {};
    this.#resolveSplitVote(region, join);
    if (peer.state === "leader") return await this.#admit(join);
    const leader = members.nodeOf(peer, peer.activeLeader);
    if (leader === 0) return {};
    const request = PeerRequest.encode({ join });
    return await transport.request(leader, request, 3 * STEP_MS)
      .then(decodeDiscoveryResponse).catch(() => ({}));
  }

  /**
   * Repeats a stalled election for a waiting replica, which saves an election timeout or two. Only
   * the first voter does, and only once, so that an election that is merely slow still completes.
   */
  #resolveSplitVote(region: Region, join: JoinRequest): void {
    const { peer } = region;
    const { members, clock, tickMs } = this.#deps;
    const { leader, state, term } = peer;
    const isRepeated = this.#election?.isRepeated && term <= this.#election.term + 1;
    if (leader !== NO_PEER || state === "precandidate" || isRepeated) return;
    if (this.#election?.term !== term) {
      this.#election = { term, sinceMs: clock.now(), isRepeated: false };
    }
    if (clock.now() - this.#election.sinceMs < SPLIT_VOTE_TICKS * tickMs) return;
    this.#election.isRepeated = true;
    const voters = members.list(peer).filter((it) => it.voter && !isSameReplica(it, join));
    region.considerCampaign({ kind: "split-vote", rivals: voters.map((it) => it.peerId) });
  }

  /** Decides a request if this replica leads. Repeating it returns the same ID. */
  async #admit(join: JoinRequest): Promise<Outcome> {
    const { calls, members, options } = this.#deps;
    const region = calls.region(undefined);
    const { peer } = region;
    if (peer.establishedTerm === 0) return {};
    // A waiting replica tells its token to any caller, so the token alone is no proof.
    const own = () =>
      peer.members.records.find(({ name, joinToken }) =>
        name === join.name && joinToken === join.token
      );
    try {
      const refusal = own() === undefined ? await this.#record(region, join) : undefined;
      if (refusal !== undefined) return refusal;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return { refusal: error.message };
    }
    const { cluster } = options.storage.identity;
    return { assignedId: own()?.nodeId, cluster, members: members.records(peer) };
  }

  /** Records a replica in the member list, or returns the refusal. */
  async #record(region: Region, join: JoinRequest): Promise<Outcome | undefined> {
    const { forwarding, clock, logger, options } = this.#deps;
    const { peer } = region;
    const { name, address } = join;
    checkMemberAddresses("", join, options.localOnly);
    const list = peer.members;
    const decision = this.#decide(peer, join);
    if (!("kind" in decision)) return decision;
    const problem = await this.#callBack(peer, join);
    if (problem !== undefined) return { refusal: problem };
    const precondition = () => peer.members === list && "kind" in this.#decide(peer, join);
    const deadline = clock.now() + STEP_MS;
    await forwarding.change({ region, deadline }, { ...decision, precondition });
    const { nodeId, replaces } = decision.member;
    logger.info(
      `admitted ${name} at ${address} with ID ${nodeId}` +
        (replaces === undefined ? "" : `, to replace ID ${replaces}`),
    );
  }

  /**
   * Checks that the caller is the process at the address of the member that it claims to be.
   * Returns the problem if it is not.
   */
  #callBack(peer: Peer, join: JoinRequest): Promise<string | undefined> {
    const { learner, voter } = claimedBy(join, this.#deps.members.list(peer));
    // The operator may have identified the member by its address alone. If any of the caller's URLs
    // could answer, it could take that member's place by advertising the address beside its own.
    const address = endpointsOf((learner ?? voter)?.address ?? []).map(({ text }) => text)
      .filter((endpoint) => sharesEndpoint(endpoint, join.address)).join() || join.address;
    return discover(this.#transport, address, {}, STEP_MS).then(
      ({ name, token }) =>
        name === join.name && token === join.token
          ? undefined
          : `another process answers at ${address}`,
      (error) => `the leader cannot reach it at ${address}: ${failureOf(error)}`,
    );
  }

  /** Returns the change that admits a replica, or the refusal. */
  #decide(peer: Peer, join: JoinRequest): Admit | Outcome {
    const { members, options } = this.#deps;
    const { name, address, token: joinToken } = join;
    const { version, libraryVersion } = peer.agreedVersions;
    const all = members.list(peer);
    const { learner, voter } = claimedBy(join, all);
    const isAutomatic = join.isAutomatic && options.autoJoin !== undefined;
    if (learner === undefined) {
      const refusal = isAutomatic ? refuseAutomatic(peer, all, join) : refuseManual(all, join);
      if (refusal !== undefined) return refusal;
    } else if (voter?.name === name && learner.replaces !== voter.peerId) {
      return {
        refusal: `the member with ID ${voter.nodeId} has the name "${name}": choose another`,
      };
    }
    if (join.version < version || join.libraryVersion < libraryVersion) {
      return { version, libraryVersion };
    }
    const record = learner && peer.recordOf(learner.peerId);
    // The operator has added this learner, and no process has claimed it. Assigning a new ID would
    // invalidate the one that the operator's command printed.
    if (record && !record.joinToken && peer.progress?.get(record.peerId)?.matchIndex === 0) {
      return { kind: "update", member: { ...record, name, address, joinToken } };
    }
    const former = learner ?? voter;
    // A new process at a voter's address shortens the wait for the voter's silence. A learner may
    // be silent only because it is starting, and would be replaced before it could respond.
    const isSuperseded = learner === undefined && sharesEndpoint(address, voter?.address);
    if (former !== undefined && !peer.isSilent(former.peerId, isSuperseded)) {
      return {
        refusal: `the member with ID ${former.nodeId} has the name "${name}" and still responds: ` +
          "stop it, or give this replica another name",
      };
    }
    // The process that had the former ID may have acknowledged entries. If an empty replica took
    // that ID, the leader would count on entries that it does not have.
    const peerId = members.nextPeerId(peer);
    const { becomesVoter, replaces, isSelfAdded } = record ??
      { becomesVoter: true, replaces: voter?.peerId, isSelfAdded: true };
    const role = { becomesVoter, replaces, isSelfAdded };
    const member = { peerId, nodeId: peerId, name, address, joinToken, ...role };
    return { kind: "add-learner", member, succeeds: learner?.peerId };
  }
}

/** Returns the learner and the voter that a replica claims to be. */
function claimedBy(join: JoinRequest, members: readonly MemberStatus[]) {
  const own = members.filter((member) => isSameReplica(member, join));
  return { learner: own.find(({ voter }) => !voter), voter: own.find(({ voter }) => voter) };
}

/** Refuses a replica for which no learner was added. */
function refuseManual(members: readonly MemberStatus[], { name, address }: JoinRequest): Outcome {
  const isVoter = members.some((member) =>
    member.voter && (member.name === name || sharesEndpoint(address, member.address))
  );
  if (isVoter) {
    const refusal = `the cluster lists "${name}" or ${address} as a voter, which cannot safely ` +
      "rejoin without its log and vote";
    return { refusalCode: "DATA_LOST", refusal };
  }
  const refusal = `the cluster lists no learner with the name "${name}" or the address ${address}`;
  return { refusalCode: "NOT_ADDED", refusal };
}

/** Refuses a replica that the operator has removed, or is replacing. */
function refuseAutomatic(
  leader: Peer,
  members: readonly MemberStatus[],
  join: JoinRequest,
): Outcome | undefined {
  const isReplaced = members.some((member) =>
    isSameReplica(member, join) && members.some(({ replaces }) => replaces === member.peerId)
  );
  if (!isReplaced && !leader.members.removedNames?.includes(join.name)) return undefined;
  const refusal = isReplaced
    ? `another member is replacing "${join.name}": stop this replica, or remove that learner`
    : `"${join.name}" was removed from the cluster. To let it in again, run ` +
      `\`flaredb member add ${join.address}\` or call addLearner`;
  return { refusal };
}
