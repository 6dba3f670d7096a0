/**
 * Replaces a leader whose node is gone without waiting for an election timeout. A follower forgets
 * the leader, so that it can vote, and the voters campaign in turn. A pre-vote succeeds only if a
 * majority has lost the leader. See `docs/contributing/failover.md`.
 *
 * @module
 */

import { type Message, NO_PEER, type PeerId } from "../../../raft/mod.ts";
import type { PeerEffects, PeerEvent } from "../../contract/events.ts";
import type { PeerContext } from "../context.ts";

type Report = Extract<PeerEvent, { type: "leader-lost" }>;

/** This replica's part in the election that follows a report. */
interface Election extends Report {
  /** The voters that campaign before this one. */
  readonly earlier: readonly PeerId[];
  dueAt: number;
  /** Time between the next two campaigns. It doubles, in case round trips are long. */
  intervalMs: number;
  stage: "waiting" | "campaigning" | "yielded";
}

/** Schedules the campaigns of a follower that has lost its leader. */
export class Failover {
  readonly #deps: PeerContext;
  #report: Report | undefined;
  #election: Election | undefined;

  constructor(deps: PeerContext) {
    this.#deps = deps;
  }

  /** Queues a report for `takeReport`, because its batch may hold the leader's last messages. */
  leaderLost(report: Report): void {
    this.#report = report;
  }

  /** Leaves the election to the core. */
  end(): void {
    this.#election = undefined;
  }

  /**
   * Returns whether the core may process a message. Two successful pre-votes would split the vote,
   * so this replica yields to a rival whose log is longer, or as long if that rival came first.
   */
  admits({ type, from, term, index, reject }: Message): boolean {
    const election = this.#election;
    if (election === undefined) return true;
    if (type === "pre-vote" && term > election.term) {
      const lead = index - this.#deps.core.basicStatus().lastIndex;
      const isFirst = election.stage === "waiting" || election.earlier.includes(from);
      if (lead > 0 || (lead === 0 && isFirst)) election.stage = "yielded";
    }
    return !(election.stage === "yielded" && type === "pre-vote-response" && !reject);
  }

  /** Returns whether it is this replica's turn to campaign. `now` is in milliseconds. */
  takeTurn(now: number, effects: PeerEffects): boolean {
    const election = this.#election;
    if (election === undefined) return false;
    const { core, peer, state, electionTick } = this.#deps;
    const { softState, hardState } = core.basicStatus();
    const isOver = softState.leader !== NO_PEER || hardState.currentTerm !== election.term;
    if (isOver || peer.leaderlessTicks >= electionTick || !state.serves) {
      this.end();
      return false;
    }
    if (election.stage === "yielded" || (election.isQueued && !peer.hasCallers)) return false;
    const isDue = now >= election.dueAt;
    if (isDue) {
      // A voter ignores pre-votes until it has lost the leader too. Repeat the campaign, or one
      // that came too early would leave the region to wait for the election timeout.
      election.stage = "campaigning";
      election.dueAt = now + election.intervalMs;
      election.intervalMs *= 2;
    }
    effects.wakeAt = Math.min(effects.wakeAt, election.dueAt);
    return isDue;
  }

  /** Acts on a queued report. Returns whether the replica must forget its leader. */
  takeReport(now: number): boolean {
    const report = this.#report;
    if (report === undefined) return false;
    this.#report = undefined;
    const { id, core, peer } = this.#deps;
    const { softState: { leader }, hardState, confState } = core.status();
    if (hardState.currentTerm !== report.term || leader === NO_PEER || leader === id) return false;
    const voters = confState.voters.filter((voter) => voter !== leader);
    if (!voters.includes(id)) return true;
    // With the same order in every region, one node would take over all the leaderships of the node
    // that is gone.
    voters.push(...voters.splice(0, peer.regionId % voters.length));
    const earlier = voters.slice(0, voters.indexOf(id));
    const [dueAt, intervalMs] = [
      now + earlier.length * report.turnMs,
      voters.length * report.turnMs,
    ];
    this.#election = { ...report, earlier, dueAt, intervalMs, stage: "waiting" };
    return true;
  }
}
