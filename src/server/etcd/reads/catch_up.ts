/**
 * Bounds the staleness of the requests that need no read barrier: watches and serializable reads.
 *
 * @module
 */

import type { ReadableStore, ReplicatedNode } from "../options.ts";

/** Maximum time that a new watch waits for the leader, which may be unreachable. */
const REFRESH_MS_MAX = 500;

/** Decides when a member must catch up with the leader before it serves its local state. */
export class CatchUp {
  readonly #node: Pick<ReplicatedNode, "read" | "status">;
  readonly #timeoutMs: number;
  readonly #store: Pick<ReadableStore, "recoveryIndex">;

  constructor(
    node: Pick<ReplicatedNode, "read" | "status">,
    store: Pick<ReadableStore, "recoveryIndex">,
    timeoutMs: number,
  ) {
    this.#node = node;
    this.#store = store;
    this.#timeoutMs = timeoutMs;
    // A crash can lose applied changes and the commit index, but not the log entries.
    store.recoveryIndex = Math.min(store.recoveryIndex, node.status().lastIndex);
  }

  /** Whether the store has everything that this member served before it restarted. */
  get isRecovered(): boolean {
    const store = this.#store;
    if (store.recoveryIndex === 0) return true;
    if (this.#node.status().lastApplied < store.recoveryIndex) return false;
    store.recoveryIndex = 0;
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
      return barrier.then(() => this.#store.recoveryIndex = 0);
    }
    const { leaderNodeId, nodeId } = this.#node.status();
    if (leaderNodeId === 0 || leaderNodeId === nodeId) return undefined;
    return this.#node.read({ timeoutMs: REFRESH_MS_MAX }).catch(() => {});
  }
}
