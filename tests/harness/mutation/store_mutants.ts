/**
 * Rules of the key-value store and of its server, broken: what commands do, what watchers are told, how
 * long leases live, and what compaction may take away.
 *
 * @module
 */

import { type Rule, rulesOf } from "./rule.ts";

/** Files are from `src`. */
export const STORE_MUTANTS: readonly Rule[] = [
  ...rulesOf("kv/watch/dispatcher.ts", [
    [
      "tells watchers that have no room",
      "if (watcher.sink.isFull) this.#fallBehind(watcher, events[0].pair.modRevision);\n      else ",
      "",
    ],
    [
      "forgets what a watcher had no room for",
      "this.#fallBehind(watcher, events[0].pair.modRevision)",
      "this.#fallBehind(watcher, this.#meta.revision + 1)",
    ],
    [
      "begins a revision late once a watcher has caught up",
      "watcher.revision = Math.max(watcher.revision, this.#meta.revision + 1);",
      "watcher.revision = Math.max(watcher.revision, this.#meta.revision + 2);",
    ],
    [
      "begins with what is left where something is compacted",
      "if (this.#isCompacted(next)) {",
      "if (next.revision < 0) {",
    ],
    [
      "takes the compacted revision itself for gone",
      "return watcher.revision < this.#meta.compactedRevision;",
      "return watcher.revision <= this.#meta.compactedRevision;",
    ],
    [
      "tells a part of a revision",
      "if (row.revision !== revision) {",
      "if (row.revision > 0) {",
    ],
    [
      "does not remember where in the history it stopped",
      "          watcher.revision = row.revision;\n          watcher.sequence = row.sequence;\n",
      "",
    ],
    [
      "passes over what a page of the history ends with",
      "last === undefined ? this.#meta.sequence + 1 : last.sequence + 1",
      "last === undefined ? this.#meta.sequence + 1 : last.sequence + 2",
    ],
    [
      "says that a watcher was told of all that is behind",
      'return watcher.state === "synced" && ',
      "return ",
    ],
    [
      "says that a watcher was told of all before it is",
      "    if (watcher.pending.length > 0) this.flush();\n    return watcher",
      "    return watcher",
    ],
    [
      "does not go on with watchers after a snapshot where they stopped",
      "const next = (this.#meta?.revision ?? 0) + 1;",
      "const next = meta.revision + 1;",
    ],
  ]),
  ...rulesOf("kv/watch/watcher.ts", [
    [
      "tells of changes before the first revision of interest",
      "if (pair.modRevision < this.revision) return false;",
      "",
    ],
    [
      "tells watchers of deletions they do not want",
      "return pair.version > 0 ? !this.request.noPut : !this.request.noDelete;",
      "return pair.version > 0 ? !this.request.noPut : true;",
    ],
  ]),
  ...rulesOf("kv/watch/watcher_index.ts", [
    [
      "finds no ranges that begin at a key",
      "if (interval.high !== name) watchers",
      "if (interval.high !== name && interval.low !== name) watchers",
    ],
  ]),
  ...rulesOf("kv/mvcc/event_reader.ts", [
    [
      "takes an earlier write of the same revision for what was before it",
      "while (before?.revision === modRevision) before = this.#versions.row(before.previous);",
      "",
    ],
    [
      "cuts a page of the history within a revision",
      "return end > 0 ? { page: page.slice(0, end), isWhole: true } : { page, isWhole: false };",
      "return { page, isWhole: end >= 0 };",
    ],
    [
      "follows the versions of a key one revision too few",
      "if (link === undefined || link.revision < revision) return written.reverse();",
      "if (link === undefined || link.revision <= revision) return written.reverse();",
    ],
  ]),
  ...rulesOf("kv/store/executor.ts", [
    [
      "ends a lease that was renewed while its end was on the way",
      "return renewedIndex > index ? this.#done() : yield* this.#endLease(id);",
      "return renewedIndex < 0 ? this.#done() : yield* this.#endLease(id);",
    ],
    [
      "ends leases as a leader of before finds",
      "if (term !== entryTerm) return this.#done();",
      "if (term > entryTerm) return this.#done();",
    ],
    [
      "keeps the keys of a lease that has ended",
      "yield* this.#deleteAll((after) => this.#versions.attached.ofLease(id, KEYS_AT_A_TIME, after));",
      "",
    ],
    [
      "attaches keys to leases that do not exist",
      "if (request.lease !== NO_LEASE && !this.#leases.all.has(request.lease)) {",
      "if (request.lease < NO_LEASE) {",
    ],
    [
      "compacts what is yet to come",
      "if (revision > newest) {",
      "if (revision > newest + 2) {",
    ],
  ]),
  ...rulesOf("kv/store/kv_store.ts", [
    [
      "does not tell that a snapshot has brought other leases",
      "    this.onLeaseChange?.(undefined);\n",
      "",
    ],
  ]),
  ...rulesOf("etcd/member/lease_expiry.ts", [
    [
      "gives leases no time of their own when it begins to lead",
      "if (ledTerm !== 0) this.#beginAll(GRACE_MS);",
      "",
    ],
    [
      "takes a clock that jumps at its word",
      "Math.min(TICK_MS_MAX, this.#clock.now() - this.#tickedAt)",
      "this.#clock.now() - this.#tickedAt",
    ],
    [
      "keeps the old end of a lease that is renewed",
      "    this.#forget(id);\n    const lease",
      "    const lease",
    ],
    [
      "ends no lease",
      "if (ledTerm !== 0 && this.#over.size > 0 && !this.#isEnding) void this.#endAll();",
      "",
    ],
    [
      "tells that leases live on without asking the log",
      "await this.#node.propose(command, { deadlineMs: DEADLINE_MS });\n      for",
      "for",
    ],
    [
      "does not begin the time of a lease anew",
      "const end = this.#now() + lease.ttl * 1000 + graceMs;",
      "const end = this.#ends.get(id) ?? this.#now() + lease.ttl * 500 + graceMs;",
    ],
    [
      "gives up after a lease could not be ended once",
      "    this.#isEnding = false;\n",
      "",
    ],
  ]),
  ...rulesOf("etcd/member/auto_compaction.ts", [
    [
      "compacts all but the newest revision",
      "return store.revision - (autoCompaction?.retentionRevisions ?? Infinity);",
      "return autoCompaction === undefined ? 0 : store.revision;",
    ],
  ]),
];
