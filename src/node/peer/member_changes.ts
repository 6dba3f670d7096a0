/**
 * Validates, proposes and tracks membership changes on the leader, one at a time (thesis §4.1), and
 * queues requested leadership transfers, on which `leadership/policy.ts` decides.
 *
 * A request that cannot start yet is queued and validated again after every batch of events. It has
 * no effect and blocks nothing while it waits. A leader that is to be removed transfers
 * leadership first and answers `NOT_LEADER`, so that the caller repeats the request on its
 * successor.
 *
 * @module
 */

import { ConfChangeContext } from "../../proto/generated/raft.ts";
import {
  type ConfChange,
  ConfChangeError,
  type ConfChangeSingle,
  type ConfChangeV2,
  type ConfState,
  majorityOf,
  type Message,
  NO_PEER,
  type PeerId,
  ProposalDroppedError,
  type RaftLogEntry,
  type Status,
} from "../../raft/mod.ts";
import type { MemberList, MemberRecord } from "../../base/members.ts";
import { MembershipError, NotLeaderError, type RequestError } from "../contract/errors.ts";
import type {
  MemberChange,
  MemberChangeRequest,
  PeerEffects,
  RepairRequest,
} from "../contract/events.ts";
import { isSameReplica } from "../common/member_list.ts";
import { afterRequest } from "../common/repairs.ts";
import { NO_VERSIONS, supports } from "../common/versions.ts";
import type { CallerQueue, ErrorOf, PeerContext } from "./context.ts";
import type { CatchUp, LeadershipPolicy } from "./leadership/policy.ts";
import type { Describe } from "../common/member_names.ts";

/**
 * Number of committed entries that a learner may lack and be promoted immediately. One that lacks
 * more has an election timeout to acknowledge those committed before the request (thesis §4.2.1).
 */
export const PROMOTION_LAG_MAX = 1_024;

/** Changes that run in the background, which must not fail a caller's change. */
const BACKGROUND_CHANGES: readonly unknown[] = ["update", "upgrade", "repair"];

/** A change that is written to the log. */
type LoggedChange = Exclude<MemberChange, { kind: "transfer" }>;

/** Why a request fails, or `wait` if it stays queued, or undefined if it goes ahead. */
type Outcome = RequestError | "wait" | undefined;

/** A request that has not been proposed. */
interface Queued {
  readonly request: MemberChangeRequest;
  /** Set once the request waits for a peer to catch up. */
  catchUp?: CatchUp;
  /** The voter that takes over if the request removes the leader. 0 if there is none. */
  successor?: PeerId;
  /** Whether the request has started a leadership transfer. */
  hasTransferred: boolean;
}

/** Returns the name of a change for error messages. */
export function operationOf({ kind }: MemberChange): string {
  if (kind === "repair") return "rebuild";
  return kind === "transfer" ? "leadership transfer" : "membership change";
}

interface Pending {
  readonly request: MemberChangeRequest;
  /** Index and term of the change's entry. */
  readonly index: number;
  readonly term: number;
  applied: boolean;
}

/** Tracks the leader's membership changes and leadership transfers. */
export class MemberChanges implements CallerQueue<MemberChangeRequest> {
  readonly #deps: PeerContext;
  readonly #leadership: LeadershipPolicy;
  readonly #queued = new Set<Queued>();
  #pending: Pending | undefined;
  /** Sequence number of the latest proposed change. */
  #sequence = 0;

  constructor(deps: PeerContext, leadership: LeadershipPolicy) {
    this.#leadership = leadership;
    this.#deps = deps;
  }

  /** Whether a caller waits for a change. */
  get isPending(): boolean {
    return this.#pending !== undefined || this.#queued.size > 0;
  }

  /** Queues a request for the next `advance`. */
  add(request: MemberChangeRequest): void {
    this.#queued.add({ request, hasTransferred: false });
  }

