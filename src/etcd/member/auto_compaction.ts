/**
 * Compaction of revisions by itself: the history is kept for some time, or for some revisions. The leader
 * compacts, and every member remembers which revision was when, so that the next leader goes on.
 *
 * It compacts more often than etcd: a compaction costs what was written since the last one, so that many
 * small ones cost no more than a large one, and less lies about between them.
 *
 * @module
 */

import { encodeCommand, MEMBER, withCaller } from "../../kv/mod.ts";
import { type Clock, SYSTEM_CLOCK } from "../../node/mod.ts";
import { termLed } from "./leader_lookup.ts";
import type { CheckedServerOptions } from "./options.ts";

/** How often it is looked, in milliseconds; more often where little time is kept. */
const LOOK_MS_MAX = 10_000;

/** Into how many parts the time that is kept is divided: so much more than asked for may be kept. */
const PARTS = 10;

/** What is compacted, and how. */
export type AutoCompactionParts = Pick<
  CheckedServerOptions,
  "autoCompaction" | "node" | "store" | "logger"
>;

/** Which revision the store had at a time. */
interface Sample {
  readonly at: number;
  readonly revision: number;
}

/** Compacts the store of one cluster, at whichever member leads. */
export class AutoCompaction {
  readonly #options: AutoCompactionParts;
  readonly #clock: Clock;
  /** One for each part of the time that is kept. */
  #samples: Sample[] = [];
  #endLooks = (): void => {};
  #isCompacting = false;

  constructor(options: AutoCompactionParts, clock: Clock = SYSTEM_CLOCK) {
    this.#options = options;
    this.#clock = clock;
  }

  /** Begins, if anything is asked for. */
  start(): void {
    const { autoCompaction } = this.#options;
    if (autoCompaction === undefined) return;
    const interval = autoCompaction.mode === "periodic"
      ? Math.min(LOOK_MS_MAX, autoCompaction.retentionMs / PARTS)
      : LOOK_MS_MAX;
    this.#endLooks = this.#clock.every(interval, () => void this.look());
  }

  /** Ends; a compaction that is under way may still take effect. */
  stop(): void {
    this.#endLooks();
  }

  /** Compacts what need not be kept any more, if this member leads. It does so by itself as well. */
  async look(): Promise<void> {
    const { node, store, logger } = this.#options;
    const revision = this.#target();
    if (termLed(node) === 0 || this.#isCompacting) return;
    if (revision <= Math.max(1, store.compactedRevision)) return;
    this.#isCompacting = true;
    try {
      await node.propose(
        withCaller(encodeCommand("compact", { revision }), MEMBER),
      );
    } catch (error) {
      // The next look tries again.
      logger.debug(`the history is not compacted up to revision ${revision}: ${error}`);
    } finally {
      this.#isCompacting = false;
    }
  }

  /** The first revision that must be kept; 0 for all. */
  #target(): number {
    const { autoCompaction, store } = this.#options;
    if (autoCompaction?.mode !== "periodic") {
      return store.revision - (autoCompaction?.retentionRevisions ?? Infinity);
    }
    const [now, { retentionMs }] = [this.#clock.now(), autoCompaction];
    const last = this.#samples.at(-1);
    if (last === undefined || now - last.at >= retentionMs / PARTS) {
      this.#samples.push({ at: now, revision: store.revision });
    }
    const kept = this.#samples.findIndex(({ at }) => now - at < retentionMs);
    const newestOld = kept < 0 ? this.#samples.length - 1 : kept - 1;
    if (newestOld < 0) return 0;
    this.#samples = this.#samples.slice(newestOld);
    return this.#samples[0].revision;
  }
}
