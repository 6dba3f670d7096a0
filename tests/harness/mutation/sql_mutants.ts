/**
 * Mutants of the SQL database, which `deno task sim --sql` must kill.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Skipped comparisons, validations and barriers. */
export const SQL_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("embed/sqlite_machine/engine/executor.ts", [
    [
      "apply skips the comparison",
      "matches(statement, outcome) ? undefined : CONFLICT",
      "undefined",
    ],
  ]),
  ...mutantsOf("embed/sqlite_machine/engine/comparison.ts", [
    [
      "rows are not compared",
      "digest !== digestOfOutcome(outcome)",
      "digest?.startsWith(ERROR_PREFIX) !== isFailure(outcome)",
    ],
    [
      "errors are not compared",
      "digest !== digestOfOutcome(outcome)",
      "!isFailure(outcome) && digest !== digestOfOutcome(outcome)",
    ],
    ["counts of changes are not compared", "changes !== outcome.changes", "false"],
    ["rowids are not compared", "rowid === outcome.rowid", "true"],
  ]),
  ...mutantsOf("embed/sqlite_machine/judge.ts", [
    [
      "with mixed builds, a transaction may follow any write",
      "entry.follows === next.lastWrite",
      "true",
    ],
    [
      "with mixed builds, a batch does not count as a write",
      "lastWrite = entry.id",
      'lastWrite = entry.kind === "batch" ? next.lastWrite : entry.id',
    ],
  ]),
  ...mutantsOf("embed/database/attempt.ts", [
    ["a replay skips the comparison", "matches(this.steps[start + at], outcome)", "true"],
    [
      "a result that rests on uncommitted writes is not validated",
      "!commits && !this.isChained &&",
      "!commits &&",
    ],
    [
      "a speculative rowid is returned after the commit",
      "step.counts = countsOf(verdict.outcomes[at])",
      "step",
    ],
  ]),
  ...mutantsOf("embed/database/transaction.ts", [
    [
      "a transaction skips the read barrier",
      "await readBarrier(host, call);",
      "await host.checkServing();",
    ],
    [
      "a revoked view is replaced without a comparison",
      "this.#attempt.steps.map((step) => this.#outcomeOf(step)!)",
      "[]",
    ],
    [
      "a transaction in flight is reported to have had no effect",
      'if (attempt.state === "proposed") return;',
      "",
    ],
  ]),
  ...mutantsOf("embed/database/database.ts", [
    [
      "a query skips the read barrier",
      "if (barrier !== undefined) await barrier;",
      "barrier?.catch(() => {});",
    ],
  ]),
];
