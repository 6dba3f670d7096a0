/**
 * The leader's side of lease renewals and TTL queries. A renewal changes only the leader's memory,
 * so it waits for neither a disk write nor the state machine. It is confirmed under three rules:
 *
 * 1. A ReadIndex round, started after the request arrived, shows that this member is still the
 *    leader (thesis §6.4). Any later leader therefore restarts the TTL after the request.
 * 2. The leader has not proposed the lease's expiry.
 * 3. No unapplied log entry grants, revokes or expires the lease. Such an entry may come from an
 *    earlier leader, and a faster member may already have acknowledged it.
 *
 * @module
 */

import { leaseChangedBy } from "../../kv/mod.ts";
import type { Clock } from "../../../api/node.ts";
import type { LeaseQuery, LeaseReport } from "../../proto/generated/etcd.ts";
import { termAsLeader } from "../member/leader_lookup.ts";
import type { LeaseExpiry, LeaseStore } from "./lease_expiry.ts";
import type { ReplicatedNode } from "../options.ts";

/** Bytes of the log scanned between yields. */
const SCAN_BYTES = 256 * 1024;

/** Responds to lease queries while this member is the leader. */
export class LeaseLeader {
  readonly #node: ReplicatedNode;
  readonly #store: LeaseStore;
  readonly #expiry: LeaseExpiry;
  readonly #clock: Clock;
  /**
   * Progress of the log scan, valid for one term because a leader only appends. `pending` holds the
   * index of each lease's last unapplied change, in log order.
   */
  #scan = { term: 0, index: 0, pending: new Map<bigint, number>() };

  constructor(node: ReplicatedNode, store: LeaseStore, expiry: LeaseExpiry, clock: Clock) {
    this.#node = node;
    this.#store = store;
    this.#expiry = expiry;
    this.#clock = clock;
  }

  /**
   * Returns one report per query, or none if this member is not the leader.
   *
   * @throws the node's error if the ReadIndex round fails.
   */
  async serve(queries: readonly LeaseQuery[], timeoutMs: number): Promise<LeaseReport[]> {
    const term = this.#expiry.observeLeadership();
    if (term === 0) return [];
    // A request that arrived in time must not lose its lease while it waits for the quorum.
    for (const { id, renew } of queries) if (renew) this.#expiry.renew(id);
    await this.#node.read({ timeoutMs, waitForApply: false });
    const { lastIndex } = this.#node.status();
    // A ReadIndex request survives leader changes, so another leader may have confirmed it.
    while (termAsLeader(this.#node) === term) {
      if (this.#scanLog(term) >= lastIndex) return queries.map((query) => this.#report(query));
      await new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    }
    return [];
  }

  /** Records the lease changes in the next unapplied entries. Returns the last index scanned. */
  #scanLog(term: number): number {
    if (this.#scan.term !== term) this.#scan = { term, index: 0, pending: new Map() };
    const [scan, applied] = [this.#scan, this.#store.lastApplied()];
    for (const [id, index] of scan.pending) {
      if (index > applied) break;
      scan.pending.delete(id);
    }
    scan.index = Math.max(scan.index, applied);
    for (const { index, type, command } of this.#node.logEntries(scan.index + 1, SCAN_BYTES)) {
      scan.index = index;
      const id = type === "normal" ? leaseChangedBy(command) : undefined;
      if (id === undefined) continue;
      scan.pending.delete(id);
      scan.pending.set(id, index);
    }
    return scan.index;
  }

  #report({ id, renew }: LeaseQuery): LeaseReport {
    const isExpiring = renew && !this.#expiry.renew(id);
    const ttl = this.#store.leases.get(id)?.ttl ?? 0;
    const pendingIndex = this.#scan.pending.get(id) ?? 0;
    if (renew && !isExpiring && ttl > 0 && pendingIndex === 0) this.#expiry.counts.renewed++;
    return { ttl, remaining: this.#expiry.remaining(id) ?? ttl, pendingIndex, isExpiring };
  }
}
