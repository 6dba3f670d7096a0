/**
 * Tracks the active configuration and each peer's progress, and derives the commit index, election
 * results and quorum liveness from them.
 *
 * @module
 */

import { JointQuorum } from "../quorum/joint.ts";
import { MajorityQuorum, type VoteResult } from "../quorum/majority.ts";
import { type ConfState, createConfState, type PeerId } from "../types.ts";
import type { ReplicationState, WindowLimits } from "./replication_state.ts";

/** The replication states of the peers of a configuration, by id. */
export type Progress = ReadonlyMap<PeerId, ReplicationState>;

/** The active configuration, per-peer progress and received votes. */
export class Tracker {
  /** In-flight limits for added peers. */
  readonly limits: WindowLimits;
  /** Whether commits need two commit groups (opt-in). */
  readonly groupCommit: boolean;
  #confState: ConfState = createConfState();
  #voters = new JointQuorum(new MajorityQuorum());
  #progress: Progress = new Map();
  #peers: readonly ReplicationState[] = [];
  readonly #votes = new Map<PeerId, boolean>();
  // Allocate these closures once, because the commit index is computed on every acknowledgement.
  readonly #matchIndex = (id: PeerId) => this.#progress.get(id)?.matchIndex;
  readonly #commitGroup = (id: PeerId) => this.#progress.get(id)?.commitGroup ?? 0;

  constructor(limits: WindowLimits, groupCommit: boolean) {
    this.limits = limits;
    this.groupCommit = groupCommit;
  }

  /** The active configuration. */
  get confState(): ConfState {
    return this.#confState;
  }

  get voters(): JointQuorum {
    return this.#voters;
  }

  /** All tracked peers, learners included, in ascending order of id. */
  get peers(): readonly ReplicationState[] {
    return this.#peers;
  }

  /** All tracked peers by id. */
  get progress(): Progress {
    return this.#progress;
  }

  /** The state of a peer; undefined when it is not part of the configuration. */
  get(id: PeerId): ReplicationState | undefined {
    return this.#progress.get(id);
  }

  /** Replaces the active configuration. */
  use(confState: ConfState, progress: Progress): void {
    this.#confState = confState;
    this.#voters = new JointQuorum(
      new MajorityQuorum(confState.voters),
      new MajorityQuorum(confState.votersOutgoing),
    );
    this.#peers = [...progress.values()].sort((a, b) => a.id - b.id);
    this.#progress = new Map(this.#peers.map((peer) => [peer.id, peer]));
  }

  /** Whether the configuration is joint. */
  isJoint(): boolean {
    return this.#confState.votersOutgoing.length > 0;
  }

  /** The highest index that a quorum has stored (and two commit groups, if so configured). */
  committedIndex(): number {
    return this.groupCommit
      ? this.#voters.groupCommittedIndex(this.#matchIndex, this.#commitGroup)
      : this.#voters.committedIndex(this.#matchIndex);
  }

  /** Whether a quorum has been recently active (thesis §6.2). */
  isQuorumActive(): boolean {
    const active = new Map<PeerId, boolean>();
    for (const peer of this.#peers) {
      if (!peer.isLearner) active.set(peer.id, peer.recentActive);
    }
    return this.#voters.voteResult(active) === "won";
  }

  resetVotes(): void {
    this.#votes.clear();
  }

  /**
   * Records a vote and returns the election result so far. Only a voter's first response counts.
   */
  recordVote(id: PeerId, granted: boolean): VoteResult {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
    return this.#voters.voteResult(this.#votes);
  }
}
