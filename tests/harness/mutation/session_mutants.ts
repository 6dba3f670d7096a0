/**
 * Mutants of command deduplication, result caching and session expiry.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of client sessions. */
export const SESSION_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/sessions/table.ts", [
    [
      "applies a command of a session again",
      "if (cached !== undefined) {",
      "if (cached !== undefined && sequence < 0) {",
    ],
    [
      "applies a command whose result was already acknowledged",
      'if (sequence <= session.acknowledged) return this.#reject("SEQUENCE_PASSED");',
      "",
    ],
    [
      "accepts sequence numbers that are too far ahead",
      "if (sequence > session.acknowledged + SESSION_WINDOW) return",
      "if (sequence < 0) return",
    ],
    [
      "expires sessions based on member-local state",
      "this.#nowMs + elapsedMs,",
      "this.#nowMs + elapsedMs + this.#counters.sessionDuplicates,",
    ],
    [
      "never lets sessions expire",
      "if (this.#nowMs - usedMs < timeoutMs) continue;",
      "continue;",
    ],
    [
      "evicts the most recently used session",
      "const { index, owner } of this.#sessions.values()",
      "const { index, owner } of [...this.#sessions.values()].reverse()",
    ],
    [
      "loses the sessions' LRU order on restart",
      "a.usedIndex - b.usedIndex || a.index - b.index",
      "a.index - b.index",
    ],
    [
      "does not store that a session was used",
      "    this.#sessions.set(index, session);\n    this.#touched.add(index);",
      "    this.#sessions.set(index, session);",
    ],
    [
      "does not store the clock of the sessions",
      "if (this.#clockChanged) delta.push",
      "if (this.#clockChanged && this.#nowMs < 0) delta.push",
    ],
    [
      "does not store that a session ended",
      "delta.push([SESSION + index, session && encodeSession(session)]);",
      "if (session) delta.push([SESSION + index, encodeSession(session)]);",
    ],
    [
      "acknowledges a higher sequence number than the client sent",
      "session.acknowledged = acknowledged;",
      "session.acknowledged = acknowledged + 1;",
    ],
    [
      "lets sessions expire although they are used",
      "    session.usedMs = this.#nowMs;\n",
      "",
    ],
    [
      "loses the session clock on restart",
      "this.#nowMs = clock === undefined ? 0 : read48(clock, 0);",
      "this.#nowMs = clock === undefined ? 0 : 0;",
    ],
    [
      "loses the size of cached results on restart",
      "for (const { bytes } of sessions) this.resultBytes += bytes;",
      "",
    ],
    [
      "answers with the log position of the second attempt",
      'return { type: "duplicate", cached };',
      'return { type: "duplicate", cached: { ...cached, index: entry.index } };',
    ],
  ]),
  ...mutantsOf("node/sessions/session.ts", [
    [
      "loses acknowledged sequence numbers on restart",
      "return { ...session, index,",
      "return { ...session, acknowledged: 0, index,",
    ],
    [
      "loses a session's last-used time on restart",
      "return { ...session, index,",
      "return { ...session, usedMs: 0, index,",
    ],
  ]),
  ...mutantsOf("node/sessions/machine.ts", [
    [
      "forgets the sessions at a restart and when it installs a snapshot",
      "this.#machine.sessionRows?.() ?? new Map()",
      "new Map()",
    ],
    [
      "keeps the result of another command",
      "results.filter((_, at) => applied[at].session !== undefined)",
      "results.filter((_, at) => applied[at].session !== undefined).reverse()",
    ],
    [
      "hands the state machine commands that were applied before",
      'commands.filter((_, at) => outcomes[at].type === "apply")',
      'commands.filter((_, at) => outcomes[at].type === "apply" || outcomes[at].type === "duplicate")',
    ],
  ]),
  ...mutantsOf("node/sessions/table.ts", [
    [
      "caches results based on the cache size at the end of the batch",
      "for (const { bytes } of released) this.#charge(session, -(bytes?.length ?? 0));",
      "",
    ],
    [
      "caches no results",
      "if (bytes.length <= room) {",
      "if (bytes.length < 0) {",
    ],
    [
      "keeps results of all sessions beyond their limit",
      "resultBytesMax - this.resultBytes",
      "resultBytesMax + Infinity",
    ],
  ]),
  ...mutantsOf("node/sessions/rows.ts", [
    [
      "a session is forgotten in a snapshot",
      "rows: [...rows].map(",
      "rows: [...rows].slice(1).map(",
    ],
  ]),
  ...mutantsOf("sim/cluster/replicated_state.ts", [
    [
      "the state machine does not commit session state",
      "this.updateRows(sessionChanges?.(results) ?? []);",
      "sessionChanges?.(results) ?? [];",
    ],
  ]),
];
