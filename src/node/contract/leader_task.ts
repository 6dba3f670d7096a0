/**
 * Types of `Node.whileLeader`.
 *
 * @module
 */

import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import type { OptionTable } from "../../raft/mod.ts";

/** The argument of one run of a leader task. */
export interface Leadership {
  /** Aborted when this member stops leading, the task is stopped or fails, or the node stops. */
  readonly signal: AbortSignal;
  /**
   * The Raft term, for use as a fencing token. No other member leads in this term, and later
   * leaders have higher terms. A restore or a recovery from lost quorum can lower it.
   */
  readonly term: number;
}

/** Options for `Node.whileLeader`. */
export interface LeaderTaskOptions {
  /**
   * Region whose leader runs the task.
   * @default the node's first region
   */
  readonly regionId?: number | undefined;
  /**
   * Milliseconds before a failed task runs again in the same term.
   * @default 1000
   */
  readonly retryMs?: number | undefined;
  /**
   * Receives the task's exceptions, except for cancellation errors after an abort.
   * @default logs to `NodeOptions.logger` or, without one, calls `process.emitWarning`
   */
  readonly onError?: ((error: unknown) => unknown) | undefined;
}

/** The table of `LeaderTaskOptions`. */
export const LEADER_TASK_OPTIONS = {
  regionId: true,
  retryMs: { default: 1_000, min: 1, max: LONGEST_TIMER_MS },
  onError: true,
} satisfies OptionTable<LeaderTaskOptions>;

/** A task registered with `Node.whileLeader`. */
export interface LeaderTask {
  /**
   * Aborts and unregisters the task. Resolves once its run has ended, so the task itself must not
   * await it. Idempotent.
   */
  stop(): Promise<void>;
}
