/**
 * Mutants of store commands, watch delivery, lease expiry and compaction.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of the key-value store and the etcd server. */
export const STORE_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("server/kv/watch/dispatcher.ts", [
    [
      "ignores watcher backpressure",
      "if (watcher.accepts(watcher.pendingBytes)) watcher.sink.take(",
      "if (events.length > 0) watcher.sink.take(",
    ],
    [
      "drops events under watcher backpressure",
      "this.#fallBehind(watcher, events[0].pair.modRevision)",
      "this.#fallBehind(watcher, this.#meta.revision + 1)",
    ],
    [
      "skips a revision after a watcher catches up",
      "watcher.revision = Math.max(watcher.revision, this.#meta.revision + 1);",
      "watcher.revision = Math.max(watcher.revision, this.#meta.revision + 2);",
    ],
    [
      "silently skips compacted revisions",
      "if (this.#isCompacted(next)) {",
      "if (next.revision < 0) {",
    ],
    [
      "treats the compacted revision itself as gone",
      "return watcher.revision < this.#meta.compactedRevision;",
      "return watcher.revision <= this.#meta.compactedRevision;",
    ],
    [
      "delivers a partial revision",
      "if (written[at + 1]?.revision === row.revision) continue;",
      "",
    ],
    [
      "does not save a watcher's catch-up position",
      "watcher.revision = Math.max(watcher.revision, revision);\n      watcher.sequence = sequence;",
      "",
    ],
    [
      "skips the end of a history page",
      "last === undefined ? this.#meta.sequence + 1 : last.sequence + 1",
      "last === undefined ? this.#meta.sequence + 1 : last.sequence + 2",
    ],
    [
      "reports progress to an unsynced watcher",
      'return watcher.state === "synced" && ',
      "return ",
    ],
    [
      "reports progress before delivering events",
      "    if (watcher.pending.length > 0) this.flush();\n    return watcher",
      "    return watcher",
    ],
    [
      "does not resume watchers after a snapshot where they stopped",
      "const next = (this.#meta?.revision ?? 0) + 1;",
      "const next = meta.revision + 1;",
    ],
  ]),
  ...mutantsOf("server/kv/watch/watcher.ts", [
    [
      "delivers events before the start revision",
      "if (pair.modRevision < this.revision) return false;",
      "",
    ],
    [
      "ignores the NODELETE filter",
      "return pair.version > 0 ? !this.request.noPut : !this.request.noDelete;",
      "return pair.version > 0 ? !this.request.noPut : true;",
    ],
  ]),
  ...mutantsOf("server/kv/watch/watcher_index.ts", [
    [
      "misses range watchers that start at the changed key",
      "if (interval.high !== name) watchers",
      "if (interval.high !== name && interval.low !== name) watchers",
    ],
  ]),
  ...mutantsOf("server/kv/mvcc/event_reader.ts", [
    [
      "treats an earlier write of the same revision as the previous value",
      "const last = index.rowAt(modRevision - 1);",
      "const last = index.rowAt(modRevision);",
    ],
    [
      "splits a revision across history pages",
      "return end > 0 ? { page: page.slice(0, end), isWhole: true } : { page, isWhole: false };",
      "return { page, isWhole: end >= 0 };",
    ],
    [
      "stops a key's version lookup one revision early",
      "versions.revision(id) >= revision;",
      "versions.revision(id) > revision;",
    ],
  ]),
  ...mutantsOf("server/kv/store/executor.ts", [
    [
      "applies lease expiry from a former leader",
      "if (term !== entryTerm) return this.#done();",
      "if (term > entryTerm) return this.#done();",
    ],
    [
      "keeps the keys of a lease that has ended",
      "yield* this.#deleteAttached(id);",
      "",
    ],
    [
      "attaches keys to leases that do not exist",
      "if (request.lease !== NO_LEASE && !this.#tables.leases.all.has(request.lease)) {",
      "if (request.lease < NO_LEASE) {",
    ],
    [
      "ends a deletion after its first page",
      "range = rest;",
      "range = undefined;",
    ],
    [
      "compacts a future revision",
      "if (revision > newest) {",
      "if (revision > newest + 2) {",
    ],
  ]),
  ...mutantsOf("server/kv/store/kv_store.ts", [
    ["yields without committing earlier batches", "this.#tables.commitPolicy.commitEarly();", ""],
    ["delivers events of a partly applied batch", "this.#watchers.hold();", ""],
    [
      "does not report leases restored from a snapshot",
      "    this.onLeaseChange?.(undefined);\n",
      "",
    ],
  ]),
  ...mutantsOf("server/etcd/lease/lease_expiry.ts", [
    [
      "does not extend leases on becoming leader",
      "if (leaderTerm !== 0) this.#resetDeadlines(GRACE_MS);",
      "",
    ],
    [
      "trusts a clock jump",
      "Math.min(TICK_MS_MAX, this.#clock.now() - this.#tickedAt)",
      "this.#clock.now() - this.#tickedAt",
    ],
    [
      "keeps the old deadline of a lease that is renewed",
      "    this.#forget(id);\n    const lease",
      "    const lease",
    ],
    [
      "never expires leases",
      "if (leaderTerm !== 0 && this.#expired.size > 0 && !this.#isExpiring) {",
      "if (false) {",
    ],
    ["renews a lease whose expiry is in flight", "if (this.#proposed.has(id)) return false;", ""],
    [
      "confirms a lease renewal without extending the lease",
      "this.#resetDeadline(id, 0);\n    return true;",
      "return true;",
    ],
    [
      "does not restart a lease's TTL",
      "const end = this.#now() + lease.ttl * 1000 + graceMs;",
      "const end = this.#deadlines.get(id) ?? this.#now() + lease.ttl * 500 + graceMs;",
    ],
    [
      "does not retry a failed lease expiry",
      "    this.#isExpiring = false;\n",
      "",
    ],
  ]),
  ...mutantsOf("server/etcd/lease/lease_leader.ts", [
    [
      "confirms lease renewals without a quorum",
      "await this.#node.read({ timeoutMs, waitForApply: false });",
      "",
    ],
    [
      "confirms lease renewals after losing leadership",
      "while (termAsLeader(this.#node) === term) {",
      "for (;;) {",
    ],
    ["ignores unapplied lease changes", "scan.pending.set(id, index);", ""],
    [
      "scans only part of the log for lease changes",
      "this.#scanLog(term) >= lastIndex",
      "this.#scanLog(term) >= 0",
    ],
  ]),
  ...mutantsOf("server/etcd/lease/lessor.ts", [
    ["confirms a lease renewal that the leader declined", " || report.isExpiring", ""],
    [
      "decides a pending lease change from a stale store",
      "renew && this.#store.lastApplied() >= report.pendingIndex",
      "renew",
    ],
  ]),
  ...mutantsOf("server/kv/model/command_codec.ts", [
    [
      "overlooks a former leader's unapplied lease expiry",
      "leaseRevoke ?? leaseExpiry",
      "leaseRevoke",
    ],
  ]),
  ...mutantsOf("server/etcd/capacity/auto_compaction.ts", [
    [
      "compacts all but the newest revision",
      "return store.revision - (autoCompaction?.retentionRevisions ?? Infinity);",
      "return autoCompaction === undefined ? 0 : store.revision;",
    ],
  ]),
];
