/**
 * Changes of members on any member: one that does not lead asks the leader, apart from Raft's messages,
 * and the leader answers once it has applied the change.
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
  encodeStanding,
  type Standing,
} from "./request_codec.ts";
import type { Region } from "../region/region.ts";
import type { NodeMembers } from "../region/node_members.ts";
import type { SharedParts } from "../region/node_context.ts";

/** What forwarding is made of. */
export interface MemberForwardingParts extends SharedParts {
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
}

/** Takes changes of members to whoever leads. */
export class MemberForwarding {
  readonly #parts: MemberForwardingParts;
  /** Those who wait for the next tick. */
  #waiting: (() => void)[] = [];
  #stopped = false;

  constructor(parts: MemberForwardingParts) {
    this.#parts = parts;
  }

  /** Nothing is tried again from here on. */
  stop(): void {
    this.#stopped = true;
    this.tick();
  }

  /** A tick has passed: what waits is tried again. */
  tick(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /**
   * Changes the members of a region, wherever its leader is.
   *
   * @param isPatient whether it waits for a learner to catch up, and for another change to end.
   * @throws by rejection, as `Node.addLearner`.
   */
  async change(
    region: Region,
    change: MemberChange,
    deadline: number,
    isPatient = false,
  ): Promise<MemberChangeResult> {
    const { clock } = this.#parts;
    for (;;) {
      try {
        return await this.#changeAtLeader(region, change, deadline);
      } catch (error) {
        // Whoever leads next may take it.
        const leads = !(error instanceof NotLeaderError);
        if (leads && !(isPatient && passes(error))) throw error;
        if (this.#stopped) throw new StoppedError(false);
        if (clock.now() >= deadline) {
          throw leads ? error : new TimedOutError("change of members", false);
        }
      }
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  /**
   * Answers what another node asks. Only a member may change the members, and ask of others than
   * itself.
   *
   * @throws NodeRequestError by rejection.
   */
  async respond(fromNodeId: number, bytes: Uint8Array): Promise<Uint8Array> {
    const request = decodeMemberRequest(bytes);
    const region = this.#parts.regions.get(request.regionId);
    if (region === undefined || this.#stopped) {
      throw new NodeRequestError(`region ${request.regionId} is not hosted here`);
    }
    const { members, clock } = this.#parts;
    const isMember = members.list(region.peer).some(({ nodeId }) => nodeId === fromNodeId);
    if (request.ask === "standing") {
      const nodeId = members.nodeOf(region.peer, request.peerId);
      if (!isMember && nodeId !== 0 && nodeId !== fromNodeId) {
        throw new NodeRequestError(`node ${fromNodeId} may not ask of peer ${request.peerId}`);
      }
      if (nodeId === fromNodeId) members.moved(region.peer, request.peerId, request.address);
      const role = standingOf(region, request.peerId);
      return encodeStanding({ role, members: members.records(region.peer) });
    }
    if (!isMember) {
      const text = `node ${fromNodeId} is no member of region ${region.regionId}`;
      return encodeChangeOutcome(new MembershipError("NOT_TAKEN", text, false));
    }
    try {
      const deadline = clock.now() + request.deadlineMs;
      return encodeChangeOutcome(await this.#changeHere(region, request.change, deadline));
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
    const { leader, state } = region.peer;
    if (state === "leader") return await this.#changeHere(region, change, deadline);
    const nodeId = this.#parts.members.nodeOf(region.peer, leader);
    if (nodeId === 0) throw new NotLeaderError(leader, 0);
    return await this.#ask(nodeId, region, change, deadline);
  }

  #changeHere(
    region: Region,
    change: MemberChange,
    deadline: number,
  ): Promise<MemberChangeResult> {
    const members = this.#parts.members.prepare(region.peer, change);
    return new Promise((resolve, reject) => {
      const request = new MemberChangeRequest(change, members, deadline, { resolve, reject });
      region.inbox.push({ type: "change-members", request });
    });
  }

  async #ask(
    nodeId: number,
    region: Region,
    change: MemberChange,
    deadline: number,
  ): Promise<MemberChangeResult> {
    const { transport, clock } = this.#parts;
    const { regionId } = region;
    const deadlineMs = Math.max(1, Math.ceil(deadline - clock.now()));
    const request = encodeMemberRequest({ ask: "change", regionId, change, deadlineMs });
    try {
      return decodeChangeOutcome(await transport.request(nodeId, request, deadlineMs));
    } catch (error) {
      if (!(error instanceof NoResponseError || error instanceof NodeRequestError)) throw error;
      if (error instanceof NoResponseError && !error.mayHaveArrived) throw new NotLeaderError(0, 0);
      const text =
        `the leader on node ${nodeId} was asked to change the members, and its response ` +
        `did not come: ${error.message}`;
      throw new MembershipError("OUTCOME_UNKNOWN", text, true, { cause: error });
    }
  }
}

/** Whether a change fails for a reason that passes. */
function passes(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === "NOT_CAUGHT_UP" || code === "CHANGE_UNDER_WAY";
}

function standingOf({ peer }: Region, peerId: number): Standing["role"] {
  const { voters, learners } = peer.status();
  if (peer.hasLeft(peerId)) return "removed";
  if (voters.includes(peerId) || peer.isRemoved(peerId)) return "voter";
  return learners.includes(peerId) ? "learner" : "none";
}
