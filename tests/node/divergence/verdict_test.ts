import assert from "node:assert/strict";
import { test } from "node:test";
import { OutcomeLog, RANGE_FAILURES_MAX } from "../../../src/node/divergence/outcome_log.ts";
import { NEWER_RELEASE } from "../../../src/node/divergence/provenance.ts";
import {
  compareDigests,
  compareOutcomes,
  type Electorate,
} from "../../../src/node/divergence/verdict.ts";
import { ApplyError, type LogCommand } from "../../../src/node/mod.ts";

const THREE: Electorate = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  sourcesOf: () => [],
  findings: [],
};
const range = (failures: number[], firstIndex = 1, lastIndex = 9) => ({
  firstIndex,
  lastIndex,
  failures,
});

/** Returns the difference that peer 1 finds with peers 2, 3 and so on. */
function difference(own: number[], others: ReturnType<typeof range>[], electorate = THREE) {
  const reports = new Map(others.map((outcomes, at) => [at + 2, outcomes]));
  const found = compareOutcomes(electorate, 1, range(own), reports);
  return found && `${found.index} ${found.majority}`;
}

/** Returns which side has the majority if peer 1 has digest "a", or undefined for its own. */
function majority(others: string[], electorate = THREE) {
  const digests = new Map(others.map((digest, at) => [at + 2, digest]));
  return compareDigests(electorate, 1, 7, "a", digests)?.majority;
}

function withSources(sources: Record<number, number[]>, voters = THREE.voters): Electorate {
  return { ...THREE, voters, sourcesOf: (id) => sources[id] ?? [] };
}

test("compareOutcomes() ignores entries that a member has not applied or does not remember", () => {
  assert.equal(difference([2, 5, 8], [range([5, 8], 3), range([2, 5], 1, 7)]), undefined);
  assert.equal(difference([5], [range([]), range([], 6)]), "5 none");
});

test("compareOutcomes() outvotes a replica only with a majority that agrees with each other", () => {
  assert.equal(difference([], [range([4]), range([4])]), "4 other");
  assert.equal(difference([], [range([4]), range([4, 6])]), "4 none");
  const joint = { ...THREE, votersOutgoing: [1, 2, 4] };
  assert.equal(difference([], [range([4]), range([4])], joint), "4 none");
});

test("compareOutcomes() does not count a member after it was outvoted", () => {
  assert.equal(difference([], [range([3, 6]), range([6])]), "6 none");
});

test("compareDigests() needs a majority with one digest", () => {
  assert.deepEqual(
    [["a", "b"], ["b", "b"], ["b", "c"], ["b"]].map((others) => majority(others)),
    [undefined, "other", "none", "none"],
  );
});

test("a replica shares one vote with the source of its snapshot, and with its other copies", () => {
  assert.equal(majority(["b", "b"], withSources({ 3: [2] })), "none");
  assert.equal(majority(["b", "b"], withSources({ 2: [9], 3: [9] })), "none");
  assert.equal(majority(["a", "b"], withSources({ 2: [1] })), "none");
  assert.equal(difference([], [range([4]), range([4])], withSources({ 3: [2] })), "4 none");
  const five = [1, 2, 3, 4, 5];
  assert.equal(majority(["b", "b", "b", "b"], withSources({ 3: [2] }, five)), "other");
  assert.equal(majority(["b", "b", "b", "b"], withSources({ 3: [2], 4: [5] }, five)), "none");
});

test("members that run a newer release never outvote one that runs the cluster's version", () => {
  const newer = [NEWER_RELEASE];
  assert.equal(majority(["b", "b"], withSources({ 2: newer, 3: newer })), "none");
  assert.equal(majority(["b", "b"], withSources({ 2: newer })), "none");
  assert.equal(majority(["b", "b"], withSources({ 1: newer })), "other");
});

test("members that are known to differ from each other form no majority", () => {
  const dispute = { peerId: 2, index: 3, isStopped: false, differsFrom: [3], cause: "" };
  const findings = [{ ...dispute, recordedAt: 4 }];
  assert.equal(difference([], [range([6]), range([6])], { ...THREE, findings }), "6 none");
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
