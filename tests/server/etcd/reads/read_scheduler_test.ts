import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { LONG_READS_MAX, ReadScheduler } from "../../../../src/server/etcd/reads/read_scheduler.ts";
import type { IncrementalRead } from "../../../../src/server/kv/mod.ts";

const LATER = Infinity;

/** A call without backpressure. */
const CALL = { isOver: false, whenCapacity: (read: () => void) => read() };

/** Simulates a read of `count` chunks and records its progress in `read`. */
function* chunkedRead(count: number, read: { chunks: number }): IncrementalRead<number> {
  for (; read.chunks < count; read.chunks++) yield;
  return count;
}

test("a short read completes immediately while a long read is in progress", async () => {
  const scheduler = new ReadScheduler(() => true);
  const long = { chunks: 0 };
  let isSettled = false;
  scheduler.read(chunkedRead(100_000_000, long), CALL, LATER, false, () => {});
  scheduler.read(chunkedRead(0, { chunks: 0 }), CALL, LATER, false, (error, result) => {
    assert.deepEqual([error, result], [null, 0]);
    isSettled = true;
  });
  assert.ok(isSettled);
  const before = long.chunks;
  await nextTurn();
  await nextTurn();
  assert.ok(long.chunks > before, "the long read advances across event loop turns");
  // Make the long read finish.
  long.chunks = Infinity;
});

test("at most LONG_READS_MAX long reads run concurrently, and all complete", async () => {
  const scheduler = new ReadScheduler(() => true);
  const reads = Array.from({ length: 3 * LONG_READS_MAX }, () => ({ chunks: 0 }));
  let settled = 0;
  let concurrency = 0;
  await new Promise<void>((resolve) => {
    for (const read of reads) {
      scheduler.read(chunkedRead(5_000, read), CALL, LATER, false, (error) => {
        assert.equal(error, null);
        // A queued read has read only its first chunk.
        const begun = reads.filter(({ chunks }) => chunks > 1 && chunks < 5_000).length;
        concurrency = Math.max(concurrency, begun);
        if (++settled === reads.length) resolve();
      });
    }
  });
  assert.ok(concurrency <= LONG_READS_MAX, `${concurrency} at a time`);
});

test("a read fails once its deadline has passed", async () => {
  const scheduler = new ReadScheduler(() => true);
  const read = { chunks: 0 };
  const error = await new Promise((resolve) => {
    scheduler.read(chunkedRead(100_000_000, read), CALL, Date.now() - 1, false, resolve);
  });
  assert.equal((error as Error).name, "Error");
  assert.equal(read.chunks, 0);
});

test("a read error reaches its caller and does not affect other reads", async () => {
  const scheduler = new ReadScheduler(() => true);
  const failure = new Error("corrupt");
  function* failing(): IncrementalRead<void> {
    yield;
    throw failure;
  }
  const [error, result] = await Promise.all([
    new Promise((resolve) => scheduler.read(failing(), CALL, LATER, false, resolve)),
    new Promise((resolve) =>
      scheduler.read(
        chunkedRead(10, { chunks: 0 }),
        CALL,
        LATER,
        false,
        (_, count) => resolve(count),
      )
    ),
  ]);
  assert.deepEqual([error, result], [failure, 10]);
});

test("a long read waits under backpressure and stops when its call ends", async () => {
  const scheduler = new ReadScheduler(() => true);
  const [held, over] = [{ chunks: 0 }, { chunks: 0 }];
  let drain = (): void => {};
  const call = {
    isOver: false,
    whenCapacity(read: () => void): void {
      drain = read;
    },
  };
  scheduler.read(chunkedRead(1_000, held), call, LATER, false, () => {});
  const gone = { ...CALL };
  scheduler.read(
    chunkedRead(1_000_000_000, over),
    gone,
    LATER,
    false,
    () => assert.fail("a cancelled read must not settle"),
  );
  for (let tick = 0; tick < 5; tick++) await nextTurn();
  assert.equal(held.chunks, 0);
  gone.isOver = true;
  await nextTurn();
  const { chunks } = over;
  call.whenCapacity = (read) => read();
  drain();
  while (held.chunks < 1_000) await nextTurn();
  assert.equal(over.chunks, chunks);
});

test("a single-key read bypasses queued long reads", () => {
  const scheduler = new ReadScheduler(() => true);
  const long = { chunks: 0 };
  for (let count = 0; count < 10; count++) {
    scheduler.read(chunkedRead(1_000, long), CALL, LATER, false, () => {});
  }
  let isSettled = false;
  scheduler.read(chunkedRead(0, { chunks: 0 }), CALL, LATER, true, () => isSettled = true);
  assert.ok(isSettled);
  long.chunks = Infinity;
});

test("queued reads do not keep their first chunk", async () => {
  const scheduler = new ReadScheduler(() => true);
  let [holding, peak] = [0, 0];
  function* reading(): IncrementalRead<number> {
    peak = Math.max(peak, ++holding);
    try {
      return yield* chunkedRead(100, { chunks: 0 });
    } finally {
      holding--;
    }
  }
  const read = () =>
    new Promise((resolve) => scheduler.read(reading, CALL, LATER, false, (_, n) => resolve(n)));
  assert.deepEqual(await Promise.all(Array.from({ length: 50 }, read)), Array(50).fill(100));
  assert.ok(peak <= 2 * LONG_READS_MAX + 1, `${peak} reads held chunks`);
});
