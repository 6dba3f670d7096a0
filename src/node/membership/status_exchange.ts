/**
 * The status exchange (`MemberStatusRequest` in `proto/peer.proto`): how a node learns, outside the
 * log, what another knows about the members. Every response is fresh; nothing is cached.
 *
 * It also fences nodes that a recovery of regions declared lost. If they returned, they could elect
 * leaders among themselves with the old configurations, so every multi-region node asks the others
 * before it starts its timers, and periodically in case it was only partitioned.
 *
 * @module
 */

import { MemberStatusResponse, PeerRequest } from "../../proto/generated/raft.ts";
import type { Claim, MemberStatusRequest } from "../../proto/generated/raft.ts";
import { NO_PEER, type PeerId } from "../../raft/mod.ts";
import { isAddress } from "../../base/address.ts";
import { BootstrapError, NodeRequestError } from "../contract/errors.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Region } from "../region/region.ts";
import { decodeStatus, type ReportedStatus, ROLES } from "./request_codec.ts";
import { fingerprintOf, recordedNodes } from "../bootstrap/codec.ts";
import type { BootstrapRecord } from "../bootstrap/protocol.ts";
import { liveQuorumSize } from "../lost_state/claims.ts";

/** Timeout of a request. An unreachable node delays a start by at most this long. */
const REQUEST_MS = 2_000;

/** Election timeouts between two checks that a running node was not declared lost. */
const LOST_CHECK_TIMEOUTS = 5;

/** A status request. Without a region, it concerns only the two nodes. */
interface Query {
  readonly region?: Region;
  /** The peer whose role is requested. Defaults to the local replica. */
  readonly peerId?: PeerId;
  /** The address that this node advertises. */
  readonly address?: string;
  readonly claim?: Claim | undefined;
}

/** Requests a node's status. Rejects with `NoResponseError` or `NodeRequestError`. */
export type Ask = (nodeId: number, query: Query) => Promise<ReportedStatus>;

/** Dependencies of a `StatusExchange`. */
interface StatusExchangeDeps extends NodeContext {
  readonly bootstrap: { readonly report: BootstrapRecord };
  /** Receives a caller's address, and returns whether a local replica is stranded. */
  readonly introduced: (nodeId: number, address: string | undefined) => boolean;
  /** Called when a silent node turns out to be running but stranded. */
  readonly onStranded: (nodeId: number) => void;
}

/** Schedules, sends and serves all status requests of a node. */
export class StatusExchange {
  readonly #deps: StatusExchangeDeps;
  /** Earliest tick of each topic's next round; Infinity while one is in flight. */
  readonly #nextTicks = new Map<string, number>();
  /** Nodes that sent a message in the current election timeout. */
  readonly #heard = new Set<number>();
  /** Whether a recovery could declare this node lost. */
  readonly #mayBeLost: boolean;
  #ticks = 0;

  constructor(deps: StatusExchangeDeps) {
    this.#deps = deps;
    this.#mayBeLost = deps.options.replicas !== undefined;
  }

