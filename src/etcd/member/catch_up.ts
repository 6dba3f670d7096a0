/**
 * Bounds the staleness of the requests that need no read barrier: watches and serializable reads.
 *
 * @module
 */

import type { ReplicatedNode } from "./options.ts";

/** Maximum time that a new watch waits for the leader, which may be unreachable. */
const REFRESH_MS_MAX = 500;

/** Decides when a member must catch up with the leader before it serves its local state. */
export class CatchUp {
  readonly #node: Pick<ReplicatedNode, "read" | "status">;
  readonly #timeoutMs: number;
  /** Last log index at startup, until this member is known to have recovered. */
  #recoveryIndex: number | undefined;

  constructor(node: Pick<ReplicatedNode, "read" | "status">, timeoutMs: number) {
    this.#node = node;
    this.#timeoutMs = timeoutMs;
    this.#recoveryIndex = node.status().lastIndex;
  }

  /**
   * Whether the store has everything that this member served before it restarted. A crash can lose
   * applied changes and the commit index, but not the log entries.
   */
  get isRecovered(): boolean {
    if (this.#recoveryIndex === undefined) return true;
    if (this.#node.status().lastApplied < this.#recoveryIndex) return false;
    this.#recoveryIndex = undefined;
    return true;
  }

  /**
   * Catches up for a new watch, because a follower without watchers learns of commits only with the
   * next heartbeat. Returns undefined if there is nothing to wait for. As in etcd, a recovered
   * member that cannot reach a leader serves its local state.
   *
   * @throws The node's error (as a rejection) if this member cannot recover in time.
   */
  refresh(): Promise<unknown> | undefined {
    if (!this.isRecovered) {
      // A new leader may have truncated the log below `recoveryIndex`.
      const barrier = this.#node.read({ timeoutMs: this.#timeoutMs });
      return barrier.then(() => this.#recoveryIndex = undefined);
    }
    const { leaderNodeId, nodeId } = this.#node.status();
    if (leaderNodeId === 0 || leaderNodeId === nodeId) return undefined;
    return this.#node.read({ timeoutMs: REFRESH_MS_MAX }).catch(() => {});
  }
}