  /** Notes a message that this replica received as the leader. */
  received({ type, from }: Message): void {
    if (type !== "append-response" && type !== "heartbeat-response") return;
    if (this.#queued.size === 0) return;
    for (const { catchUp } of this.#queued) {
      if (catchUp?.peerId === from) catchUp.hasResponded = true;
    }
  }

  /** Starts, completes or rejects the queued requests that need not wait any longer. */
  advance(effects: PeerEffects): void {
    if (this.#queued.size === 0) return;
    for (const queued of this.#queued) {
      const outcome = this.#advance(queued, this.#deps.core.status(), effects);
      if (outcome === "wait") continue;
      this.#queued.delete(queued);
      if (outcome !== undefined) reject(queued.request, outcome, effects);
    }
  }

  #advance(queued: Queued, status: Status, effects: PeerEffects): Outcome {
    const { peer, nodeOf, describe } = this.#deps;
    const { request, request: { change } } = queued;
    const { id, softState: { leader, role }, confState, hardState, leadTransferee } = status;
    if (change.precondition?.() === false) {
      return new MembershipError("DROPPED", "the members or the leader changed meanwhile", false);
    }
    const isDone = change.kind === "transfer"
      ? leader === change.peerId
      : role === "leader" && change.kind === "add-learner" && this.#isRecorded(change, confState);
    if (isDone) {
      effects.changed.push({ request, index: Math.max(1, hardState.commitIndex), confState });
      return undefined;
    }
    if (queued.hasTransferred) {
      if (leader === NO_PEER || leadTransferee !== NO_PEER) return "wait";
      if (change.kind === "transfer") {
        const text = `${describe("peer", change.peerId)} did not take over: ` +
          `${describe("peer", leader)} is the leader`;
        return new MembershipError("CANNOT_LEAD", text, true);
      }
    }
    if (role !== "leader") return new NotLeaderError(leader, nodeOf(leader));
    if (change.kind === "transfer") {
      return this.#rejectTarget(change.peerId, status) ??
        this.#transfer(queued, change.peerId, status, effects);
    }
    if (BACKGROUND_CHANGES.includes(this.#pending?.request.change.kind)) {
      // Restart the catch-up period. Otherwise the background change could use it up, and a healthy
      // peer would be rejected as too slow.
      queued.catchUp = undefined;
      return "wait";
    }
    if (leadTransferee !== NO_PEER || !peer.hasAppliedTerm) return "wait";
    // A joining member starts from a snapshot, and only the complete log shows that a region is
    // new. If it joined now, it would not hold commands back until the first version is recorded.
    if (change.kind !== "upgrade" && peer.awaitsVersion) return "wait";
    const obstacle = this.#rejection(queued, change, status);
    if (obstacle !== undefined) return obstacle;
    const removed = change.kind === "swap"
      ? change.removed
      : change.kind === "remove" && change.peerId;
    const successor = queued.successor ??= removed === id ? peer.successor : NO_PEER;
    // A leader that removes itself leaves the region without one until an election, so transfer
    // first. If no voter takes over, it removes itself anyway.
    if (!queued.hasTransferred && confState.voters.includes(successor)) {
      if (this.#transfer(queued, successor, status, effects) === "wait") return "wait";
      // The successor may just have failed. Giving up now would cost an election although another
      // voter could take over.
      queued.successor = peer.successor;
      if (queued.successor !== successor && queued.successor !== NO_PEER) return "wait";
    }
    return this.#propose(request, change, status);
  }

  /** Returns whether a request repeats a replacement that is already recorded or complete. */
  #isRecorded({ member }: { member: MemberRecord }, confState: ConfState): boolean {
    const { peerId, replaces } = member;
    if (replaces === undefined || !this.#isSameMember(member)) return false;
    const { peer } = this.#deps;
    if (confState.voters.includes(peerId)) return peer.isRemoved(replaces);
    return peer.recordOf(peerId)?.replaces === replaces;
  }

  #isSameMember({ peerId, nodeId, address }: MemberRecord): boolean {
    const record = this.#deps.peer.recordOf(peerId);
    if (record?.nodeId !== nodeId) return false;
    return address === undefined || record.address === undefined || address === record.address;
  }

  #rejectTarget(peerId: PeerId, { confState }: Status): RequestError | undefined {
    const { describe } = this.#deps;
    if (confState.learners.includes(peerId)) return cannotLead(describe, peerId, "is a learner");
    return confState.voters.includes(peerId) ? undefined : unknownPeer(describe, peerId);
  }

  /** Asks the leadership policy for a transfer. */
  #transfer(queued: Queued, to: PeerId, status: Status, effects: PeerEffects): Outcome {
    if (queued.catchUp?.peerId !== to) this.#leadership.ping(to, effects);
    const cause = queued.request.change.kind === "transfer" ? "request" : "removal";
    const verdict = this.#leadership.transferOnceCaughtUp(catchUpOf(queued, to, status), cause);
    if (verdict === "started") queued.hasTransferred = true;
    return typeof verdict === "string"
      ? "wait"
      : cannotLead(this.#deps.describe, to, verdict.problem);
  }

  #propose(request: MemberChangeRequest, change: LoggedChange, status: Status): Outcome {
    const repairs = change.kind === "repair" ? this.#repairs(change.request, status) : undefined;
    if (repairs instanceof MembershipError) return repairs;
    const { id, epoch, core, peer } = this.#deps;
    const context = ConfChangeContext.encode({
      proposer: id,
      epoch,
      sequence: ++this.#sequence,
      members: request.members(),
      repairs,
      ...(change.kind === "upgrade" && { versions: change.versions, isFinal: change.isFinal }),
    });
    try {
      core.proposeConfChange(encode(change, status, peer.members, context));
    } catch (error) {
      if (!(error instanceof ProposalDroppedError || error instanceof ConfChangeError)) throw error;
      return new MembershipError("NOT_ACCEPTED", error.message, false);
    }
    const [{ type, index, term }] = core.logEntries(status.lastIndex + 1, 0);
    // The core replaces a change that it does not accept with an empty entry. Tracking that entry
    // would report success for a change that was never made.
    if (type === "normal") {
      const text = "the leader did not accept the change: an earlier change may still be pending";
      return new MembershipError("CHANGE_IN_PROGRESS", text, false);
    }
    this.#pending = { request, index, term, applied: false };
    return undefined;
  }

