/**
 * A member's side of discovery: describes the cluster and, with automatic membership, admits empty
 * replicas and announces the cluster to initial members that may have lost their data.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import type { JoinRequest } from "../../proto/generated/raft.ts";
import { NO_PEER, RaftError } from "../../raft/mod.ts";
import { sharesEndpoint } from "../../transport/address.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import { BootstrapError, NodeRequestError } from "../contract/errors.ts";
import type { MemberChange } from "../contract/events.ts";
import type { MemberStatus, NodeOptions } from "../contract/options.ts";
import type { MemberForwarding } from "../membership/forwarding.ts";
import type { NodeMembers } from "../membership/node_members.ts";
import type { NodeContext } from "../node_context.ts";
import type { Peer } from "../peer/peer.ts";
import type { Region } from "../region/region.ts";
import type { Calls } from "../requests/calls.ts";
import { checkMemberAddresses } from "../resolved_options.ts";
import {
  areDistinct,
  type ClusterDescription,
  decodeDiscoveryRequest,
  discover,
  type DiscoveryRequest,
  type DiscoveryTransport,
  encodeDescription,
  NO_CLUSTER,
} from "./codec.ts";
import { isSameReplica, otherClusterText, twoClustersText, WARNING_TIMEOUTS } from "./placement.ts";

/** Timeout of each step of a response: a read, a callback or a membership change. */
const STEP_MS = 2_000;

/** Election timeouts between announcements that serve only to detect a second cluster. */
const DETECTION_TIMEOUTS = 10;

/** Ticks after which an election without a winner is taken for a split vote. */
const SPLIT_VOTE_TICKS = 3;

/** Dependencies of `Admission`. */
export interface AdmissionDeps extends Pick<NodeContext, "nodeId" | "clock" | "logger" | "fail"> {
  readonly options: NodeOptions;
  readonly calls: Calls;
  readonly members: NodeMembers;
  readonly forwarding: MemberForwarding;
  readonly bootstrap: BootstrapCoordinator;
  /** Election timeout, in ticks. */
  readonly electionTick: number;
}

