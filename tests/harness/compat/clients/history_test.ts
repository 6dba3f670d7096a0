/** Tests that the history checker of the client harness detects each kind of violation. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Change, findProblems, type Journal } from "./history.ts";

type EventRow = [
  type: Change["type"],
  key: string,
  value: string,
  revision: number,
  seenMs?: number,
];

const HISTORY: EventRow[] = [
  ["PUT", "data/1", "a", 2],
  ["PUT", "kept/0", "", 3],
  ["PUT", "left/0", "5000", 4],
  ["PUT", "section/lock", "one", 5],
  ["PUT", "account/0", "-1", 6],
  ["PUT", "account/1", "1", 6],
  ["PUT", "section/lock", "other", 7],
  ["DELETE", "data/1", "", 8],
  ["DELETE", "left/0", "", 9, 5000],
  ["PUT", "end", "", 10],
];
const ACKNOWLEDGED = [["put", "x/data/1", "a", 2], ["deleted", "x/data/1", 8], [
  "kept",
  "x/kept/0",
]];

function problemsOf(
  history: EventRow[],
  received = history,
  journal: Journal = ACKNOWLEDGED,
): string[] {
  const changes = history.map(([type, key, value, revision, seenMs = 0]) => ({
    ...{ type, key: `x/${key}`, value, revision, seenMs },
  }));
  const other = { type: "PUT", key: "y/data/1", value: "", revision: 1, seenMs: 0 } as const;
  const events = received.map((
    [type, key, value, revision],
  ) => ["event", type, `x/${key}`, value, revision]);
  return findProblems("x/", [other, ...changes], [...journal, ...events], true);
}

function changed(at: number, ...replacement: EventRow[]): EventRow[] {
  return HISTORY.toSpliced(at, 1, ...replacement);
}

test("a journal that matches the history has no problems", () => {
  assert.deepEqual(problemsOf(HISTORY), []);
});

test("a renewed lease may expire only if its client got no response for the whole TTL", () => {
  const history = changed(8, HISTORY[8], ["DELETE", "kept/0", "", 9]);
  const abandonedAfter = (silentMs: number): string[] =>
    problemsOf(history, undefined, [...ACKNOWLEDGED, ["abandoned", "x/kept/0", silentMs]]);
  assert.deepEqual(abandonedAfter(30_000), []);
  assert.equal(abandonedAfter(10_000).length, 1);
});

test("each kind of violation is reported", () => {
  const found: [string[], RegExp][] = [
    [problemsOf(HISTORY.filter(([, key]) => key !== "section/lock")), /^the client never wrote/],
    [problemsOf(HISTORY, HISTORY, [["error", "write", ""]]), /^no write was acknowledged/],
    [
      problemsOf(HISTORY, HISTORY, [["put", "x/data/1", "b", 2]]),
      /^1 acknowledged writes are lost/,
    ],
    [problemsOf(HISTORY, changed(4)), /^watch event 5 is .*account\/1/],
    [problemsOf(HISTORY, changed(4, HISTORY[4], HISTORY[4])), /^watch event 6/],
    [problemsOf(HISTORY, HISTORY.slice(0, -1)), /^watch event 10 is missing/],
    [
      problemsOf(changed(7, ["PUT", "section/lock", "one", 8]), undefined, [ACKNOWLEDGED[0]]),
      /^one and other held/,
    ],
    [problemsOf(changed(5, ["PUT", "account/1", "2", 6])), /^the account balances sum to 1/],
    [
      problemsOf(changed(8, ["DELETE", "left/0", "", 9, 4999])),
      /^the lease of left\/0 expired 1 ms early/,
    ],
    [problemsOf(changed(8)), /^the lease of left\/0 did not expire/],
    [
      problemsOf(changed(8, HISTORY[8], ["DELETE", "kept/0", "", 9])),
      /^the lease of kept\/0 expired/,
    ],
  ];
  for (const [problems, pattern] of found) {
    assert.equal(problems.length, 1, `${pattern}: ${problems}`);
    assert.match(problems[0], pattern);
  }
});
