/**
 * Forwards membership changes and leadership transfers to the leader by RPC, outside the Raft
 * message stream. The leader responds once it has completed the request.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";
import { cancellable, inDoubt, throwIfCancelled } from "../common/cancellation.ts";
import { operationOf } from "../peer/member_changes.ts";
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
  type ChangeRequest,
  decodeChangeOutcome,
  encodeChangeOutcome,
  encodeChangeRequest,
} from "./request_codec.ts";
import type { Region } from "../region/region.ts";
import type { NodeContext } from "../context/node_context.ts";
import { type TimedCall, Waiters } from "../common/waiters.ts";
import { requestFailure } from "../common/member_names.ts";

/** Errors after which an idempotent change is repeated. */
const RETRYABLE = new Set(["NOT_LEADER", "CHANGE_IN_PROGRESS", "DROPPED", "OUTCOME_UNKNOWN"]);

/** A caller's request to a region. */
export interface Call extends TimedCall {
  readonly region: Region;
}

/** Routes membership changes to the leader, and serves those of other nodes. */
export class MemberForwarding {
  /** Retries waiting for the next tick. */
  readonly retries: Waiters = new Waiters(false);
  readonly #deps: NodeContext;

  constructor(deps: NodeContext) {
    this.#deps = deps;
  }

  /** Submits a membership change to the region's leader. See `Node.addLearner` for errors. */
  async change(call: Omit<Call, "operation">, change: MemberChange): Promise<MemberChangeResult> {
    const named = { ...call, operation: operationOf(change) };
    for (;;) {
      try {
        return await this.#changeAtLeader(named, change);
      } catch (error) {
        // `NotLeaderError` means that nothing was proposed, so a retry on the next leader cannot
        // make the change twice.
        if (!(error instanceof NotLeaderError)) throw error;
      }
      await this.#nextTick(named);
    }
  }

  /** Implements `Node.transferLeader`. */
  async transfer(call: Call, to: PeerId): Promise<void> {
    const { region, signal } = call;
    const { peer, regionId } = region;
    throwIfCancelled(call.operation, signal);
    let isInDoubt = false;
    try {
      while (peer.leader !== to) {
        try {
          await this.#changeAtLeader(call, { kind: "transfer", peerId: to });
          if (peer.leader === to) return;
          isInDoubt = true;
          this.#checkRunning(region);
          return await this.#deps.transfers.wait({ ...call, regionId, to });
        } catch (error) {
          const isUnanswered = (error as Error).cause instanceof NoResponseError;
          if (!isUnanswered && !(error instanceof NotLeaderError)) throw error;
          if (isUnanswered && peer.leader !== to && peer.status().voters.includes(to)) {
            // A leader of another Raft implementation does not serve the request, so retries alone
            // would time out. It does accept the Raft message.
            region.inbox.push({ type: "transfer-leader", to });
            isInDoubt = true;
          }
          isInDoubt ||= (error as RequestError).mayHaveTakenEffect;
        }
        if (peer.leader !== to) await this.#nextTick(call);
      }
    } catch (error) {
      throw isInDoubt && error instanceof RequestError ? inDoubt(call.operation, error) : error;
    }
  }