  /** Records traffic from a node. */
  heard(nodeId: number): void {
    if (this.#deps.directory.hosts(nodeId)) this.#heard.add(nodeId);
  }

  /**
   * Starts a round of requests, unless the topic's last round is in flight or its interval has not
   * elapsed. A failed round is logged.
   */
  poll(topic: string, intervalTicks: number, round: (ask: Ask) => Promise<void>): void {
    if (this.#nextTicks.has(topic)) return;
    const nextTick = this.#ticks + intervalTicks;
    this.#nextTicks.set(topic, Infinity);
    round(this.#ask)
      .catch((error) => this.#deps.logger.debug(`${topic}: ${error.message}`))
      .finally(() => this.#nextTicks.set(topic, nextTick));
  }

  /** Advances the schedule, and polls the other nodes once per election timeout if needed. */
  tick(): void {
    const { electionTick } = this.#deps;
    this.#ticks++;
    for (const [topic, tick] of this.#nextTicks) {
      if (tick <= this.#ticks) this.#nextTicks.delete(topic);
    }
    if (this.#ticks % electionTick !== 0) return;
    const checksLost = this.#mayBeLost && this.#ticks % (LOST_CHECK_TIMEOUTS * electionTick) === 0;
    for (const nodeId of this.#otherNodes()) {
      const introduction = this.#heard.has(nodeId) ? undefined : this.#introductionTo(nodeId);
      if (introduction === undefined && !checksLost) continue;
      this.poll(`node ${nodeId}`, electionTick, async (ask) => {
        const { stranded } = await ask(nodeId, introduction ?? {});
        if (stranded && introduction !== undefined) this.#deps.onStranded(nodeId);
      });
    }
    this.#heard.clear();
  }

  /** Throws `BootstrapError` if a reachable node that shares a region has declared this one lost. */
  async checkNotLost(): Promise<void> {
    if (!this.#mayBeLost) return;
    await Promise.all(
      this.#otherNodes().map(async (nodeId) => {
        const status = await this.#request(nodeId, {}).catch(() => undefined);
        if (status?.lost) throw this.#lostError(nodeId);
      }),
    );
  }

  /**
   * Serves a status request. A caller that is not a member learns only its own role.
   *
   * @throws NodeRequestError if the request is malformed or not permitted.
   */
  respond(fromNodeId: number, request: MemberStatusRequest): Uint8Array {
    const { regions, members, options, introduced } = this.#deps;
    const { regionId, peerId } = request;
    const address = isAddress(request.address) ? request.address : undefined;
    const { lost } = recordedNodes(options.storage.bootstrapRecord());
    if (lost.includes(fromNodeId)) return MemberStatusResponse.encode({ lost: true });
    if (regionId === 0) {
      // A sole voter that has forgotten the caller learns so only from a heartbeat, which a quiesced
      // leader would never send.
      const mayHaveForgotten = request.claim !== undefined &&
        !this.#deps.directory.hosts(fromNodeId) &&
        [...regions.values()].some(({ peer }) => peer.progress?.size === 1);
      const stranded = introduced(fromNodeId, address) || mayHaveForgotten;
      return MemberStatusResponse.encode({ stranded });
    }
    const region = regions.get(regionId);
    if (region === undefined || region.isStopped) {
      throw new NodeRequestError(`region ${regionId} is not hosted here`);
    }
    const { peer } = region;
    const isMember = members.hasMemberOn(peer, fromNodeId);
    const nodeId = members.nodeOf(peer, peerId);
    if (!isMember && nodeId !== 0 && nodeId !== fromNodeId) {
      throw new NodeRequestError(
        `${this.#deps.describe("node", fromNodeId)} may not query ` +
          `${this.#deps.describe("peer", peerId)}`,
      );
    }
    if (nodeId === fromNodeId) members.moved(peer, peerId, address);
    const role = ROLES.indexOf(roleOf(region, peerId));
    if (!isMember) return MemberStatusResponse.encode({ role });
    const { activeLeader: leaderPeerId, versions, configuredIndex, isVersioned } = peer;
    return MemberStatusResponse.encode({
      role,
      members: members.records(peer),
      leaderPeerId,
      versions,
      configuredIndex,
      isVersioned,
    });
  }

  /** Sends a request, and acts on what any response may tell: the members, or that this node is lost. */
  readonly #ask: Ask = async (nodeId, query) => {
    const status = await this.#request(nodeId, query);
    if (status.lost) {
      const error = this.#lostError(nodeId);
      this.#deps.fail(error);
      throw error;
    }
    if (query.region?.isStopped === false) {
      this.#deps.members.learn(query.region.peer, status.members);
    }
    return status;
  };

  async #request(nodeId: number, query: Query): Promise<ReportedStatus> {
    const { region, peerId = region?.peerId, address, claim } = query;
    const request = PeerRequest.encode({
      memberStatus: { regionId: region?.regionId, peerId, address, claim },
    });
    return decodeStatus(await this.#deps.transport.request(nodeId, request, REQUEST_MS));
  }

  /** Returns this node's address for a silent node that a leader or a leaderless replica needs. */
  #introductionTo(nodeId: number): Query | undefined {
    const { regions, directory, members } = this.#deps;
    const region = [...regions.values()].find(({ regionId, peer }) =>
      (peer.state === "leader" || peer.activeLeader === NO_PEER) &&
      directory.peersOn(regionId, nodeId).length > 0
    );
    const own = region && members.list(region.peer).find(({ peerId }) => peerId === region.peerId);
    return region && { address: own?.address, claim: this.#claimOn(nodeId) };
  }

  /** Returns the strongest claim on a silent node, if a region lists it. */
  #claimOn(nodeId: number): Claim | undefined {
    const { regions, members, directory, bootstrap, options } = this.#deps;
    let best: Pick<Claim, "name" | "liveVoters"> | undefined;
    for (const { regionId, peer } of regions.values()) {
      const leads = peer.state === "leader";
      if ((best && !leads) || directory.peersOn(regionId, nodeId).length === 0) continue;
      const member = members.list(peer).find((it) => it.nodeId === nodeId);
      if (member === undefined) continue;
      const isAlive = (id: PeerId) => leads && id !== member.peerId && peer.isAlive(id);
      best = { name: member.name ?? "", liveVoters: liveQuorumSize(peer.status(), isAlive) };
      if (best.liveVoters > 1) break;
    }
    const { cluster } = options.storage.identity;
    return best && { ...best, cluster, nodeId, fingerprint: fingerprintOf(bootstrap.report) };
  }

  #otherNodes(): number[] {
    return [...this.#deps.directory.nodes()].filter((other) => other !== this.#deps.nodeId);
  }

  #lostError(by: number): BootstrapError {
    const { nodeId, describe } = this.#deps;
    return new BootstrapError(
      "REMOVED",
      `${describe("node", nodeId)} was declared lost when ` +
        `${describe("node", by)} recovered its regions: ` +
        "start a node with a new ID and an empty data directory instead",
    );
  }
}

function roleOf({ peer }: Region, peerId: PeerId): ReportedStatus["role"] {
  const { voters, learners } = peer.status();
  if (peer.hasLeft(peerId)) return "removed";
  if (voters.includes(peerId) || peer.isRemoved(peerId)) return "voter";
  return learners.includes(peerId) ? "learner" : "none";
}