  #repairs(request: RepairRequest, { id, confState, progress, firstIndex, lastIndex }: Status) {
    return afterRequest(this.#deps.peer.members, request, {
      ...confState,
      index: lastIndex + 1,
      leader: id,
      describe: this.#deps.describe,
      isAlive: (peerId) => peerId === id || this.#deps.peer.isAlive(peerId),
      needsSnapshot: (peerId) => {
        const { state, nextIndex } = progress!.get(peerId)!;
        return state === "snapshot" || nextIndex < firstIndex;
      },
    });
  }

  /** Completes the pending change once applied, or rejects it if its entry is gone. */
  settleApplied(entries: readonly RaftLogEntry[], effects: PeerEffects): void {
    const pending = this.#pending;
    if (pending === undefined) return;
    if (!pending.applied) {
      // A new leader's log may end before the change's index, so waiting for that index could hang.
      // An entry of a later term also settles it, because the change cannot follow one.
      const entry = entries.find(({ index, term }) =>
        index >= pending.index || term > pending.term
      );
      if (entry === undefined) return;
      if (entry.index !== pending.index || entry.term !== pending.term) {
        this.#pending = undefined;
        return reject(pending.request, lostChange(entry.index > pending.index), effects);
      }
      pending.applied = true;
    }
    const { confState } = this.#deps.core.status();
    // If the change completed while the configuration is still joint, the caller could stop a voter
    // that the outgoing quorum needs.
    if (confState.votersOutgoing.length > 0) return;
    this.#pending = undefined;
    effects.changed.push({ request: pending.request, index: pending.index, confState });
  }

  /** Counts a tick. */
  tick(effects: PeerEffects): void {
    if (!this.isPending) return;
    for (const { catchUp } of this.#queued) if (catchUp !== undefined) catchUp.ticks++;
    this.#leadership.repeatTransfer(effects);
  }

  pending(): MemberChangeRequest[] {
    return [...this.#queued, this.#pending].flatMap((it) => it?.request ?? []);
  }

  reject(requests: readonly MemberChangeRequest[], errorOf: ErrorOf, effects: PeerEffects): void {
    for (const queued of this.#queued) {
      const { request, hasTransferred } = queued;
      if (!requests.includes(request)) continue;
      this.#queued.delete(queued);
      const hasBegun = request.change.kind === "transfer" && hasTransferred;
      reject(request, errorOf(operationOf(request.change), hasBegun), effects);
    }
    const request = this.#pending?.request;
    if (request === undefined || !requests.includes(request)) return;
    this.#pending = undefined;
    reject(request, errorOf(operationOf(request.change), true), effects);
  }

  #rejection(queued: Queued, change: LoggedChange, status: Status): Outcome {
    const { describe } = this.#deps;
    const { confState } = status;
    if (this.#pending !== undefined || confState.votersOutgoing.length > 0) {
      return new MembershipError(
        "CHANGE_IN_PROGRESS",
        "another membership change is in progress",
        false,
      );
    }
    const { records } = this.#deps.peer.members;
    const listed = records.length > 0 ? records : queued.request.known;
    switch (change.kind) {
      case "add-learner":
        return this.#rejectAdding(change.member, confState) ??
          rejectNamesake(change.member, listed, change.succeeds);
      case "update":
        return isMember(change.member.peerId, confState)
          ? rejectNamesake({ peerId: change.member.peerId, name: change.member.name }, listed)
          : unknownPeer(describe, change.member.peerId);
      case "upgrade":
        // A member that was added or has published other versions since the poll has not confirmed
        // these. The upgrade could lock it out.
        return change.confStateIndex === this.#deps.peer.confStateIndex
          ? undefined
          : new MembershipError("DROPPED", "the members changed during the upgrade", false);
      case "repair":
        return undefined;
      case "promote":
        return rejectReplacement(describe, change.peerId, records, confState) ??
          this.#rejectPromotion(queued, change.peerId, status) ??
          this.#rejectGrowth(queued, status, change.isAutomatic);
      case "remove":
        return this.#rejectRemoval(change.peerId, change.force, status);
      case "swap":
        return rejectReplacing(describe, change.removed, confState) ??
          (queued.successor !== undefined &&
              confState.learners.includes(change.promoted)
            // The learner had caught up, and the request now waits for this leader's successor.
            // Checking the learner again would restart that wait, because both use `catchUp`.
            ? undefined
            : this.#rejectPromotion(queued, change.promoted, status));
    }
  }

  #rejectAdding(member: MemberRecord, confState: ConfState): RequestError | undefined {
    const { describe } = this.#deps;
    const { peerId, nodeId, replaces } = member;
    if (
      replaces !== undefined && confState.learners.includes(peerId) && this.#isSameMember(member)
    ) {
      return rejectReplacing(describe, replaces, confState);
    }
    if (this.#deps.peer.isRemoved(peerId)) {
      const text = `${describe("peer", peerId)} was removed, and its ID cannot be reused`;
      return new MembershipError("PEER_ID_USED", text, false);
    }
    const members = [...confState.voters, ...confState.learners];
    if (members.includes(peerId)) {
      return new MembershipError(
        "ALREADY_MEMBER",
        `${describe("peer", peerId)} is already a member`,
        false,
      );
    }
    const other = members.find((id) => this.#deps.nodeOf(id) === nodeId);
    if (other === undefined) return rejectReplacing(describe, replaces, confState);
    const text = `${describe("node", nodeId)} already hosts ${describe("peer", other)} of this ` +
      "region";
    return new MembershipError("ALREADY_MEMBER", text, false);
  }

  #rejectPromotion(queued: Queued, peerId: PeerId, status: Status): Outcome {
    const { peer, electionTick, describe } = this.#deps;
    const { confState, progress, hardState } = status;
    if (!confState.learners.includes(peerId)) {
      return confState.voters.includes(peerId)
        ? new MembershipError(
          "NOT_A_LEARNER",
          `${describe("peer", peerId)} is already a voter`,
          false,
        )
        : unknownPeer(describe, peerId);
    }
    const { state, matchIndex } = progress!.get(peerId)!;
    const lag = hardState.commitIndex - matchIndex;
    let problem = `is ${lag} committed entries behind: retry when it has caught up`;
    if (this.#deps.followers.of(peerId).contact === "none") {
      problem = "has not responded: start it, and check its address";
    } else if (!peer.isAlive(peerId)) {
      problem = "has stopped responding: check that it is running and reachable";
    } else if (state !== "snapshot") {
      const { index, ticks } = catchUpOf(queued, peerId, status);
      const isCaughtUp = lag <= PROMOTION_LAG_MAX || matchIndex >= index;
      const { versions = NO_VERSIONS } = peer.recordOf(peerId) ?? {};
      // A learner acknowledges entries before it finds that it is too old to apply them. Promoting
      // it on its progress alone could add a voter that is about to stop.
      if (!supports(versions, peer.agreedVersions)) {
        problem = "is not known to support the cluster's version: upgrade it";
      } else if (isCaughtUp) {
        if (state === "replicate") return undefined;
        problem = "does not accept the latest entries: check its log and its connection";
      }
      if (ticks < electionTick) return "wait";
    }
    const text = `${describe("peer", peerId)} cannot be promoted because it ${problem}`;
    return new MembershipError("NOT_CAUGHT_UP", text, false);
  }

  /**
   * A further voter can raise the quorum. An operator's promotion needs a live majority of the new
   * voters. An automatic one needs all of them, because no operator has weighed the risk.
   */
  #rejectGrowth(
    { catchUp }: Queued,
    { id, confState, progress }: Status,
    isAutomatic = false,
  ): Outcome {
    const { peer, electionTick, describe } = this.#deps;
    // A voter counts as alive for a while after it stops. Require the latest commit too, or the
    // quorum could grow just after a voter has failed.
    const silent = confState.voters.filter((voter) =>
      voter !== id && !(peer.isAlive(voter) && progress!.get(voter)!.matchIndex >= catchUp!.index)
    );
    const size = confState.voters.length + 1;
    if (size - silent.length >= (isAutomatic ? size : majorityOf(size))) return undefined;
    if (silent.some((voter) => peer.isAlive(voter)) && catchUp!.ticks < electionTick) return "wait";
    const text = `${describe("peer", catchUp!.peerId)} cannot be promoted while ` +
      `${describe("peer", silent[0])} does not respond: start, remove or replace that voter`;
    return new MembershipError("QUORUM_AT_RISK", text, false);
  }

  /** A removal must leave at least one voter and, unless forced, an active quorum. */
  #rejectRemoval(
    peerId: PeerId,
    force: boolean,
    { id, confState }: Status,
  ): RequestError | undefined {
    const { describe } = this.#deps;
    if (confState.learners.includes(peerId)) return undefined;
    if (!confState.voters.includes(peerId)) return unknownPeer(describe, peerId);
    const left = confState.voters.filter((voter) => voter !== peerId);
    if (left.length === 0) {
      return new MembershipError(
        "LAST_VOTER",
        `${describe("peer", peerId)} is the last voter`,
        false,
      );
    }
    const alive = left.filter((voter) => voter === id || this.#deps.peer.isAlive(voter));
    const quorum = majorityOf(left.length);
    if (force || alive.length >= quorum) return undefined;
    return new MembershipError(
      "QUORUM_AT_RISK",
      `removing ${describe("peer", peerId)} would leave only ${alive.length} of the ${quorum} ` +
        "active voters needed for a quorum",
      false,
    );
  }
}

