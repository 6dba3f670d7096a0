/** Boundary tests for the log database's limits on region count and value size. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { createConfState, createEntry } from "../../src/raft/mod.ts";
import { SLOT_MAX, SqliteNodeStorage, VALUE_BYTES_MAX } from "../../src/storage/sqlite/mod.ts";
import { createRegionState } from "../../src/storage/region_state.ts";
import { connect } from "../../src/base/sqlite.ts";
import { checkLimits } from "../../src/storage/sqlite/region_storage.ts";
import { encodeRegion, REGION_COLUMNS } from "../../src/storage/sqlite/rows.ts";
import { fullTest } from "../harness/tiers.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

const identity = { cluster: "tests", id: 1 };
const state = createRegionState(undefined);

/** Inserts regions 1 to `count` directly into the database. */
function createRegions(directory: string, count: number): void {
  const database = connect(join(directory, "raft.db"));
  const parameters = REGION_COLUMNS.map(() => "?").join(", ");
  const insert = database.prepare(
    `INSERT INTO raft_state (${REGION_COLUMNS.join(", ")}) VALUES (${parameters})`,
  );
  database.run("BEGIN");
  for (let slot = 1; slot <= count; slot++) {
    insert.run(...encodeRegion({ slot, regionId: slot, peerId: 1 }, state));
  }
  database.run("COMMIT");
  database.close();
}

fullTest(
  "a database holds 131,071 regions and rejects one more",
  { timeout: 300_000 },
  () =>
    withDirectory(async (directory) => {
      assert.equal(SLOT_MAX, 131_071);
      await (await SqliteNodeStorage.open({ data: directory, ...identity })).close();
      createRegions(directory, SLOT_MAX - 1);
      const storage = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
      });
      try {
        const last = await storage.createRegion({ regionId: SLOT_MAX, peerId: 1 });
        await last.append({ entries: [createEntry({ index: 1, term: 1 })] });
        await assert.rejects(storage.createRegion({ regionId: SLOT_MAX + 1, peerId: 1 }), {
          code: "STORAGE_LIMIT",
          message: /cannot create another region in .*: the limit is 131071/,
        });
        await last.append({ entries: [createEntry({ index: 2, term: 1 })] });
      } finally {
        await storage.close();
      }
      const again = await SqliteNodeStorage.open({
        data: directory,
        ...identity,
      });
      const region = again.region(SLOT_MAX)!;
      await region.append({ entries: [createEntry({ index: 3, term: 1 })] });
      assert.deepEqual(region.entries(1, 4, Infinity).map(({ index }) => index), [1, 2, 3]);
      await again.close();
    }),
);

// The large buffers are never accessed, so they use no physical memory.
test("snapshots and entries (command plus context) are limited to exactly 512 MiB", () => {
  const bytes = (length: number) => new Uint8Array(length);
  const entry = (command: Uint8Array, context?: Uint8Array) => ({
    entries: [createEntry({ index: 1, term: 1, command, context })],
  });
  const metadata = { index: 1, term: 1, confState: createConfState({ voters: [1] }) };
  const limit = VALUE_BYTES_MAX;
  assert.equal(checkLimits(state, entry(bytes(limit))), limit);
  assert.equal(checkLimits(state, entry(bytes(limit - 1), bytes(1))), limit);
  assert.equal(checkLimits(state, { snapshot: { metadata, data: bytes(limit) } }), 0);
  const rejected = (name: string) => ({
    code: "STORAGE_LIMIT",
    message: `cannot store ${name} of 536870913 bytes: the limit is 536870912`,
  });
  assert.throws(() => checkLimits(state, entry(bytes(limit + 1))), rejected("an entry"));
  assert.throws(() => checkLimits(state, entry(bytes(limit), bytes(1))), rejected("an entry"));
  assert.throws(
    () => checkLimits(state, { snapshot: { metadata, data: bytes(limit + 1) } }),
    rejected("a snapshot"),
  );
});

test("an oversized entry is rejected without writing to disk", () =>
  withDirectory(async (directory) => {
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    const command = new Uint8Array(VALUE_BYTES_MAX + 1);
    await assert.rejects(
      region.append({ entries: [createEntry({ index: 1, term: 1, command })] }),
      {
        code: "STORAGE_LIMIT",
      },
    );
    await storage.close();
    const again = await SqliteNodeStorage.open({ data: directory, ...identity });
    assert.equal(again.region(1)?.lastIndex(), 0);
    await again.close();
  }));
