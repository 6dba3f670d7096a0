/**
 * Forwards membership changes to the leader by RPC, outside the Raft message stream. The leader
 * responds once it has applied the change.
 *
 * @module
 */

import { NoResponseError } from "../../transport/contract.ts";
import {
  MembershipError,
  NodeRequestError,
  NotLeaderError,
  RequestError,
  StoppedError,
  TimedOutError,
  UnknownRegionError,
} from "../contract/errors.ts";
import {
  type MemberChange,
  MemberChangeRequest,
  type MemberChangeResult,
} from "../contract/events.ts";
import {
  decodeChangeOutcome,
  decodeMemberRequest,
  encodeChangeOutcome,
  encodeMemberRequest,
  encodeMemberRole,
  type MemberRole,
} from "./request_codec.ts";
import type { Region } from "../region/region.ts";
import type { NodeMembers } from "../region/node_members.ts";
import type { UnknownPeers } from "./unknown_peers.ts";
import type { NodeContext } from "../region/node_context.ts";

/** Dependencies of `MemberForwarding`. */
export interface MemberForwardingDeps extends NodeContext {
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
  readonly unknownPeers: UnknownPeers;
}

/** Routes membership changes to the leader, and serves those of other nodes. */
export class MemberForwarding {
  readonly #deps: MemberForwardingDeps;
  /** Retries waiting for the next tick. */
  #waiting: (() => void)[] = [];
  #stopped = false;

  constructor(deps: MemberForwardingDeps) {
    this.#deps = deps;
  }

  /** Fails waiting retries and prevents new ones. */
  stop(): void {
    this.#stopped = true;
    this.tick();
  }

  /** Resumes waiting retries. */
  tick(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /**
   * Submits a membership change to the region's leader. See `Node.addLearner` for errors.
   *
   * @param retryTransient Also retry while a learner lags or another change is in progress.
   */
  async change(
    region: Region,
    change: MemberChange,
    deadline: number,
    retryTransient = false,
  ): Promise<MemberChangeResult> {
    const { clock } = this.#deps;
    for (;;) {
      try {
        return await this.#changeAtLeader(region, change, deadline);
      } catch (error) {
        // Retry on `NotLeaderError`: the next leader may accept the change.
        const reachedLeader = !(error instanceof NotLeaderError);
        if (reachedLeader && !(retryTransient && isTransient(error))) throw error;
        if (this.#stopped) throw new StoppedError(false);
        if (clock.now() >= deadline) {
          throw reachedLeader ? error : new TimedOutError("membership change", false);
        }
      }
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  /**
   * Handles a membership request from another node. Only members may change the membership, list
   * the members or query the role of another node's peer.
   *
   * @throws NodeRequestError if the request is malformed or not permitted.
   */
  async respond(fromNodeId: number, bytes: Uint8Array): Promise<Uint8Array> {
    const request = decodeMemberRequest(bytes);
    if (request.kind === "introduction") {
      this.#deps.unknownPeers.introduced(fromNodeId, request.address);
      return new Uint8Array(0);
    }
    const region = this.#deps.regions.get(request.regionId);
    if (region === undefined || this.#stopped) {
      throw new NodeRequestError(`region ${request.regionId} is not hosted here`);
    }
    const { members, clock } = this.#deps;
    const isMember = members.hasMemberOn(region.peer, fromNodeId);
    if (request.kind === "role") {
      const nodeId = members.nodeOf(region.peer, request.peerId);
      if (!isMember && nodeId !== 0 && nodeId !== fromNodeId) {
        throw new NodeRequestError(`node ${fromNodeId} may not query peer ${request.peerId}`);
      }
      if (nodeId === fromNodeId) members.moved(region.peer, request.peerId, request.address);
      return encodeMemberRole({
        role: roleOf(region, request.peerId),
        members: isMember ? members.records(region.peer) : [],
        leaderPeerId: isMember ? region.peer.activeLeader : undefined,
        servesSessions: region.sessions !== undefined,
      });
    }
    if (!isMember) {
      const text = `node ${fromNodeId} is not a member of region ${region.regionId}`;
      return encodeChangeOutcome(new MembershipError("NOT_ACCEPTED", text, false));
    }
    try {
      const deadline = clock.now() + request.deadlineMs;
      return encodeChangeOutcome(await this.#changeLocally(region, request.change, deadline));
    } catch (error) {
      if (error instanceof RequestError) return encodeChangeOutcome(error);
      throw error;
    }
  }

  async #changeAtLeader(
    region: Region,
    change: MemberChange,
    deadline: number,
  ): Promise<MemberChangeResult> {
    if (this.#deps.regions.get(region.regionId) !== region) {
      throw new UnknownRegionError(region.regionId);
    }
    const { leader, state } = region.peer;
    if (state === "leader") return await this.#changeLocally(region, change, deadline);
    const nodeId = this.#deps.members.nodeOf(region.peer, leader);
    if (nodeId === 0) throw new NotLeaderError(leader, 0);
    return await this.#forward(nodeId, region, change, deadline);
  }

  #changeLocally(
    region: Region,
    change: MemberChange,
    deadline: number,
  ): Promise<MemberChangeResult> {
    const members = this.#deps.members.prepare(region.peer, change);
    return new Promise((resolve, reject) => {
      const request = new MemberChangeRequest(change, members, deadline, { resolve, reject });
      region.inbox.push({ type: "change-members", request });
    });
  }

  async #forward(
    nodeId: number,
    region: Region,
    change: MemberChange,
    deadline: number,
  ): Promise<MemberChangeResult> {
    const { transport, clock } = this.#deps;
    const { regionId } = region;
    const deadlineMs = Math.max(1, Math.ceil(deadline - clock.now()));
    const request = encodeMemberRequest({ kind: "change", regionId, change, deadlineMs });
    try {
      return decodeChangeOutcome(await transport.request(nodeId, request, deadlineMs));
    } catch (error) {
      if (!(error instanceof NoResponseError || error instanceof NodeRequestError)) throw error;
      if (error instanceof NoResponseError && !error.mayHaveArrived) throw new NotLeaderError(0, 0);
      const text =
        `the membership change was sent to the leader on node ${nodeId}, but no response ` +
        `arrived: ${error.message}`;
      throw new MembershipError("OUTCOME_UNKNOWN", text, true, { cause: error });
    }
  }
}

/** Returns whether a rejected membership change may succeed if retried. */
function isTransient(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === "NOT_CAUGHT_UP" || code === "CHANGE_IN_PROGRESS";
}

function roleOf({ peer }: Region, peerId: number): MemberRole["role"] {
  const { voters, learners } = peer.status();
  if (peer.hasLeft(peerId)) return "removed";
  if (voters.includes(peerId) || peer.isRemoved(peerId)) return "voter";
  return learners.includes(peerId) ? "learner" : "none";
}