/** Returns a request's wait for a peer, which begins with the first call. */
function catchUpOf(queued: Queued, peerId: PeerId, { hardState }: Status) {
  if (queued.catchUp?.peerId === peerId) return queued.catchUp;
  const index = hardState.commitIndex;
  return queued.catchUp = { peerId, index, ticks: 0, hasResponded: false };
}

/** A snapshot does not show whether it contains a change. */
function lostChange(isInSnapshot: boolean): MembershipError {
  const text = "the leader changed, and a snapshot replaced the change: check the member list";
  return isInSnapshot
    ? new MembershipError("OUTCOME_UNKNOWN", text, true)
    : new MembershipError("DROPPED", "the change was lost when the leader changed", false);
}

function cannotLead(describe: Describe, peerId: PeerId, problem: string): MembershipError {
  const text = `${describe("peer", peerId)} cannot become the leader because it ${problem}: ` +
    "choose another voter";
  return new MembershipError("CANNOT_LEAD", text, false);
}

function unknownPeer(describe: Describe, peerId: PeerId): MembershipError {
  return new MembershipError("UNKNOWN_PEER", `${describe("peer", peerId)} is not a member`, false);
}

function rejectReplacing(
  describe: Describe,
  peerId: PeerId | undefined,
  { voters }: ConfState,
): RequestError | undefined {
  if (peerId === undefined || voters.includes(peerId)) return undefined;
  return new MembershipError(
    "UNKNOWN_PEER",
    `cannot replace ${describe("peer", peerId)}: it is not a voter`,
    false,
  );
}

