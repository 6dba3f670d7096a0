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
      "lets sessions expire by what this member has seen",
      "this.#nowMs + elapsedMs,",
      "this.#nowMs + elapsedMs + this.#counters.sessionDuplicates,",
    ],
    [
      "never lets sessions expire",
      "if (this.#nowMs - usedMs < timeoutMs) continue;",
      "continue;",
    ],
    [
      "ends the session that was used last when there are too many",
      "const { index, owner } of this.#sessions.values()",
      "const { index, owner } of [...this.#sessions.values()].reverse()",
    ],
    [
      "forgets at a restart which session was used least recently",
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
      "for (const index of this.#ended) delta.push([SESSION + index, undefined]);",
      "",
    ],
    [
      "acknowledges more than the client has said",
      "session.acknowledged = acknowledged;",
      "session.acknowledged = acknowledged + 1;",
    ],
    [
      "lets sessions expire although they are used",
      "    session.usedMs = this.#nowMs;\n",
      "",
    ],
    [
      "forgets at a restart what time it is",
      "this.#nowMs = clock === undefined ? 0 : read48(clock, 0);",
      "this.#nowMs = clock === undefined ? 0 : 0;",
    ],
    [
      "forgets at a restart how much the results take",
      "for (const { bytes } of sessions) this.#account.bytes += bytes;",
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
      "forgets at a restart what is acknowledged",
      "return { ...session, index,",
      "return { ...session, acknowledged: 0, index,",
    ],
    [
      "forgets at a restart when a session was used",
      "return { ...session, index,",
      "return { ...session, usedMs: 0, index,",
    ],
  ]),
  ...mutantsOf("node/sessions/machine.ts", [
    [
      "forgets the sessions at a restart and when it installs a snapshot",
      "this.#table.replace(this.#machine.sessionRows?.() ?? new Map());",
      "this.#table.replace(new Map());",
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
  ...mutantsOf("node/sessions/session.ts", [
    [
      "keeps results by what is kept when the batch is over",
      "for (const { bytes } of released) this.#add(session, -(bytes?.length ?? 0));",
      "",
    ],
    [
      "keeps no result",
      "if (this.#fits(session, bytes.length)) {",
      "if (bytes.length < 0) {",
    ],
    [
      "keeps results of all sessions beyond their limit",
      " &&\n      this.bytes + bytes <= this.#limits.resultBytesMax;",
      ";",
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
      "the state machine commits nothing of what sessions keep",
      "this.updateRows(batch.sessionChanges?.(results) ?? []);",
      "batch.sessionChanges?.(results) ?? [];",
    ],
  ]),
];
