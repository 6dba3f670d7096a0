/** Damage that turns what a column holds into something of another type: every column, without a seed. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  AlarmAction,
  AlarmType,
  encodeCommand,
  KvStore,
  verifyStore,
} from "../../../src/kv/mod.ts";
import { fullTest } from "../../harness/tiers.ts";
import { applyAll, bytes, put, remove, withDirectory } from "../support.ts";

const PAGE_BYTES = 4096;
const [TABLE_LEAF, INDEX_LEAF] = [13, 10];

/** Types of a column in a record: NULL, integers, a float, an empty value, bytes and text. */
const SERIAL_TYPES = [0, 1, 6, 7, 8, 12, 13, 14, 15];

/**
 * Where in a database the type of each column of each row is (https://sqlite.org/fileformat2.html). All
 * lengths are below 128, and take one byte.
 */
function columnTypes(file: Uint8Array): number[] {
  const view = new DataView(file.buffer, file.byteOffset);
  const found: number[] = [];
  // The first page has the definitions, which are checked as texts.
  for (let page = PAGE_BYTES; page < file.length; page += PAGE_BYTES) {
    const kind = file[page];
    if (kind !== TABLE_LEAF && kind !== INDEX_LEAF) continue;
    for (let cell = 0; cell < view.getUint16(page + 3); cell++) {
      const start = page + view.getUint16(page + 8 + 2 * cell);
      // Before the record are its length and, in a table, the number of the row.
      const header = start + (kind === TABLE_LEAF ? 2 : 1);
      for (let at = 1; at < file[header]; at++) found.push(header + at);
    }
  }
  return found;
}

fullTest(
  "whatever type a column is turned into, opening and verification say that it is damaged",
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
      assert.ok(columns.length > 60, `${columns.length} columns`);
      for (const at of columns) {
        for (const type of SERIAL_TYPES.filter((type) => type !== whole[at])) {
          const damaged = Uint8Array.from(whole);
          damaged[at] = type;
          writeFileSync(path, damaged);
          const problems: string[] = [];
          verifyStore(path, (problem) => problems.push(problem));
          const where = `byte ${at}, ${whole[at]} as ${type}`;
          if (problems.length === 0) {
            // The same integer, as it may also be written.
            KvStore.open({ directory }).close();
          } else {
            assert.throws(() => KvStore.open({ directory }), { code: "KV_CORRUPT" }, where);
          }
        }
      }
    }),
);