/** Only a voter and its replacement may be the same replica, or admission would be ambiguous. */
function rejectNamesake(
  member: Omit<MemberRecord, "nodeId">,
  records: readonly MemberRecord[],
  succeeds?: PeerId,
): RequestError | undefined {
  const own = records.find(({ peerId }) => peerId === member.peerId);
  const { name = own?.name, address = own?.address, replaces = own?.replaces } = member;
  const isUnchanged = own !== undefined && name === own.name && replaces === own.replaces;
  // Only named replicas are admitted by name or address. Among numbered members, a shared address
  // is not ambiguous, and this check would refuse a valid change.
  if (isUnchanged || records.every(({ name }) => name === undefined)) return undefined;
  const others = [member.peerId, replaces, succeeds, heirOf(replaces, records)];
  const namesake = records.find((record) =>
    !others.includes(record.peerId) && isSameReplica(record, { name, address })
  );
  if (namesake === undefined) return undefined;
  const shared = name && namesake.name ? `name "${name}"` : `address ${namesake.address}`;
  const text = `the member with ID ${namesake.peerId} already has the ${shared}`;
  return new MembershipError("ALREADY_MEMBER", text, false);
}

/** A replacement votes only in place of its voter. */
function rejectReplacement(
  describe: Describe,
  peerId: PeerId,
  records: readonly MemberRecord[],
  { voters }: ConfState,
): RequestError | undefined {
  const replaces = records.find((record) => record.peerId === peerId)?.replaces ?? NO_PEER;
  if (!voters.includes(replaces)) return undefined;
  const text = `${describe("peer", peerId)} needs no promotion: it replaces ` +
    `${describe("peer", replaces)} as soon as it can`;
  return new MembershipError("CHANGE_IN_PROGRESS", text, false);
}

