/** Tests the simulation of the SQL database, and its checker. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { missedEvents } from "../harness/sim/report.ts";
import { runServiceSeeds } from "../harness/sim/services.ts";
import { simulateSql } from "../harness/sim/sql/simulate_sql.ts";
import { SQL_EVENTS } from "../harness/sim/sql/sql_events.ts";
import { type Response, SqlHistory } from "../harness/sql/history.ts";
import { COUNTERS, INITIAL_STATE, type Step } from "../harness/sql/model.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";

fullTest("SQL transactions stay strictly serializable under faults", async () => {
  const summary = await runServiceSeeds("sql", 0, 250);
  assert.deepEqual(summary.failed, []);
  // Exclusive turns are too rare for so few seeds. A long sweep requires them.
  const missed = missedEvents(summary, SQL_EVENTS);
  assert.deepEqual(missed.filter((event) => event !== "exclusive turns requested"), []);
});

integrationTest("the SQL simulation is deterministic", async () => {
  const hashes = new Set<string>();
  for (let seed = 0; seed < 4; seed++) {
    const result = await simulateSql({ seed });
    assert.equal(result.violation, undefined);
    assert.deepEqual(await simulateSql({ seed }), result);
    hashes.add(result.traceHash);
  }
  assert.equal(hashes.size, 4);
});

const [KEY] = COUNTERS;
const increment = (seen: number): Step[] => [["get", KEY, 0, seen], ["add", KEY, 1]];
const wrote = (seen: number): Response => ({ type: "committed", steps: increment(seen) });
const read = (seen: number): Response => ({ type: "observed", steps: [["get", KEY, 0, seen]] });
const UNKNOWN: Response = { type: "unknown", code: "TIMED_OUT" };

type Journal = [id: number, seen: number][];

/** Checks operations that ran one after another, and have the IDs from 1 on. */
function check(responses: Response[], journal: Journal, counter = journal.length): void {
  const history = new SqlHistory();
  for (const response of responses) history.respond(history.call(), response);
  const rows = journal.map(([id, seen]) => [id, JSON.stringify(increment(seen))]);
  history.check([rows, [INITIAL_STATE.with(KEY, counter)]]);
}

test("the SQL checker lets a write of unknown outcome commit late, or never", () => {
  check([UNKNOWN, UNKNOWN, read(0), wrote(0), read(2)], [[4, 0], [1, 1]]);
});

const ANOMALIES: Record<string, [RegExp, ...Parameters<typeof check>]> = {
  "a lost write": [/is lost/, [wrote(0)], []],
  "a duplicate write": [/twice/, [UNKNOWN], [[1, 0], [1, 1]]],
  "a rejected write that commits": [/taken effect/, [{ type: "failed", code: "" }], [[1, 0]]],
  "a commit on stale data": [/but saw/, [UNKNOWN, UNKNOWN], [[1, 0], [2, 0]]],
  "the result of another attempt": [/has committed as/, [wrote(1)], [[1, 0]]],
  "a stale read": [/no state/, [wrote(0), read(0)], [[1, 0]]],
  "a dirty read": [/no state/, [UNKNOWN, read(1)], []],
  "reads that go back in time": [/no state/, [UNKNOWN, read(1), read(0)], [[1, 0]]],
  "a read of a later write": [/precedes/, [read(1), wrote(0)], [[2, 0]]],
  "reordered writes": [/precedes/, [wrote(1), wrote(0)], [[2, 0], [1, 1]]],
  "a partial write": [/the tables hold/, [wrote(0)], [[1, 0]], 0],
};

for (const [name, [message, ...history]] of Object.entries(ANOMALIES)) {
  test(`the SQL checker rejects ${name}`, () => assert.throws(() => check(...history), message));
}
