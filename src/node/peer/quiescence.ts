/**
 * Decides when a replica stops ticking its Raft core, and when it resumes. Two variants of existing
 * messages carry the protocol; see `docs/contributing/regions.md`, and `wire/signals.ts` for their encoding.
 *
 * - A *quiesce* message is a heartbeat whose `index` is the incarnation of the leader's node.
 * - A *wake-up* is a heartbeat response with `reject` set. It never reaches the core.
 *
 * @module
 */

import { createMessage, type Message, NO_PEER, type PeerId, type Status } from "../../raft/mod.ts";
import type { NodeLiveness, NodeState } from "../contract/peer_options.ts";
import { isMajority } from "../common/quorum.ts";
import type { PeerContext } from "./context.ts";

/** Idle ticks beyond a heartbeat interval before a leader quiesces. */
const GRACE_TICKS = 2;

/** Creates a message that wakes a quiesced replica. */
export function wakeUp(from: PeerId, to: PeerId): Message {
  return createMessage({ type: "heartbeat-response", from, to, reject: true });
}

/** The quiescence state of one replica. */
export class Quiescence {
  readonly #deps: PeerContext;
  readonly #liveness: NodeLiveness;
  #isQuiesced = false;
  /** On a leader: ticks since the last activity. */
  #idleTicks = 0;
  /** The leader whose latest message was a quiesce message, or 0. */
  #quiescedLeader = NO_PEER;

  constructor(deps: PeerContext, liveness: NodeLiveness) {
    this.#deps = deps;
    this.#liveness = liveness;
  }

  get isQuiesced(): boolean {
    return this.#isQuiesced;
  }

  /** The leader, if it sends this follower no heartbeats because it has quiesced. Otherwise 0. */
  get quiescedLeader(): PeerId {
    const leader = this.#quiescedLeader;
    if (leader === NO_PEER) return NO_PEER;
    return this.#deps.core.basicStatus().softState.leader === leader ? leader : NO_PEER;
  }

  /** Whether the voters on nodes that are not down form a quorum. */
  get hasQuorum(): boolean {
    const { confState } = this.#deps.core.status();
    const voters = [...confState.voters, ...confState.votersOutgoing];
    return voters.length === 0 || isMajority(confState, voters.filter((id) => !this.isDown(id)));
  }

  /** Returns whether a peer's node has been silent for an election timeout. */
  isDown(peerId: PeerId): boolean {
    return this.#stateOf(peerId) === "down";
  }

  wake(): void {
    this.#isQuiesced = false;
    this.#idleTicks = 0;
  }

