import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { LONG_READS_MAX, ReadScheduler } from "../../../src/etcd/member/read_scheduler.ts";
import type { Reading } from "../../../src/kv/mod.ts";

const LATER = Infinity;

/** A call whose client takes every answer at once. */
const CALL = { isOver: false, whenRoom: (read: () => void) => read() };

/** A read of so many pieces, which counts those that are read. */
function* piecesOf(count: number, read: { pieces: number }): Reading<number> {
  for (; read.pieces < count; read.pieces++) yield;
  return count;
}

test("a short read is answered at once, also while long ones go on", async () => {
  const scheduler = new ReadScheduler();
  const long = { pieces: 0 };
  let isAnswered = false;
  scheduler.read(piecesOf(100_000_000, long), CALL, LATER, false, () => {});
  scheduler.read(piecesOf(0, { pieces: 0 }), CALL, LATER, false, (error, result) => {
    assert.deepEqual([error, result], [null, 0]);
    isAnswered = true;
  });
  assert.ok(isAnswered);
  const before = long.pieces;
  await nextTurn();
  await nextTurn();
  assert.ok(long.pieces > before, "the event loop turns while it goes on");
  // Ends it.
  long.pieces = Infinity;
});

test("few long reads go on side by side, and all come to their end", async () => {
  const scheduler = new ReadScheduler();
  const reads = Array.from({ length: 3 * LONG_READS_MAX }, () => ({ pieces: 0 }));
  let answered = 0;
  let sideBySide = 0;
  await new Promise<void>((resolve) => {
    for (const read of reads) {
      scheduler.read(piecesOf(5_000, read), CALL, LATER, false, (error) => {
        assert.equal(error, null);
        // One that waits has read its first piece.
        const begun = reads.filter(({ pieces }) => pieces > 1 && pieces < 5_000).length;
        sideBySide = Math.max(sideBySide, begun);
        if (++answered === reads.length) resolve();
      });
    }
  });
  assert.ok(sideBySide <= LONG_READS_MAX, `${sideBySide} at a time`);
});

test("a read is given up when its caller does not wait any more", async () => {
  const scheduler = new ReadScheduler();
  const read = { pieces: 0 };
  const error = await new Promise((resolve) => {
    scheduler.read(piecesOf(100_000_000, read), CALL, Date.now() - 1, false, resolve);
  });
  assert.equal((error as Error).name, "Error");
  assert.equal(read.pieces, 0);
});

test("what a read throws goes to its caller, and others go on", async () => {
  const scheduler = new ReadScheduler();
  const failure = new Error("damaged");
  function* failing(): Reading<void> {
    yield;
    throw failure;
  }
  const [error, result] = await Promise.all([
    new Promise((resolve) => scheduler.read(failing(), CALL, LATER, false, resolve)),
    new Promise((resolve) =>
      scheduler.read(piecesOf(10, { pieces: 0 }), CALL, LATER, false, (_, count) => resolve(count))
    ),
  ]);
  assert.deepEqual([error, result], [failure, 10]);
});

test("a long read waits for its client to take others, and ends when nobody waits for it", async () => {
  const scheduler = new ReadScheduler();
  const [held, over] = [{ pieces: 0 }, { pieces: 0 }];
  let makeRoom = (): void => {};
  const call = {
    isOver: false,
    whenRoom(read: () => void): void {
      makeRoom = read;
    },
  };
  scheduler.read(piecesOf(1_000, held), call, LATER, false, () => {});
  const gone = { ...CALL };
  scheduler.read(
    piecesOf(1_000_000_000, over),
    gone,
    LATER,
    false,
    () => assert.fail("nobody waits"),
  );
  for (let tick = 0; tick < 5; tick++) await nextTurn();
  assert.equal(held.pieces, 0);
  gone.isOver = true;
  await nextTurn();
  const { pieces } = over;
  call.whenRoom = (read) => read();
  makeRoom();
  while (held.pieces < 1_000) await nextTurn();
  assert.equal(over.pieces, pieces);
});

test("a read of one key does not wait for long ones, however many begin", () => {
  const scheduler = new ReadScheduler();
  const long = { pieces: 0 };
  for (let count = 0; count < 10; count++) {
    scheduler.read(piecesOf(1_000, long), CALL, LATER, false, () => {});
  }
  let isAnswered = false;
  scheduler.read(piecesOf(0, { pieces: 0 }), CALL, LATER, true, () => isAnswered = true);
  assert.ok(isAnswered);
  long.pieces = Infinity;
});
