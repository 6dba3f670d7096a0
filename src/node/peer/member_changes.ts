/**
 * Validates, proposes and tracks membership changes on the leader, one at a time (thesis §4.1).
 *
 * @module
 */

import {
  type ConfChange,
  ConfChangeError,
  type ConfChangeV2,
  type ConfState,
  decodeConfChange,
  type MemberList,
  type MemberRecord,
  type PeerId,
  ProposalDroppedError,
  type RaftLogEntry,
  type Status,
} from "../../raft/mod.ts";
import {
  MembershipError,
  NotLeaderError,
  type RequestError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";
import type { MemberChange, MemberChangeRequest, PeerEffects } from "../contract/events.ts";
import { decodeChangeContext, encodeChangeContext } from "../common/member_list.ts";

/** Maximum number of entries by which a learner may lag the leader when it is promoted. */
export const PROMOTION_LAG_MAX = 1_024;

/** The subset of the Raft core that membership changes need. */
export interface ChangeCore {
  status(): Status;
  proposeConfChange(change: ConfChange | ConfChangeV2): void;
}

/** Peer information used to validate membership changes. */
export interface KnownPeers {
  /** Returns the node that hosts a peer, or 0 if unknown. */
  nodeOf(peerId: PeerId): number;
  /** Returns whether a peer was recently active. */
  isAlive(peerId: PeerId): boolean;
  /** Returns the replicated member list. */
  list(): MemberList;
}

interface Pending {
  readonly request: MemberChangeRequest;
  readonly sequence: number;
  /** Log index of the change. 0 until the entry appears in a log write. */
  index: number;
  applied: boolean;
}

/** Tracks the leader's pending membership change. */
export class MemberChanges {
  readonly #peerId: PeerId;
  readonly #epoch: number;
  readonly #core: () => ChangeCore;
  readonly #peers: KnownPeers;
  #pending: Pending | undefined;
  #sequence = 0;

  constructor(
    peerId: PeerId,
    epoch: number,
    core: () => ChangeCore,
    peers: KnownPeers,
  ) {
    this.#peerId = peerId;
    this.#epoch = epoch;
    this.#core = core;
    this.#peers = peers;
  }

  /** Whether a caller waits for a change. */
  get isPending(): boolean {
    return this.#pending !== undefined;
  }

  /** Validates a change, then proposes or rejects it. */
  add(request: MemberChangeRequest, effects: PeerEffects): void {
    const status = this.#core().status();
    const rejection = this.#rejection(request.change, status);
    if (rejection !== undefined) return reject(request, rejection, effects);
    const sequence = ++this.#sequence;
    const context = encodeChangeContext({
      id: [this.#peerId, this.#epoch, sequence],
      members: request.members,
    });
    try {
      const { learners } = status.confState;
      this.#core().proposeConfChange(encode(request.change, learners, context));
    } catch (error) {
      if (!(error instanceof ProposalDroppedError || error instanceof ConfChangeError)) throw error;
      return reject(request, new MembershipError("NOT_ACCEPTED", error.message, false), effects);
    }
    this.#pending = { request, sequence, index: 0, applied: false };
  }

  /** Records the log index of the pending change if it is among the entries being written. */
  appended(entries: readonly RaftLogEntry[]): void {
    const pending = this.#pending;
    if (pending === undefined || pending.index !== 0) return;
    pending.index = entries.find((entry) => this.#isPending(entry))?.index ?? 0;
  }

  /** Rejects the pending change if the core did not append it. Call after processing `Ready`. */
  settleRejected(effects: PeerEffects): void {
    const pending = this.#pending;
    if (pending === undefined || pending.index !== 0) return;
    this.#pending = undefined;
    const text = "the leader did not accept the change: an earlier change may still be pending";
    reject(pending.request, new MembershipError("CHANGE_IN_PROGRESS", text, false), effects);
  }

  /** Completes the pending change once applied, or rejects it if its entry was overwritten. */
  settleApplied(entries: readonly RaftLogEntry[], effects: PeerEffects): void {
    const pending = this.#pending;
    if (pending === undefined) return;
    const entry = entries.find(({ index }) => index === pending.index);
    if (entry !== undefined && !this.#isPending(entry)) {
      this.#pending = undefined;
      const text = "the change was lost when the leader changed";
      return reject(pending.request, new MembershipError("DROPPED", text, false), effects);
    }
    if (entry !== undefined) pending.applied = true;
    if (!pending.applied) return;
    const { confState } = this.#core().status();
    // A joint consensus change completes only when the joint configuration ends.
    if (confState.votersOutgoing.length > 0) return;
    this.#pending = undefined;
    effects.changed.push({ request: pending.request, index: pending.index, confState });
  }

  /** Rejects the pending change if its deadline has passed. */
  expire(now: number, effects: PeerEffects): void {
    if (this.#pending === undefined || this.#pending.request.deadline > now) return;
    reject(this.#pending.request, new TimedOutError("membership change", true), effects);
    this.#pending = undefined;
  }

  /** Rejects the pending change with `StoppedError`. */
  stop(cause: unknown, effects: PeerEffects): void {
    if (this.#pending === undefined) return;
    reject(this.#pending.request, new StoppedError(true, { cause }), effects);
    this.#pending = undefined;
  }

  #isPending(entry: RaftLogEntry): boolean {
    if (entry.type === "normal") return false;
    const { context } = decodeConfChange(entry.type, entry.command);
    const id = decodeChangeContext(context)?.id;
    return id !== undefined && id[0] === this.#peerId && id[1] === this.#epoch &&
      id[2] === this.#pending?.sequence;
  }

  #rejection(change: MemberChange, status: Status): RequestError | undefined {
    const { softState, confState } = status;
    if (softState.role !== "leader") {
      return new NotLeaderError(softState.leader, this.#peers.nodeOf(softState.leader));
    }
    if (this.#pending !== undefined || confState.votersOutgoing.length > 0) {
      return new MembershipError(
        "CHANGE_IN_PROGRESS",
        "another membership change is in progress",
        false,
      );
    }
    switch (change.kind) {
      case "add-learner":
        return this.#rejectAdding(change.member, confState);
      case "update":
        return isMember(change.member.peerId, confState)
          ? undefined
          : unknownPeer(change.member.peerId);
      case "promote":
        return this.#rejectPromotion(change.peerId, status);
      case "remove":
        return this.#rejectRemoval(change.peerId, change.force, status);
      case "swap":
        return rejectReplacing(change.removed, confState) ??
          this.#rejectPromotion(change.promoted, status);
    }
  }

  #rejectAdding(
    { peerId, nodeId, replaces }: MemberRecord,
    confState: ConfState,
  ): RequestError | undefined {
    if (this.#peers.list().removed.includes(peerId)) {
      const text = `peer ${peerId} was removed, and its ID cannot be reused`;
      return new MembershipError("PEER_ID_USED", text, false);
    }
    const members = [...confState.voters, ...confState.learners];
    if (isMember(peerId, confState)) {
      return new MembershipError("ALREADY_MEMBER", `peer ${peerId} is already a member`, false);
    }
    const other = members.find((member) => this.#peers.nodeOf(member) === nodeId);
    if (other === undefined) return rejectReplacing(replaces, confState);
    const text = `node ${nodeId} already hosts peer ${other} of this region`;
    return new MembershipError("ALREADY_MEMBER", text, false);
  }

  #rejectPromotion(
    peerId: PeerId,
    { confState, progress, lastIndex }: Status,
  ): RequestError | undefined {
    if (!confState.learners.includes(peerId)) {
      return confState.voters.includes(peerId)
        ? new MembershipError("NOT_A_LEARNER", `peer ${peerId} is already a voter`, false)
        : unknownPeer(peerId);
    }
    const replica = progress?.get(peerId);
    const lag = lastIndex - (replica?.matchIndex ?? 0);
    const alive = this.#peers.isAlive(peerId);
    if (alive && replica?.state === "replicate" && lag <= PROMOTION_LAG_MAX) {
      return undefined;
    }
    return new MembershipError(
      "NOT_CAUGHT_UP",
      `peer ${peerId} must be at most ${PROMOTION_LAG_MAX} entries behind to be promoted: it is ${lag} ` +
        `behind${alive ? "" : " and inactive"}`,
      false,
    );
  }

  /** A removal must leave at least one voter and, unless forced, an active quorum. */
  #rejectRemoval(
    peerId: PeerId,
    force: boolean,
    { id, confState }: Status,
  ): RequestError | undefined {
    if (confState.learners.includes(peerId)) return undefined;
    if (!confState.voters.includes(peerId)) return unknownPeer(peerId);
    const left = confState.voters.filter((voter) => voter !== peerId);
    if (left.length === 0) {
      return new MembershipError("LAST_VOTER", `peer ${peerId} is the last voter`, false);
    }
    const alive = left.filter((voter) => voter === id || this.#peers.isAlive(voter));
    const quorum = Math.floor(left.length / 2) + 1;
    if (force || alive.length >= quorum) return undefined;
    return new MembershipError(
      "QUORUM_AT_RISK",
      `removing peer ${peerId} would leave only ${alive.length} of the ${quorum} active voters needed for a quorum`,
      false,
    );
  }
}

function unknownPeer(peerId: PeerId): MembershipError {
  return new MembershipError("UNKNOWN_PEER", `peer ${peerId} is not a member`, false);
}

function rejectReplacing(
  peerId: PeerId | undefined,
  { voters }: ConfState,
): RequestError | undefined {
  if (peerId === undefined || voters.includes(peerId)) return undefined;
  return new MembershipError(
    "UNKNOWN_PEER",
    `cannot replace peer ${peerId}: it is not a voter`,
    false,
  );
}

function isMember(peerId: PeerId, { voters, learners }: ConfState): boolean {
  return voters.includes(peerId) || learners.includes(peerId);
}

function encode(
  change: MemberChange,
  learners: readonly PeerId[],
  context: Uint8Array,
): ConfChange | ConfChangeV2 {
  switch (change.kind) {
    case "add-learner":
      return { type: "add-learner", peerId: change.member.peerId, context };
    case "update": {
      // An address update is a no-op conf change: it re-adds the member in its current role.
      const { peerId } = change.member;
      return { type: learners.includes(peerId) ? "add-learner" : "add-node", peerId, context };
    }
    case "promote":
      return { type: "add-node", peerId: change.peerId, context };
    case "remove":
      return { type: "remove-node", peerId: change.peerId, context };
    case "swap":
      return {
        transition: "auto",
        changes: [
          { type: "remove-node", peerId: change.removed },
          { type: "add-node", peerId: change.promoted },
        ],
        context,
      };
  }
}

function reject(request: MemberChangeRequest, error: RequestError, effects: PeerEffects): void {
  effects.rejected.push({ request, error });
}
