/**
 * Checks that automatic compaction honors the configured retention: a number of revisions, or a
 * period on the leader's clock.
 *
 * @module
 */

import type { AutoCompactionOptions } from "../../../../src/server/etcd/api_options.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import { PACE } from "./lease_times.ts";

/** Tracks the creation time of each revision. */
export class Retention {
  /** The retention policy, or undefined if automatic compaction is disabled. */
  readonly options: AutoCompactionOptions | undefined;
  readonly #hosts: Iterable<readonly [number, Host]>;
  /** Each node's clock reading in milliseconds, indexed by revision. */
  readonly #made: ReadonlyMap<number, number>[] = [];

  constructor(
    hosts: Iterable<readonly [number, Host]>,
    options: AutoCompactionOptions | undefined,
  ) {
    this.#hosts = hosts;
    this.options = options;
  }

  /** Records the creation time of a revision. */
  made(revision: number): void {
    this.#made[revision] ??= this.#now();
  }

  /**
   * Checks a leader's proposal to compact at `revision` while the store is at revision `newest`.
   */
  check(revision: number, newest: number, nodeId: number): void {
    const options = this.options!;
    const ageMs = this.#now().get(nodeId)! - (this.#made[revision]?.get(nodeId) ?? -Infinity);
    const isKept = options.mode === "periodic"
      ? ageMs >= options.retentionMs
      : newest - revision >= options.retentionRevisions;
    if (isKept) return;
    const age = `${ageMs.toFixed()} ms after its creation`;
    violated("store-semantics", `revision ${revision} of ${newest} is compacted ${age}`);
  }

  #now(): ReadonlyMap<number, number> {
    return new Map([...this.#hosts].map(([id, { clock }]) => [id, clock.nowMs * PACE]));
  }
}
