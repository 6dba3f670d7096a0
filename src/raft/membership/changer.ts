/**
 * Computes the result of a configuration change (thesis §4.1 for simple changes, §4.3 for joint
 * consensus). The functions are pure and never modify their arguments.
 *
 * @module
 */

import { ConfChangeError, RaftInvariantError } from "../errors.ts";
import type { Progress } from "../replication/tracker.ts";
import { ReplicationState, type WindowLimits } from "../replication/replication_state.ts";
import {
  type ConfChangeSingle,
  type ConfChangeV2,
  type ConfState,
  createConfState,
  type PeerId,
} from "../types.ts";

/** A configuration and the replication states of exactly its peers. */
export interface Membership {
  /** Voters and learners. */
  readonly confState: ConfState;
  /** The leader's view of its peers. */
  readonly progress: Progress;
}

/** Initial replication settings for added peers. */
export interface NewPeers {
  /** The last index of the log: new peers are probed from there. */
  readonly lastIndex: number;
  /** Per-peer in-flight limits. */
  readonly limits: WindowLimits;
}

/**
 * Applies a `ConfChangeV2`. An empty change leaves the joint configuration. Multiple changes, or a
 * joint transition, enter a joint configuration. A single change is applied directly.
 *
 * @throws ConfChangeError if the change is invalid for the configuration.
 */
export function applyChange(from: Membership, change: ConfChangeV2, peers: NewPeers): Membership {
  const { transition, changes } = change;
  if (transition === "auto" && changes.length === 0) return leaveJoint(from);
  if (transition === "auto" && changes.length === 1) return applySimple(from, changes, peers);
  return enterJoint(from, transition !== "joint-explicit", changes, peers);
}

/**
 * Applies changes that alter at most one voter. The old and new quorums then overlap, so no joint
 * configuration is needed (thesis §4.1).
 *
 * @throws ConfChangeError if the configuration is joint, more than one voter changes, or no voter
 * would remain.
 */
export function applySimple(
  from: Membership,
  changes: readonly ConfChangeSingle[],
  peers: NewPeers,
): Membership {
  const draft = new Draft(from);
  if (draft.isJoint()) {
    throw new ConfChangeError("can't apply simple config change in joint config");
  }
  draft.apply(changes, peers);
  if (symmetricDifference(from.confState.voters, draft.incoming) > 1) {
    throw new ConfChangeError("more than one voter changed without entering joint config");
  }
  return draft.finish();
}

/**
 * Enters a joint configuration. The current voters become the outgoing set, and the changes produce
 * the incoming set (thesis §4.3, C_old,new).
 *
 * @throws ConfChangeError if the configuration is joint or empty, or no voter would remain.
 */
export function enterJoint(
  from: Membership,
  autoLeave: boolean,
  changes: readonly ConfChangeSingle[],
  peers: NewPeers,
): Membership {
  const draft = new Draft(from);
  if (draft.isJoint()) throw new ConfChangeError("config is already joint");
  if (draft.incoming.size === 0) {
    throw new ConfChangeError("can't make a zero-voter config joint");
  }
  draft.outgoing = new Set(draft.incoming);
  draft.apply(changes, peers);
  draft.autoLeave = autoLeave;
  return draft.finish();
}

/**
 * Leaves a joint configuration (thesis §4.3, C_new). Peers in `learnersNext` become learners. Other
 * peers that were only outgoing voters are removed.
 *
 * @throws ConfChangeError if the configuration is not joint.
 */
export function leaveJoint(from: Membership): Membership {
  const draft = new Draft(from);
  if (!draft.isJoint()) throw new ConfChangeError("can't leave a non-joint config");
  for (const id of draft.learnersNext) {
    draft.learners.add(id);
    draft.writable(id).isLearner = true;
  }
  draft.learnersNext.clear();
  for (const id of draft.outgoing) {
    if (!draft.incoming.has(id) && !draft.learners.has(id)) draft.progress.delete(id);
  }
  draft.outgoing.clear();
  draft.autoLeave = false;
  return draft.finish();
}

/** A mutable working copy of a configuration and its replication states. */
class Draft {
  readonly incoming: Set<PeerId>;
  outgoing: Set<PeerId>;
  readonly learners: Set<PeerId>;
  readonly learnersNext: Set<PeerId>;
  autoLeave: boolean;
  readonly progress: Map<PeerId, ReplicationState>;

