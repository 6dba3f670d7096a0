/**
 * Whether automatic compaction keeps what it was told to keep: some revisions, or those that were the newest
 * ones within some time, by the clock of the leader.
 *
 * @module
 */

import type { AutoCompactionOptions } from "../../../../src/etcd/member/options.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import { PACE } from "./lease_times.ts";

/** When each revision was made. */
export class Retention {
  /** What is kept; undefined for all. */
  readonly options: AutoCompactionOptions | undefined;
  readonly #hosts: Iterable<readonly [number, Host]>;
  /** What the clock of each node showed, in milliseconds, by revision. */
  readonly #made: ReadonlyMap<number, number>[] = [];

  constructor(
    hosts: Iterable<readonly [number, Host]>,
    options: AutoCompactionOptions | undefined,
  ) {
    this.#hosts = hosts;
    this.options = options;
  }

  /** A revision was made. */
  made(revision: number): void {
    this.#made[revision] ??= this.#now();
  }

  /** A leader proposes to compact what is before `revision`, of `newest`. */
  check(revision: number, newest: number, nodeId: number): void {
    const options = this.options!;
    const ageMs = this.#now().get(nodeId)! - (this.#made[revision]?.get(nodeId) ?? -Infinity);
    const isKept = options.mode === "periodic"
      ? ageMs >= options.retentionMs
      : newest - revision >= options.retentionRevisions;
    if (isKept) return;
    const age = `${ageMs.toFixed()} ms after it was made`;
    violated("store-semantics", `revision ${revision} of ${newest} is compacted ${age}`);
  }

  #now(): ReadonlyMap<number, number> {
    return new Map([...this.#hosts].map(([id, { clock }]) => [id, clock.nowMs * PACE]));
  }
}
