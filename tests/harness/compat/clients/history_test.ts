/** The comparison behind `deno task clients` notices what a server or a client may do wrong. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Change, findProblems, type Journal } from "./history.ts";

type Told = [type: Change["type"], key: string, value: string, revision: number, seenMs?: number];

const HISTORY: Told[] = [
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

function problemsOf(history: Told[], told = history, said: Journal = ACKNOWLEDGED): string[] {
  const changes = history.map(([type, key, value, revision, seenMs = 0]) => ({
    ...{ type, key: `x/${key}`, value, revision, seenMs },
  }));
  const other = { type: "PUT", key: "y/data/1", value: "", revision: 1, seenMs: 0 } as const;
  const events = told.map((
    [type, key, value, revision],
  ) => ["event", type, `x/${key}`, value, revision]);
  return findProblems("x/", [other, ...changes], [...said, ...events], true);
}

function changed(at: number, ...replacement: Told[]): Told[] {
  return HISTORY.toSpliced(at, 1, ...replacement);
}

test("a client that saw what the store did has no problems", () => {
  assert.deepEqual(problemsOf(HISTORY), []);
});

test("a lease may end whose client heard nothing for its whole time, and no other", () => {
  const history = changed(8, HISTORY[8], ["DELETE", "kept/0", "", 9]);
  const givenUpAfter = (silentMs: number): string[] =>
    problemsOf(history, undefined, [...ACKNOWLEDGED, ["given up", "x/kept/0", silentMs]]);
  assert.deepEqual(givenUpAfter(30_000), []);
  assert.equal(givenUpAfter(10_000).length, 1);
});

test("each kind of problem is told", () => {
  const found: [string[], RegExp][] = [
    [problemsOf(HISTORY.filter(([, key]) => key !== "section/lock")), /^it never wrote/],
    [problemsOf(HISTORY, HISTORY, [["error", "write", ""]]), /^no write of it was acknowledged/],
    [
      problemsOf(HISTORY, HISTORY, [["put", "x/data/1", "b", 2]]),
      /^1 acknowledged writes are lost/,
    ],
    [problemsOf(HISTORY, changed(4)), /^event 5 of its watch is .*account\/1/],
    [problemsOf(HISTORY, changed(4, HISTORY[4], HISTORY[4])), /^event 6 of its watch/],
    [problemsOf(HISTORY, HISTORY.slice(0, -1)), /^event 10 of its watch is missing/],
    [
      problemsOf(changed(7, ["PUT", "section/lock", "one", 8]), undefined, [ACKNOWLEDGED[0]]),
      /^one and other held/,
    ],
    [problemsOf(changed(5, ["PUT", "account/1", "2", 6])), /^all accounts have 1 together/],
    [
      problemsOf(changed(8, ["DELETE", "left/0", "", 9, 4999])),
      /^the lease of left\/0 ended 1 ms early/,
    ],
    [problemsOf(changed(8)), /^the lease of left\/0 did not end/],
    [
      problemsOf(changed(8, HISTORY[8], ["DELETE", "kept/0", "", 9])),
      /^the lease of kept\/0 ended/,
    ],
  ];
  for (const [problems, pattern] of found) {
    assert.equal(problems.length, 1, `${pattern}: ${problems}`);
    assert.match(problems[0], pattern);
  }
});
