import assert from "node:assert/strict";
import { test } from "node:test";
import { OutcomeLog, RANGE_FAILURES_MAX } from "../../../src/node/divergence/outcome_log.ts";
import { compareDigests, compareOutcomes } from "../../../src/node/divergence/verdict.ts";
import { ApplyError, type LogCommand } from "../../../src/node/mod.ts";

const THREE = { voters: [1, 2, 3], votersOutgoing: [] };
const range = (failures: number[], firstIndex = 1, lastIndex = 9) => ({
  firstIndex,
  lastIndex,
  failures,
});

/** Returns the differences that peer 1 finds with peers 2, 3 and so on. */
function differences(
  own: number[],
  others: ReturnType<typeof range>[],
  config: Parameters<typeof compareOutcomes>[0] = THREE,
) {
  const reports = new Map(others.map((outcomes, at) => [at + 2, outcomes]));
  return compareOutcomes(config, 1, range(own), reports).map((it) => `${it.index} ${it.majority}`);
}

test("compareOutcomes() ignores entries that a member has not applied or does not remember", () => {
  assert.deepEqual(differences([2, 5, 8], [range([5, 8], 3), range([2, 5], 1, 7)]), []);
  assert.deepEqual(differences([5], [range([]), range([], 6)]), ["5 none"]);
});

test("compareOutcomes() outvotes a replica only with a majority that agrees with each other", () => {
  assert.deepEqual(differences([], [range([4]), range([4])]), ["4 other"]);
  assert.deepEqual(differences([], [range([4]), range([4, 6])]), ["4 none"]);
  const joint = { voters: [1, 2, 3], votersOutgoing: [1, 2, 4] };
  assert.deepEqual(differences([], [range([4]), range([4])], joint), ["4 none"]);
});

test("compareOutcomes() does not count a member after it was outvoted", () => {
  assert.deepEqual(differences([], [range([3, 6]), range([6])]), ["3 own", "6 none"]);
});

test("compareDigests() needs a majority with one digest", () => {
  const majority = (...others: string[]) =>
    compareDigests(THREE, 1, 7, "a", new Map(others.map((it, at) => [at + 2, it]))).majority;
  assert.deepEqual(
    [majority("a", "b"), majority("b", "b"), majority("b", "c"), majority("b")],
    ["own", "other", "none", "none"],
  );
});

test("OutcomeLog bounds its memory, and never claims a range that it has cut", () => {
  const log = new OutcomeLog(0);
  const results = Array(1_000).fill(new ApplyError("no"));
  for (let base = 0; base < 200_000; base += 1_000) {
    const commands = results.map((_, at) => ({ index: base + at + 1 }) as LogCommand);
    log.add({ commands, lastApplied: base + 1_000 }, results);
  }
  const { firstIndex, lastIndex, failures } = log.range(1, Infinity);
  assert.ok(firstIndex > 60_000);
  assert.deepEqual([failures[0], failures.length], [firstIndex, RANGE_FAILURES_MAX]);
  assert.equal(lastIndex, failures.at(-1));
});