  constructor(from: Membership) {
    checkMembership(from);
    this.incoming = new Set(from.confState.voters);
    this.outgoing = new Set(from.confState.votersOutgoing);
    this.learners = new Set(from.confState.learners);
    this.learnersNext = new Set(from.confState.learnersNext);
    this.autoLeave = from.confState.autoLeave;
    this.progress = new Map();
    for (const [id, state] of from.progress) this.progress.set(id, state.copy());
  }

  isJoint(): boolean {
    return this.outgoing.size > 0;
  }

  writable(id: PeerId): ReplicationState {
    const state = this.progress.get(id);
    if (state === undefined) throw new RaftInvariantError(`no replication state for peer ${id}`);
    return state;
  }

  apply(changes: readonly ConfChangeSingle[], peers: NewPeers): void {
    for (const { type, peerId } of changes) {
      // An application cancels a change at apply time by setting its peer ID to 0.
      if (peerId === 0) continue;
      if (type === "add-node") this.#makeVoter(peerId, peers);
      else if (type === "add-learner") this.#makeLearner(peerId, peers);
      else if (type === "remove-node") this.#remove(peerId);
      else if (type !== "update-node") {
        throw new ConfChangeError(`unexpected conf type ${String(type)}`);
      }
    }
    if (this.incoming.size === 0) throw new ConfChangeError("removed all voters");
  }

  finish(): Membership {
    const confState = createConfState({
      voters: [...this.incoming],
      votersOutgoing: [...this.outgoing],
      learners: [...this.learners],
      learnersNext: [...this.learnersNext],
      autoLeave: this.autoLeave,
    });
    const membership = { confState, progress: this.progress };
    checkMembership(membership);
    return membership;
  }

  #makeVoter(id: PeerId, peers: NewPeers): void {
    const state = this.progress.get(id);
    if (state === undefined) this.#add(id, false, peers);
    else state.isLearner = false;
    this.learners.delete(id);
    this.learnersNext.delete(id);
    this.incoming.add(id);
  }

  /**
   * An outgoing voter cannot also be a learner, so it is staged in `learnersNext` until the joint
   * configuration is left.
   */
  #makeLearner(id: PeerId, peers: NewPeers): void {
    const state = this.progress.get(id);
    if (state === undefined) {
      this.#add(id, true, peers);
      this.learners.add(id);
      return;
    }
    if (state.isLearner) return;
    this.#remove(id);
    this.progress.set(id, state);
    if (this.outgoing.has(id)) {
      this.learnersNext.add(id);
    } else {
      state.isLearner = true;
      this.learners.add(id);
    }
  }

  #remove(id: PeerId): void {
    if (!this.progress.has(id)) return;
    this.incoming.delete(id);
    this.learners.delete(id);
    this.learnersNext.delete(id);
    // An outgoing voter still counts until the joint configuration is left.
    if (!this.outgoing.has(id)) this.progress.delete(id);
  }

  #add(id: PeerId, isLearner: boolean, peers: NewPeers): void {
    const state = new ReplicationState(id, Math.max(peers.lastIndex, 1), isLearner, peers.limits);
    // Otherwise check-quorum could make the leader step down before the new voter can respond.
    state.recentActive = true;
    this.progress.set(id, state);
  }
}

function symmetricDifference(before: readonly PeerId[], after: ReadonlySet<PeerId>): number {
  let common = 0;
  for (const id of before) if (after.has(id)) common++;
  return before.length - common + (after.size - common);
}

/** Checks the configuration invariants, before and after each change. */
function checkMembership({ confState, progress }: Membership): void {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = confState;
  for (const id of [...voters, ...votersOutgoing, ...learners, ...learnersNext]) {
    check(progress.has(id), `no replication state for peer ${id}`);
  }
  for (const id of learnersNext) {
    check(votersOutgoing.includes(id), `${id} is in learnersNext, but not in votersOutgoing`);
    check(!progress.get(id)!.isLearner, `${id} is in learnersNext, but marked as learner already`);
  }
  for (const id of learners) {
    check(!votersOutgoing.includes(id), `${id} is in learners and votersOutgoing`);
    check(!voters.includes(id), `${id} is in learners and voters`);
    check(progress.get(id)!.isLearner, `${id} is in learners, but not marked as learner`);
  }
  if (votersOutgoing.length === 0) {
    check(learnersNext.length === 0, "learnersNext must be empty when not joint");
    check(!autoLeave, "autoLeave must be false when not joint");
  }
}

function check(condition: boolean, message: string): void {
  if (!condition) throw new RaftInvariantError(message);
}