function isMember(peerId: PeerId, { voters, learners }: ConfState): boolean {
  return voters.includes(peerId) || learners.includes(peerId);
}

/** Returns the learner that replaces a voter as the same replica. It would keep the name in use. */
function heirOf(peerId: PeerId | undefined, records: readonly MemberRecord[]): PeerId | undefined {
  const voter = records.find((record) => record.peerId === peerId);
  if (voter?.name === undefined) return undefined;
  return records.find((record) => record.replaces === peerId && isSameReplica(record, voter))
    ?.peerId;
}

function encode(
  change: LoggedChange,
  { id, confState: { learners } }: Status,
  { records }: MemberList,
  context: Uint8Array,
): ConfChange | ConfChangeV2 {
  /** Returns one step, or else the step and a removal through joint consensus. */
  const removing = (removed: PeerId | undefined, step: ConfChangeSingle) =>
    removed === undefined ? { ...step, context } : {
      transition: "auto" as const,
      changes: [{ type: "remove-node" as const, peerId: removed }, step],
      context,
    };
  switch (change.kind) {
    case "add-learner": {
      const { peerId, replaces } = change.member;
      const heir = heirOf(replaces, records);
      const superseded = heir === peerId ? undefined : heir;
      return removing(change.succeeds ?? superseded, { type: "add-learner", peerId });
    }
    case "update":
    case "repair":
    case "upgrade": {
      // A no-op conf change that carries the context: it re-adds a member in its current role.
      const peerId = change.kind === "update" ? change.member.peerId : id;
      return { type: learners.includes(peerId) ? "add-learner" : "add-node", peerId, context };
    }
    case "promote":
      return { type: "add-node", peerId: change.peerId, context };
    case "remove":
      return removing(heirOf(change.peerId, records), {
        type: "remove-node",
        peerId: change.peerId,
      });
    case "swap":
      return removing(change.removed, { type: "add-node", peerId: change.promoted });
  }
}

function reject(request: MemberChangeRequest, error: RequestError, effects: PeerEffects): void {
  effects.rejected.push({ request, error });
}