  /**
   * Implements `Node.replace`: records the replacement in the log, which is idempotent, and waits
   * until the leader's `MemberMonitor` has completed it.
   */
  async replace(call: Call, member: MemberRecord): Promise<MemberChangeResult> {
    const { region, signal } = call;
    const { peer } = region;
    const { peerId, replaces = 0 } = member;
    throwIfCancelled(call.operation, signal);
    let recordedAt: number | undefined;
    let isInDoubt = false;
    const result = (): MemberChangeResult | undefined => {
      const { voters, learners } = peer.status();
      // A replaced member may stop before it sees the end of the joint configuration. If it
      // insisted on that, it would report its own successful replacement as failed.
      const isOver = region.isStopped ? peer.isRemoved(replaces) : peer.hasLeft(replaces);
      if (!isOver || !voters.includes(peerId)) return undefined;
      return { index: peer.confStateIndex, voters, learners };
    };
    try {
      for (;;) {
        if (result() !== undefined) return result()!;
        if (recordedAt === undefined) {
          try {
            recordedAt = (await this.#changeAtLeader(call, { kind: "add-learner", member })).index;
            isInDoubt = true;
            continue;
          } catch (error) {
            if (!(error instanceof RequestError && RETRYABLE.has(error.code))) throw error;
            isInDoubt ||= error.mayHaveTakenEffect;
          }
        } else if (peer.lastApplied >= recordedAt && !isReplacing(region, peerId, replaces)) {
          const text = `${peer.describe("peer", peerId)} no longer replaces ` +
            `${peer.describe("peer", replaces)}: a later membership change superseded the ` +
            "replacement";
          throw new MembershipError("DROPPED", text, true);
        }
        await this.#nextTick(call);
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      const completed = result();
      if (completed !== undefined) return completed;
      throw isInDoubt ? inDoubt(call.operation, error) : error;
    }
  }

  /** Waits for the next tick. Throws an error without effect if the call must end instead. */
  async #nextTick(call: Call): Promise<void> {
    this.#checkRunning(call.region);
    if (this.#deps.clock.now() >= call.deadline) throw new TimedOutError(call.operation, false);
    await this.retries.wait(call);
    this.#checkRunning(call.region);
  }

  #checkRunning(region: Region): void {
    if (this.#deps.shutdown.hasBegun) throw new StoppedError(false);
    if (this.#deps.regions.get(region.regionId) !== region) {
      throw new UnknownRegionError(region.regionId);
    }
  }

  /**
   * Handles a change that another node forwarded. Only members may change the membership.
   *
   * @throws NodeRequestError if the region is not hosted here.
   */
  async respond(fromNodeId: number, request: ChangeRequest): Promise<Uint8Array> {
    const region = this.#deps.regions.get(request.regionId);
    if (region === undefined || this.#deps.shutdown.hasBegun) {
      throw new NodeRequestError(`region ${request.regionId} is not hosted here`);
    }
    const { members, clock, accepted } = this.#deps;
    if (!members.hasMemberOn(region.peer, fromNodeId)) {
      const text = `${region.peer.describe("node", fromNodeId)} is not a member` +
        `${this.#deps.names.ofRegion(region.regionId)}`;
      return encodeChangeOutcome(new MembershipError("NOT_ACCEPTED", text, false));
    }
    try {
      const deadline = clock.now() + request.timeoutMs;
      const call = { operation: operationOf(request.change), region, deadline };
      // The caller then repeats the request until it reaches this node's successor.
      if (accepted.isDraining) throw new NotLeaderError(0, 0);
      return encodeChangeOutcome(
        await accepted.run(() => this.#changeLocally(call, request.change)),
      );
    } catch (error) {
      if (error instanceof RequestError) return encodeChangeOutcome(error);
      throw error;
    }
  }

  async #changeAtLeader(call: Call, change: MemberChange): Promise<MemberChangeResult> {
    const { operation, region, signal } = call;
    // A sent request cannot be withdrawn. Yield first, or a caller that aborts right after the call
    // would still have its change made.
    if (signal !== undefined) await undefined;
    throwIfCancelled(operation, signal);
    this.#checkRunning(region);
    const { leader, state } = region.peer;
    if (state === "leader") return await this.#changeLocally(call, change);
    // The next leader would take a forwarded promotion for the operator's.
    const isOwn = change.kind === "upgrade" || (change.kind === "promote" && change.isAutomatic);
    if (isOwn || change.precondition !== undefined) {
      throw new MembershipError("DROPPED", "the leader changed before it made the change", false);
    }
    const nodeId = this.#deps.members.nodeOf(region.peer, leader);
    if (nodeId === 0) throw new NotLeaderError(leader, 0);
    const response = this.#forward(nodeId, call, change);
    return await cancellable(operation, response, signal, () => true);
  }

  #changeLocally(call: Call, change: MemberChange): Promise<MemberChangeResult> {
    const { operation, region: { peer, inbox }, deadline, signal } = call;
    const members = () => this.#deps.members.recordsWith(peer, change);
    return inbox.request<MemberChangeResult>(operation, signal, (caller) => {
      const known = this.#deps.members.records(peer);
      const request = new MemberChangeRequest(change, members, deadline, caller, known);
      inbox.push({ type: "change-members", request });
      return request;
    });
  }

  async #forward(nodeId: number, call: Call, change: MemberChange): Promise<MemberChangeResult> {
    const { transport, clock } = this.#deps;
    const { region: { regionId }, deadline } = call;
    const timeoutMs = Math.max(1, Math.ceil(deadline - clock.now()));
    const request = encodeChangeRequest({ regionId, change, timeoutMs });
    try {
      return decodeChangeOutcome(await transport.request(nodeId, request, timeoutMs));
    } catch (error) {
      if (!(error instanceof NoResponseError || error instanceof NodeRequestError)) throw error;
      if (error instanceof NoResponseError && !error.mayHaveArrived) {
        throw Object.assign(new NotLeaderError(0, 0), { cause: error });
      }
      const leader = this.#deps.names.describer(regionId)("node", nodeId);
      const text =
        `the ${operationOf(change)} was sent to the leader on ${leader}, but no response ` +
        `arrived: ${requestFailure(leader, error)}`;
      throw new MembershipError("OUTCOME_UNKNOWN", text, true, { cause: error });
    }
  }
}

/** Returns whether a member is still to replace a voter, or the two are being swapped. */
function isReplacing({ peer }: Region, peerId: PeerId, replaces: PeerId): boolean {
  return peer.recordOf(peerId)?.replaces === replaces ||
    (peer.isRemoved(replaces) && peer.status().voters.includes(peerId));
}
