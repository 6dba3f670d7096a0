/** Tests the Kubernetes history checker on synthetic histories. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkLists, checkWatch, History, type List, type Write } from "./history.ts";

const WRITES: readonly Write[] = [
  { type: "ADDED", name: "a", state: "1", revision: 10 },
  { type: "ADDED", name: "b", state: "2", revision: 12 },
  { type: "MODIFIED", name: "a", state: "3", revision: 13 },
  { type: "DELETED", name: "b", state: "2", revision: 17 },
];

function list(revision: number, states: Record<string, string>, notBefore = 0): List {
  return { revision, states: new Map(Object.entries(states)), notBefore };
}

/** Checks a watch that started at revision 10 and delivered `events`. */
function watch(...events: readonly Write[]): void {
  checkWatch(WRITES, [{ list: list(10, { a: "1" }), events, reached: 17 }]);
}

test("lists that match the writes up to their revision pass in any order", () => {
  checkLists(WRITES, [
    list(17, { a: "3" }, 17),
    list(9, {}),
    list(12, { a: "1", b: "2" }, 10),
    list(16, { a: "3", b: "2" }),
  ]);
});

test("a list fails if it is stale or has a missing, extra or outdated object", () => {
  assert.throws(() => checkLists(WRITES, [list(12, { a: "1", b: "2" }, 13)]), /stale/);
  assert.throws(() => checkLists(WRITES, [list(12, { a: "1" })]), /b as absent, not as 2/);
  assert.throws(() => checkLists(WRITES, [list(17, { a: "3", b: "2" })]), /b as 2, not as absent/);
  assert.throws(() => checkLists(WRITES, [list(13, { a: "1", b: "2" })]), /a as 1, not as 3/);
});

test("a watch passes only if it delivers every write after its list once and in order", () => {
  const [first, second, third, last] = WRITES;
  watch(second, third, last);
  assert.throws(() => watch(second, last), /event 2 .* is DELETED b/);
  assert.throws(() => watch(second, third), /event 3 .* is missing/);
  assert.throws(() => watch(second, second, third, last), /event 2 .* is ADDED b/);
  assert.throws(() => watch(third, second, last), /event 1 .* is MODIFIED a/);
  assert.throws(() => watch(first, second, third, last), /event 1 .* is ADDED a/);
  assert.throws(() => watch(second, third, last, last), /event 4 .* not absent/);
});

test("a watch that restarts from a new list may skip the events before that list", () => {
  const [, second, , last] = WRITES;
  checkWatch(WRITES, [
    { list: list(10, { a: "1" }), events: [second], reached: 12 },
    { list: list(13, { a: "3", b: "2" }), events: [last], reached: 17 },
  ]);
});

test("two writes with the same revision are rejected", () => {
  const history = new History();
  for (const write of WRITES.toReversed()) history.add(write);
  assert.deepEqual(history.ordered(), WRITES);
  assert.equal(history.lastRevision, 17);
  history.add({ type: "ADDED", name: "c", state: "4", revision: 12 });
  assert.throws(() => history.ordered(), /duplicate revision/);
});