  /** Wakes the replica for a message, if needed. Returns whether the core must process it. */
  admits({ type, reject }: Message): boolean {
    // Responses to the last heartbeats arrive after the leader has quiesced. If they woke it, it
    // would never stay quiesced.
    if (type === "heartbeat-response" && !reject) return true;
    const isWakeUp = type === "heartbeat-response";
    // Late heartbeats cause wake-ups. If those counted as activity, regions whose heartbeats fill a
    // link would keep each other awake for good.
    if (!isWakeUp || this.#isQuiesced) this.wake();
    return !isWakeUp;
  }

  /** Called after the core has processed a leader's message. Quiesces on a quiesce message. */
  received({ type, from, term, index, commit }: Message): void {
    if (type !== "heartbeat" && type !== "append") return;
    const { core, nodeOf } = this.#deps;
    const { softState, hardState, lastIndex } = core.basicStatus();
    if (softState.leader !== from || hardState.currentTerm !== term) return;
    this.#quiescedLeader = type === "heartbeat" && index !== 0 ? from : NO_PEER;
    this.#isQuiesced = this.#quiescedLeader !== NO_PEER && commit === lastIndex && this.#isUnused &&
      index === this.#liveness.incarnationOf(nodeOf(from));
  }

  /** Counts a tick, and adds any quiesce or wake-up messages to `messages`. */
  tick(messages: Message[]): void {
    if (this.#isQuiesced) return;
    const { core, heartbeatTick } = this.#deps;
    const { role, leader } = core.basicStatus().softState;
    if (role === "follower") this.#tickFollower(leader, messages);
    if (role !== "leader") return;
    if (++this.#idleTicks < heartbeatTick + GRACE_TICKS) return;
    const status = core.status();
    if (this.#mayQuiesce(status)) this.#quiesce(status, messages);
  }

  #tickFollower(leader: PeerId, messages: Message[]): void {
    const { core, peer, heartbeatTick, electionTick } = this.#deps;
    const ticks = peer.leaderlessTicks - 1;
    let targets: readonly PeerId[] = [];
    if (leader !== NO_PEER) {
      // Wake the leader before the shortest election timeout, or this follower would campaign
      // against a healthy one. Shorter silence is normal, because a busy node skips heartbeats.
      const silentTicks = Math.max(
        heartbeatTick,
        Math.min(electionTick - 2, (electionTick + heartbeatTick) >> 1),
      );
      const isSilent = leader === this.#quiescedLeader || ticks >= silentTicks;
      if (isSilent) targets = [leader];
    } else if (ticks % electionTick === 0) {
      // A quiesced leader sends nothing until it is woken. A campaign would wake it, but a replica
      // that cannot campaign, such as a learner, would stay without a leader.
      const { voters, votersOutgoing } = core.status().confState;
      targets = [...voters, ...votersOutgoing];
    }
    for (const to of targets) {
      if (to !== core.id && this.#stateOf(to) !== "unsupported") messages.push(wakeUp(core.id, to));
    }
  }

  #mayQuiesce({ id, hardState, lastIndex, leadTransferee, progress, confState }: Status): boolean {
    if (hardState.commitIndex < lastIndex || leadTransferee !== NO_PEER) return false;
    if (!this.#isUnused || !this.#deps.peer.isSettled) return false;
    for (const [peerId, { state, matchIndex }] of progress!) {
      if (peerId === id || this.isDown(peerId)) continue;
      const isCaughtUp = state === "replicate" && matchIndex === lastIndex;
      if (!isCaughtUp || this.#stateOf(peerId) !== "up") return false;
    }
    // A quiesced leader does not check its quorum. If a deposed one quiesced without a majority's
    // confirmation, it would go on believing that it leads.
    const confirming = [...progress!.keys()].filter((it) => this.#hasConfirmed(it));
    return isMajority(confState, [id, ...confirming.filter((it) => !this.isDown(it))]);
  }

  /** Returns whether a follower has answered a heartbeat since this leader was last active. */
  #hasConfirmed(peerId: PeerId): boolean {
    const follower = this.#deps.followers.get(peerId);
    return follower?.contact === "responding" && follower.silentTicks < this.#idleTicks;
  }

  /** Whether the state machine is intact and no request is pending. */
  get #isUnused(): boolean {
    return !this.#deps.peer.hasCallers && this.#deps.state.serves;
  }

  #quiesce(
    { id: from, hardState, lastIndex: commit, progress }: Status,
    messages: Message[],
  ): void {
    this.#isQuiesced = true;
    // A quiesced leader judges followers by their nodes, and a node may be up without its replica.
    // Mark those that did not respond, or they would count as alive throughout quiescence.
    for (const [id, follower] of this.#deps.followers) {
      follower.isSuspect ||= !this.#hasConfirmed(id);
    }
    const [term, index] = [hardState.currentTerm, this.#liveness.incarnation];
    for (const [to, { matchIndex }] of progress!) {
      if (to === from || matchIndex < commit) continue;
      messages.push(createMessage({ type: "heartbeat", from, to, term, commit, index }));
    }
  }

  #stateOf(peerId: PeerId): NodeState {
    return peerId === this.#deps.id ? "up" : this.#liveness.stateOf(this.#deps.nodeOf(peerId));
  }
}
