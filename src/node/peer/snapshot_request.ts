/**
 * Recovers a replica that lost its state but kept its log and vote. It requests a snapshot from the
 * leader, as in tikv/raft-rs, and never campaigns because it cannot apply entries. It still votes
 * and stores entries, since the others may need it for a quorum.
 *
 * @module
 */

import { type Message, type RawNode, SnapshotRequestDroppedError } from "../../raft/mod.ts";

/** Requests a snapshot for a replica that lost its state. */
export class SnapshotRequester {
  readonly #electionTick: number;
  /** Ticks since the leader's last message. The core is not ticked, or it would campaign. */
  #silentTicks = 0;
  /** Ticks during which the log had uncommitted entries. */
  #uncommittedTicks = 0;

  constructor(electionTick: number) {
    this.#electionTick = electionTick;
  }

  /** Records leader activity. Returns false for `timeout-now`, because this replica cannot lead. */
  admits({ type }: Message): boolean {
    if (type === "append" || type === "heartbeat" || type === "snapshot") this.#silentTicks = 0;
    return type !== "timeout-now";
  }

  /** Repeats the snapshot request, and forgets a silent leader so that this replica can vote. */
  tick(core: RawNode): void {
    if (++this.#silentTicks > this.#electionTick) core.forgetLeader();
    if (this.#mayBlockCommit(core)) return core.withdrawSnapshotRequest();
    try {
      core.requestSnapshot();
    } catch (error) {
      if (!(error instanceof SnapshotRequestDroppedError)) throw error;
    }
  }

  /**
   * Returns whether to pause the request and acknowledge entries instead. The snapshot must cover
   * this replica's whole log, and the leader may need its acknowledgement to commit that far.
   */
  #mayBlockCommit(core: RawNode): boolean {
    const { hardState, lastIndex } = core.status();
    if (hardState.commitIndex >= lastIndex) return false;
    return Math.floor(this.#uncommittedTicks++ / this.#electionTick) % 2 === 1;
  }
}
