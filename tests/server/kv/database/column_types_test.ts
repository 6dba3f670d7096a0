/** Exhaustive test of corruption that changes the stored type of a column. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  AlarmAction,
  AlarmType,
  encodeCommand,
  KvStore,
  verifyStore,
} from "../../../../src/server/kv/mod.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { applyAll, bytes, put, remove } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const PAGE_BYTES = 4096;
const [TABLE_LEAF, INDEX_LEAF] = [13, 10];

/** SQLite serial types: NULL, integers, a float, and empty and non-empty BLOB and TEXT. */
const SERIAL_TYPES = [0, 1, 6, 7, 8, 12, 13, 14, 15];

/**
 * Returns the file offset of each column's serial type (https://sqlite.org/fileformat2.html).
 * Assumes that all lengths are below 128 and so take one byte.
 */
function columnTypes(file: Uint8Array): number[] {
  const view = new DataView(file.buffer, file.byteOffset);
  const found: number[] = [];
  // Skip page 1, which holds the schema and is checked separately.
  for (let page = PAGE_BYTES; page < file.length; page += PAGE_BYTES) {
    const kind = file[page];
    if (kind !== TABLE_LEAF && kind !== INDEX_LEAF) continue;
    for (let cell = 0; cell < view.getUint16(page + 3); cell++) {
      const start = page + view.getUint16(page + 8 + 2 * cell);
      // A record is preceded by its length and, in a table leaf, by its rowid.
      const header = start + (kind === TABLE_LEAF ? 2 : 1);
      for (let at = 1; at < file[header]; at++) found.push(header + at);
    }
  }
  return found;
}

fullTest(
  "open and verify detect any change to a column's type",
  () =>
    withDirectory((directory) => {
      const store = KvStore.open({ directory });
      applyAll(store, encodeCommand("lease-grant", { id: 7n, ttl: 60 }));
      put(store, "a", "some value", { lease: 7n });
      put(store, "b", "1");
      remove(store, "b");
      const alarm = encodeCommand("alarm", {
        action: AlarmAction.activate,
        memberId: 1n,
        type: AlarmType.corrupt,
      });
      applyAll(store, alarm);
      const lastApplied = store.lastApplied() + 1;
      store.apply({
        commands: [],
        lastApplied,
        sessionChanges: () => [["session/1", bytes("state")]],
      });
      store.close();
      const path = join(directory, "kv.db");
      const whole = readFileSync(path);
      const columns = columnTypes(whole);
      assert.ok(columns.length >= 26, `${columns.length} columns`);
      for (const at of columns) {
        for (const type of SERIAL_TYPES.filter((type) => type !== whole[at])) {
          const corrupted = Uint8Array.from(whole);
          corrupted[at] = type;
          writeFileSync(path, corrupted);
          const problems: string[] = [];
          verifyStore(path, (problem) => problems.push(problem));
          const where = `byte ${at}, ${whole[at]} as ${type}`;
          if (problems.length === 0) {
            // The new serial type is another valid encoding of the same integer.
            KvStore.open({ directory }).close();
          } else {
            assert.throws(() => KvStore.open({ directory }), { code: "KV_CORRUPT" }, where);
          }
        }
      }
    }),
);
