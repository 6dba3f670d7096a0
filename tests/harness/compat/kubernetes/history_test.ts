/** What the Kubernetes scenario takes for a difference, on histories made up for it. */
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

/** Checks a watch from revision 10 on that told these of the writes. */
function watch(...events: readonly Write[]): void {
  checkWatch(WRITES, [{ list: list(10, { a: "1" }), events, reached: 17 }]);
}

test("lists that hold what was written up to their revision pass, in any order", () => {
  checkLists(WRITES, [
    list(17, { a: "3" }, 17),
    list(9, {}),
    list(12, { a: "1", b: "2" }, 10),
    list(16, { a: "3", b: "2" }),
  ]);
});

test("a list fails that is stale, lacks an object, or has one too many or in an old state", () => {
  assert.throws(() => checkLists(WRITES, [list(12, { a: "1", b: "2" }, 13)]), /stale/);
  assert.throws(() => checkLists(WRITES, [list(12, { a: "1" })]), /b as absent, not as 2/);
  assert.throws(() => checkLists(WRITES, [list(17, { a: "3", b: "2" })]), /b as 2, not as absent/);
  assert.throws(() => checkLists(WRITES, [list(13, { a: "1", b: "2" })]), /a as 1, not as 3/);
});

test("a watch passes only when it tells every write after its list once, in order", () => {
  const [first, second, third, last] = WRITES;
  watch(second, third, last);
  assert.throws(() => watch(second, last), /event 2 .* is DELETED b/);
  assert.throws(() => watch(second, third), /event 3 .* is missing/);
  assert.throws(() => watch(second, second, third, last), /event 2 .* is ADDED b/);
  assert.throws(() => watch(third, second, last), /event 1 .* is MODIFIED a/);
  assert.throws(() => watch(first, second, third, last), /event 1 .* is ADDED a/);
  assert.throws(() => watch(second, third, last, last), /event 4 .* not absent/);
});

test("a watch that began again from a new list may lack what came between", () => {
  const [, second, , last] = WRITES;
  checkWatch(WRITES, [
    { list: list(10, { a: "1" }), events: [second], reached: 12 },
    { list: list(13, { a: "3", b: "2" }), events: [last], reached: 17 },
  ]);
});

test("two writes with one revision are a difference", () => {
  const history = new History();
  for (const write of WRITES.toReversed()) history.add(write);
  assert.deepEqual(history.ordered(), WRITES);
  assert.equal(history.lastRevision, 17);
  history.add({ type: "ADDED", name: "c", state: "4", revision: 12 });
  assert.throws(() => history.ordered(), /one revision/);
});
