/**
 * How a replica gets on whose log and votes are sound, and whose state is gone. It asks its leader for a
 * snapshot, as in tikv/raft-rs, and never campaigns, as it could not apply what it would lead. Its vote and
 * its log count as ever: the others may need them to have a leader at all.
 *
 * @module
 */

import { type Message, type RawNode, SnapshotRequestDroppedError } from "../../raft/mod.ts";

/** Asks for the state of one replica. */
export class StateRequest {
  readonly #electionTick: number;
  /** Ticks since the leader was heard from. The core's own time stands still, or it would campaign. */
  #silentTicks = 0;
  /** Ticks in which the log held more than is committed. */
  #uncommittedTicks = 0;

  /** @param electionTick an election timeout, in ticks. */
  constructor(electionTick: number) {
    this.#electionTick = electionTick;
  }

  /** Whether a message may reach the core: a leader cannot hand leadership to this replica. */
  admits({ type }: Message): boolean {
    if (type === "append" || type === "heartbeat" || type === "snapshot") this.#silentTicks = 0;
    return type !== "timeout-now";
  }

  /** A tick has passed: asks again, or forgets a leader that is gone, so that others get this vote. */
  tick(core: RawNode): void {
    if (++this.#silentTicks > this.#electionTick) core.forgetLeader();
    if (this.#holdsUp(core)) return core.withdrawSnapshotRequest();
    try {
      core.requestSnapshot();
    } catch (error) {
      if (!(error instanceof SnapshotRequestDroppedError)) throw error;
    }
  }

  /**
   * Whether to acknowledge entries for a while instead of asking. The snapshot must hold all of this log, and
   * a leader that has missed an acknowledgement may be unable to commit that much without it.
   */
  #holdsUp(core: RawNode): boolean {
    const { hardState, lastIndex } = core.status();
    if (hardState.commitIndex >= lastIndex) return false;
    return Math.floor(this.#uncommittedTicks++ / this.#electionTick) % 2 === 1;
  }
}
