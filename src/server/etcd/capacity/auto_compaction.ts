/**
 * Automatic history compaction, with retention by time or by number of revisions. Only the leader
 * compacts, but every member samples revisions over time, so that a new leader can continue.
 *
 * Compaction runs more often than in etcd. Its cost is proportional to the writes since the last
 * run, so frequent runs cost no more in total and leave less obsolete data.
 *
 * @module
 */

import { encodeCommand, MEMBER, withCaller } from "../../kv/mod.ts";
import type { Clock } from "../../../api/node.ts";
import { SYSTEM_CLOCK } from "../../../api/internal.ts";
import { termAsLeader } from "../member/leader_lookup.ts";
import type { CheckedServerOptions } from "../options.ts";

/** Maximum interval between compaction checks. A short retention period shortens the interval. */
const CHECK_INTERVAL_MS_MAX = 10_000;

/** Revision samples per retention period. History may be kept one sample interval too long. */
const SAMPLES_PER_RETENTION = 10;

/** The server options that automatic compaction uses. */
export type AutoCompactionDependencies = Pick<
  CheckedServerOptions,
  "autoCompaction" | "node" | "store" | "logger"
>;

/** The store revision at a point in time. */
interface Sample {
  readonly at: number;
  readonly revision: number;
}

/** Periodically compacts the history while this member is the leader. */
export class AutoCompaction {
  readonly #options: AutoCompactionDependencies;
  readonly #clock: Clock;
  /** Revision samples that span the retention period, oldest first. */
  #samples: Sample[] = [];
  #cancelTimer = (): void => {};
  #isCompacting = false;

  constructor(options: AutoCompactionDependencies, clock: Clock = SYSTEM_CLOCK) {
    this.#options = options;
    this.#clock = clock;
  }

  /** Starts the timer if automatic compaction is configured. */
  start(): void {
    const { autoCompaction } = this.#options;
    if (autoCompaction === undefined) return;
    const interval = autoCompaction.mode === "periodic"
      ? Math.min(CHECK_INTERVAL_MS_MAX, autoCompaction.retentionMs / SAMPLES_PER_RETENTION)
      : CHECK_INTERVAL_MS_MAX;
    this.#cancelTimer = this.#clock.every(interval, () => void this.tick());
  }

  /** Stops the timer. A compaction in flight may still be applied. */
  stop(): void {
    this.#cancelTimer();
  }

  /** Compacts history beyond the retention limit if this member is the leader. */
  async tick(): Promise<void> {
    const { node, store, logger } = this.#options;
    const revision = this.#target();
    if (termAsLeader(node) === 0 || this.#isCompacting) return;
    if (revision <= Math.max(1, store.compactedRevision)) return;
    this.#isCompacting = true;
    try {
      await node.propose(
        withCaller(encodeCommand("compact", { revision }), MEMBER),
      );
    } catch (error) {
      // The next tick retries the compaction.
      logger.debug(`auto-compaction to revision ${revision} failed: ${error}`);
    } finally {
      this.#isCompacting = false;
    }
  }

  /** Returns the oldest revision to retain. A value of 0 or less retains all revisions. */
  #target(): number {
    const { autoCompaction, store } = this.#options;
    if (autoCompaction?.mode !== "periodic") {
      return store.revision - (autoCompaction?.retentionRevisions ?? Infinity);
    }
    const [now, { retentionMs }] = [this.#clock.now(), autoCompaction];
    const last = this.#samples.at(-1);
    if (last === undefined || now - last.at >= retentionMs / SAMPLES_PER_RETENTION) {
      this.#samples.push({ at: now, revision: store.revision });
    }
    const kept = this.#samples.findIndex(({ at }) => now - at < retentionMs);
    const newestOld = kept < 0 ? this.#samples.length - 1 : kept - 1;
    if (newestOld < 0) return 0;
    this.#samples = this.#samples.slice(newestOld);
    return this.#samples[0].revision;
  }
}