/** Responds to discovery requests for the default region. */
export class Admission {
  readonly #deps: AdmissionDeps;
  /** Addresses with an announcement in flight. */
  readonly #announcing = new Set<string>();
  /** Names with an admission in progress. */
  readonly #admitting = new Set<string>();
  /** An initial address at which a member of this cluster answered the last announcement. */
  #confirmed: string | undefined;
  #ticks = 0;
  /** Earliest value of `#ticks` at which a second cluster is reported again. */
  #nextReportTick = 0;
  /** The election that a replica waits for. Undefined while there is a leader. */
  #election: { term: number; sinceTick: number; isRepeated?: true } | undefined;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
  }

  /** Implements `TransportHandler.describe`. */
  async describe(bytes: Uint8Array, mayClaim: (name: string) => boolean): Promise<Uint8Array> {
    const { calls, options: { autoJoin, storage } } = this.#deps;
    const { cluster, join, announcement } = decodeDiscoveryRequest(bytes);
    if (cluster === undefined) {
      const current = await calls.read({ timeoutMs: STEP_MS }).then(() => true, () => false);
      return encodeDescription({ ...this.#description(), current });
    }
    if (cluster !== storage.identity.cluster && cluster !== autoJoin?.cluster) {
      throw new NodeRequestError(otherClusterText(autoJoin?.cluster ?? storage.identity.cluster));
    }
    if (announcement !== undefined) {
      this.#checkBootstrap(announcement);
      this.#reportRival(announcement);
    }
    const outcome = join === undefined ? {} : await this.#respond(join, mayClaim(join.name));
    return encodeDescription({ ...this.#description(), ...outcome });
  }

  /**
   * Announces the cluster to the initial members that may be empty, twice per election timeout.
   * They know no other member, and would otherwise bootstrap again if all of them are empty.
   */
  tick(): void {
    const { options: { autoJoin }, electionTick, calls, members, nodeId } = this.#deps;
    const roundTicks = electionTick >> 1 || 1;
    if (autoJoin === undefined) return;
    const { peer } = calls.region(undefined);
    if (peer.leader !== NO_PEER) this.#election = undefined;
    if (++this.#ticks % roundTicks !== 0) return;
    const isLeader = peer.state === "leader";
    const active = members.list(peer).filter(({ nodeId: id, peerId }) =>
      id === nodeId || (isLeader ? !peer.isSilent(peerId, true) : peerId === peer.activeLeader)
    );
    const inactive = autoJoin.members.map(({ address }) => address!)
      .filter((initial) => !active.some(({ address }) => sharesEndpoint(initial, address)));
    // One initial member with data prevents bootstrap, and is known to the others.
    const isAnchored = inactive.length < autoJoin.members.length;
    const isFollower = !isLeader && peer.activeLeader !== NO_PEER;
    const isDetecting = this.#ticks % (2 * DETECTION_TIMEOUTS * roundTicks) === 0;
    if (isAnchored && (isFollower || !isDetecting)) return;
    // A follower may reach initial members that its leader cannot. One of them is enough.
    const targets = isFollower && this.#confirmed !== undefined ? [this.#confirmed] : inactive;
    this.#confirmed = undefined;
    for (const address of targets) void this.#announce(address, autoJoin.cluster);
  }

  async #announce(address: string, cluster: string): Promise<void> {
    if (this.#announcing.has(address)) return;
    this.#announcing.add(address);
    const announcement = this.#description();
    const response = await this.#send(address, { cluster, announcement }).catch(() => NO_CLUSTER);
    this.#announcing.delete(address);
    if (areDistinct(announcement, response)) this.#reportRival(response, announcement);
    else if (response.disks.length > 0) this.#confirmed = address;
  }

  /** Logs an error if another replica belongs to a second cluster with this configuration. */
  #reportRival(other: ClusterDescription, own = this.#description()): void {
    if (!areDistinct(own, other) || this.#ticks < this.#nextReportTick) return;
    this.#nextReportTick = this.#ticks + WARNING_TIMEOUTS * this.#deps.electionTick;
    this.#deps.logger.error(twoClustersText(own, other));
  }

  #send(address: string, request: DiscoveryRequest): Promise<ClusterDescription> {
    return discover(this.#deps.options.transport as DiscoveryTransport, address, request, STEP_MS);
  }

  #description(): ClusterDescription {
    const { calls, members, bootstrap, options: { storage } } = this.#deps;
    const { peer } = calls.region(undefined);
    const list = members.list(peer);
    const { disk, disks, isBootstrapped, origin, initialNodes } = bootstrap.report;
    return {
      ...NO_CLUSTER,
      clusterId: storage.identity.cluster,
      members: members.records(peer),
      voters: list.filter(({ voter }) => voter).map(({ nodeId }) => nodeId),
      disks: isBootstrapped ? disks.map(([, disk]) => disk) : [],
      exists: isBootstrapped || origin !== "" || initialNodes.length === 0,
      name: members.ownName(peer) ?? "",
      version: peer.agreedVersions.version,
      unusedDisk: isBootstrapped ? "" : disk,
    };
  }

  /** Stops an empty node that is bootstrapping a cluster which turns out to exist. */
  #checkBootstrap({ disks }: ClusterDescription): void {
    const { bootstrap, options, fail } = this.#deps;
    const { disk, isBootstrapped, origin, initialNodes } = bootstrap.report;
    if (!options.autoJoin || isBootstrapped || origin !== "" || initialNodes.length === 0) return;
    if (disks.length === 0 || disks.includes(disk)) return;
    const text = "this node has no data, but its cluster already exists: restart it to join";
    fail(new BootstrapError("DISK_LOST", text));
  }

  async #respond(join: JoinRequest, isOwner: boolean): Promise<Partial<ClusterDescription>> {
    const { calls, bootstrap, options } = this.#deps;
    if (!isOwner) {
      return { refusal: `it did not present a peer certificate for the name "${join.name}"` };
    }
    const region = calls.region(undefined);
    const { establishedTerm, agreedVersions } = region.peer;
    if (!bootstrap.isComplete) return {};
    this.#resolveSplitVote(region, join);
    if (establishedTerm === 0) return {};
    // The description tells the replica that it is too old, or that it is an initial member.
    if (join.version < agreedVersions.version) return {};
    if (bootstrap.report.disks.some(([, disk]) => disk === join.disk)) return {};
    if (options.autoJoin === undefined) {
      return { refusal: "automatic membership is off on the leader: enable it on all members" };
    }
    if (this.#admitting.has(join.name)) return { refusal: "its name is already being added" };
    this.#admitting.add(join.name);
    try {
      return { assignedId: await this.#admit(region, join) };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return { refusal: errorMessage(error) };
    } finally {
      this.#admitting.delete(join.name);
    }
  }

  /**
   * Repeats a stalled election for a waiting replica, which saves an election timeout or two. Only
   * the first voter does, and only once, so that an election that is merely slow still completes.
   */
  #resolveSplitVote({ peer, inbox }: Region, join: JoinRequest): void {
    const { leader, state, term } = peer;
    if (leader !== NO_PEER || state === "precandidate" || this.#election?.isRepeated) return;
    if (this.#election?.term !== term) this.#election = { term, sinceTick: this.#ticks };
    if (this.#ticks - this.#election.sinceTick < SPLIT_VOTE_TICKS) return;
    this.#election.isRepeated = true;
    const first = this.#deps.members.list(peer).find((it) => it.voter && !isSameReplica(it, join));
    if (first?.peerId === peer.id) inbox.push({ type: "campaign" });
  }

  /**
   * Adds a learner and returns its ID. No ID is returned twice: the learner of an earlier attempt
   * is removed, because its replica may have acknowledged entries.
   */
  async #admit(region: Region, join: JoinRequest): Promise<number> {
    const { members, forwarding, clock, logger, options } = this.#deps;
    const { peer } = region;
    const { name, address } = join;
    const term = peer.establishedTerm;
    const change = (change: MemberChange, former: MemberStatus | undefined) => {
      const precondition = () =>
        peer.establishedTerm === term && (former === undefined || isGone(peer, former, join));
      return forwarding.change(region, { ...change, precondition }, clock.now() + STEP_MS);
    };
    checkMemberAddresses("", join, options.localOnly);
    this.#predecessors(region, join);
    const { token } = await this.#send(address, { cluster: options.autoJoin!.cluster })
      .catch((error) => {
        throw new NodeRequestError(`the leader cannot reach it at ${address}: ${error.message}`);
      });
    if (token !== join.token) throw new NodeRequestError(`another process answers at ${address}`);
    for (const member of this.#predecessors(region, join)) {
      if (!member.voter) {
        await change({ kind: "remove", peerId: member.peerId, force: false }, member);
      }
    }
    const [former, ...others] = this.#predecessors(region, join);
    if (others.length > 0 || former?.voter === false) {
      throw new NodeRequestError("another membership change is in progress");
    }
    const peerId = members.nextPeerId(peer);
    const replaces = former?.peerId;
    const member = { peerId, nodeId: peerId, name, address, becomesVoter: true, replaces };
    await change({ kind: "add-learner", member }, former);
    logger.info(
      `added member "${name}" at ${address} as node ${peerId}` +
        (former ? `, to replace node ${former.nodeId}` : ""),
    );
    return peerId;
  }

  /**
   * Returns the members that a replica would succeed.
   *
   * @throws NodeRequestError if one of them still responds.
   */
  #predecessors({ peer }: Region, join: JoinRequest) {
    const found = this.#deps.members.list(peer).filter((member) => isSameReplica(member, join));
    const active = found.find((member) => !isGone(peer, member, join));
    if (active === undefined) return found;
    throw new NodeRequestError(
      `node ${active.nodeId} has the name "${join.name}" and still responds: ` +
        "stop it, or give this replica another name",
    );
  }
}

/** Returns whether a member has been silent for long enough to be succeeded by a replica. */
function isGone(
  leader: Peer,
  { peerId, address, voter }: MemberStatus,
  join: JoinRequest,
): boolean {
  // A learner may be starting, so it gets no shorter wait.
  return leader.isSilent(peerId, voter && sharesEndpoint(join.address, address));
}
