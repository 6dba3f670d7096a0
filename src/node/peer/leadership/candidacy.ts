/**
 * A follower's side of leader priorities: its heartbeat responses state its priority, and for how
 * long it has been healthy. Neither is stored, so a restart may change the first and resets the
 * second, even if the leader misses that restart.
 *
 * @module
 */

import { createMessage, type Message, NO_PEER } from "../../../raft/mod.ts";
import { findingOf } from "../../common/repairs.ts";
import type { PeerContext } from "../context.ts";
import { Lag } from "./lag.ts";
import { isProbe } from "./probe.ts";

/** Dependencies of a `Candidacy`. */
export interface CandidacyDeps extends PeerContext {
  readonly leaderPriority: number;
  readonly isStopping: () => boolean;
  readonly isSnapshotFailing: () => boolean;
}

/** The health of a replica that has a priority, as far as its leader cannot observe it. */
export class Candidacy {
  readonly #deps: CandidacyDeps;
  readonly #applyLag = new Lag();
  #healthySince = Infinity;

  constructor(deps: CandidacyDeps) {
    this.#deps = deps;
  }

  tick(): void {
    const { lastApplied, commitIndex } = this.#deps.peer;
    this.#applyLag.tick(lastApplied, commitIndex);
  }

  /** Updates the health after a batch of events, and adds it to the batch's heartbeat responses. */
  report(messages: Message[], now: number): void {
    this.#healthySince = this.#isHealthy ? Math.min(this.#healthySince, now) : Infinity;
    const healthyMs = Math.max(0, Math.floor(now - this.#healthySince));
    const priority = this.#deps.leaderPriority;
    for (const [position, message] of messages.entries()) {
      if (message.type !== "heartbeat-response" || message.reject || isProbe(message)) continue;
      messages[position] = createMessage({ ...message, priority, rejectHint: healthyMs });
    }
  }

  get #isHealthy(): boolean {
    const { id, peer, state, electionTick, isStopping, isSnapshotFailing } = this.#deps;
    if (isStopping() || isSnapshotFailing()) return false;
    if (state.phase !== "serving" || findingOf(peer.members, id) !== undefined) return false;
    return peer.activeLeader !== NO_PEER && this.#applyLag.ticks < electionTick;
  }
}
