/**
 * Restores a configuration from a `ConfState`, with a fresh replication state for each peer.
 *
 * @module
 */

import { ConfChangeError } from "../errors.ts";
import { ReplicationState } from "../replication/replication_state.ts";
import { type ConfState, createConfState, PEER_ID_MAX, type PeerId } from "../types.ts";
import type { Membership, NewPeers } from "./changer.ts";

/**
 * Builds the membership that `confState` describes.
 *
 * @throws ConfChangeError if the configuration is invalid: out-of-range or duplicate IDs, a learner
 * that is also a voter, a joint configuration without incoming voters, or joint-only fields in a
 * non-joint configuration.
 */
export function restoreMembership(confState: ConfState, peers: NewPeers): Membership {
  checkConfState(confState);
  const progress = new Map<PeerId, ReplicationState>();
  const add = (id: PeerId, isLearner: boolean) => {
    if (progress.has(id)) return;
    const state = new ReplicationState(id, Math.max(peers.lastIndex, 1), isLearner, peers.limits);
    state.recentActive = true;
    progress.set(id, state);
  };
  for (const id of confState.voters) add(id, false);
  for (const id of confState.votersOutgoing) add(id, false);
  for (const id of confState.learners) add(id, true);
  return { confState: createConfState(confState), progress };
}

/**
 * Validates a configuration.
 *
 * @throws ConfChangeError in the same cases as {@linkcode restoreMembership}.
 */
export function checkConfState(confState: ConfState): void {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = confState;
  checkIds("voters", voters);
  checkIds("votersOutgoing", votersOutgoing);
  checkIds("learners", learners);
  checkIds("learnersNext", learnersNext);
  const isVoter = (id: PeerId) => voters.includes(id) || votersOutgoing.includes(id);
  if (learners.some(isVoter)) throw invalid("a learner is also a voter");
  if (learnersNext.some((id) => !votersOutgoing.includes(id) || voters.includes(id))) {
    throw invalid("learnersNext must be outgoing voters that are not incoming ones");
  }
  if (votersOutgoing.length > 0) {
    if (voters.length === 0) throw invalid("a joint configuration needs incoming voters");
  } else if (autoLeave) {
    throw invalid("autoLeave requires a joint configuration");
  } else if (voters.length === 0 && learners.length > 0) {
    throw invalid("learners without voters");
  }
}

function checkIds(name: string, ids: readonly PeerId[]): void {
  for (const id of ids) {
    if (!Number.isSafeInteger(id) || id < 1 || id > PEER_ID_MAX) {
      throw invalid(`${name} must hold integers from 1 to ${PEER_ID_MAX}: found ${String(id)}`);
    }
  }
  if (new Set(ids).size !== ids.length) throw invalid(`${name} contains a duplicate id`);
}

function invalid(reason: string): ConfChangeError {
  return new ConfChangeError(`invalid configuration: ${reason}`);
}
