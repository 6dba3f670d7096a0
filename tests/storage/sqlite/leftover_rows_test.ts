import assert from "node:assert/strict";
import { open as openFile } from "node:fs/promises";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  createConfState,
  createEntry,
  type RaftLogEntry,
  type Snapshot,
} from "../../../src/raft/mod.ts";
import type { RaftStorage } from "../../../src/storage/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { until } from "../../harness/wait.ts";

/** Long timeout, because the tests write thousands of rows. */
const SLOW = { timeout: 300_000 };

/** Number of probe syncs without a new transaction after which the storage is considered idle. */
const IDLE_SYNCS = 20;

const identity = { cluster: "tests", id: 1 };

function entriesOf(low: number, high: number): RaftLogEntry[] {
  const command = new Uint8Array(10);
  const entries: RaftLogEntry[] = [];
  for (let index = low; index <= high; index++) {
    entries.push(createEntry({ index, term: 1, command }));
  }
  return entries;
}

function snapshotAt(index: number): Snapshot {
  const confState = createConfState({ voters: [1] });
  return { metadata: { index, term: 1, confState }, data: new Uint8Array(100) };
}

function open(directory: string): Promise<SqliteNodeStorage> {
  return SqliteNodeStorage.open({ data: directory, ...identity });
}

/** Waits until background deletion has left `rows` rows, and gives it time to go on needlessly. */
async function deletion(storage: SqliteNodeStorage, directory: string, rows: number) {
  await until(`${rows} rows are left`, () => rowsIn(directory) <= rows);
  const file = await openFile(join(directory, "probe"), "w");
  let transactions: number;
  do {
    transactions = storage.counters().transactions;
    for (let sync = 0; sync < IDLE_SYNCS; sync++) {
      await file.write("x");
      await file.datasync();
    }
  } while (storage.counters().transactions > transactions);
  await file.close();
}

/** Counts the `raft_log` rows that are committed. */
function rowsIn(directory: string): number {
  const database = new DatabaseSync(join(directory, "raft.db"));
  try {
    return database.prepare("SELECT count(*) AS rows FROM raft_log").get()?.rows as number;
  } finally {
    database.close();
  }
}

test("a snapshot far beyond an empty log is installed in a few transactions", () =>
  withDirectory(async (directory) => {
    const storage = await open(directory);
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    await region.append({ snapshot: snapshotAt(1_000_000) });
    await region.append({ entries: entriesOf(1_000_001, 1_000_010) });
    await region.compact(1_000_008);
    await deletion(storage, directory, 2);
    // The last transaction is counted once it is synced, which close() waits for.
    await storage.close();
    // One transaction each for the region, snapshot, entries, compaction and row deletion.
    assert.equal(storage.counters().transactions, 5);
    assert.equal(rowsIn(directory), 2);
  }));

test(
  "rows obsoleted by a snapshot are deleted without scanning the gap after them",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      const storage = await open(directory);
      const region = await storage.createRegion({ regionId: 1, peerId: 1 });
      await region.append({ entries: entriesOf(1, 5000) });
      const before = storage.counters().transactions;
      await region.append({ snapshot: snapshotAt(1_000_000) });
      await deletion(storage, directory, 0);
      await storage.close();
      // One transaction for the snapshot, then five that delete up to 1,024 rows each.
      assert.equal(storage.counters().transactions - before, 1 + 5);
      assert.equal(rowsIn(directory), 0);
    }),
);

test(
  "rows obsoleted by two snapshots are deleted after a restart",
  SLOW,
  () =>
    withDirectory(async (directory) => {
      let storage = await open(directory);
      let region = await storage.createRegion({ regionId: 1, peerId: 1 });
      await region.append({ entries: entriesOf(1, 5000) });
      await region.append({ snapshot: snapshotAt(1_000_000) });
      await region.append({ entries: entriesOf(1_000_001, 1_003_000) });
      await region.append({
        snapshot: snapshotAt(2_000_000),
        entries: entriesOf(2_000_001, 2_000_007),
      });
      await storage.close();
      assert.ok(rowsIn(directory) > 3000, "obsolete rows remain when the storage is closed");
      storage = await open(directory);
      await deletion(storage, directory, 7);
      region = storage.region(1) as RaftStorage;
      assert.deepEqual(
        region.entries(2_000_001, 2_000_008, Infinity),
        entriesOf(2_000_001, 2_000_007),
      );
      await storage.close();
      const { transactions } = storage.counters();
      assert.ok(transactions > 2 && transactions < 10, `${transactions} transactions`);
      assert.equal(rowsIn(directory), 7);
    }),
);

const STEP = fc.record({
  kind: fc.constantFrom("append", "append", "compact", "install", "install beyond", "restart"),
  amount: fc.integer({ min: 0, max: 80 }),
  waits: fc.boolean(),
});

test("every obsolete row is deleted, and no other row", SLOW, () =>
  fc.assert(
    fc.asyncProperty(fc.array(STEP, { minLength: 10, maxLength: 30 }), (steps) =>
      withDirectory(async (directory) => {
        let storage = await open(directory);
        await storage.createRegion({ regionId: 1, peerId: 1 });
        for (const { kind, amount, waits } of steps) {
          const region = storage.region(1)!;
          const last = region.lastIndex();
          const within = Math.min(last, region.firstIndex() + amount);
          let write: Promise<unknown>;
          if (kind === "restart") {
            await storage.close();
            storage = await open(directory);
            continue;
          } else if (kind === "compact") {
            write = region.compact(within);
          } else if (kind === "install") {
            write = region.append({ snapshot: snapshotAt(within) });
          } else if (kind === "append") {
            write = region.append({ entries: entriesOf(last + 1, last + amount) });
          } else write = region.append({ snapshot: snapshotAt(last + 100 * amount) });
          if (waits) {
            await write;
          }
        }
        const region = storage.region(1)!;
        // Each transaction without entries is followed by the deletion of another batch.
        for (let batch = 0; batch < steps.length + 2; batch++) {
          await region.append({});
        }
        const [first, last] = [region.firstIndex(), region.lastIndex()];
        await storage.close();
        assert.equal(rowsIn(directory), last - first + 1);
        // Opening verifies that the log has no gap.
        await (await open(directory)).close();
      })),
    { numRuns: 10 },
  ));

test("deletion keeps up with transactions that mix large and small appends", () =>
  withDirectory(async (directory) => {
    const storage = await open(directory);
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    const append = (count: number) => {
      const last = region.lastIndex();
      return region.append({ entries: entriesOf(last + 1, last + count) });
    };
    for (let round = 0; round < 20; round++) {
      const compacted = region.compact(region.lastIndex());
      await Promise.all([compacted, append(30), append(40), append(30)]);
    }
    await storage.close();
    // The last round's rows, and those whose compaction became durable with them.
    assert.equal(rowsIn(directory), 200);
  }));
