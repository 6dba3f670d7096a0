/** Detection of corruption that changes a column's type but not its bytes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bootstrapChecksum,
  decodeEntry,
  entryChecksum,
  snapshotChecksum,
} from "../../../src/storage/sqlite/rows.ts";
import type { SqlValue } from "../../../src/base/sqlite.ts";

const text = "the same bytes";
const bytes = new TextEncoder().encode(text);

test("decodeEntry() rejects a column of the wrong type even if the checksum matches", () => {
  const row: SqlValue[] = [5, 2, 0, bytes, bytes, entryChecksum(1, 5, 2, 0, bytes, bytes)];
  assert.equal(decodeEntry(1, row)?.type, "normal");
  for (const [column, value] of [[2, null], [3, text], [3, null], [4, text], [4, 0]] as const) {
    assert.equal(decodeEntry(1, row.with(column, value)), undefined, `${column} is ${value}`);
  }
});

test("checksums never match TEXT snapshot data or a BLOB bootstrap record", () => {
  assert.equal(snapshotChecksum(1, 5, text as unknown as Uint8Array), NaN);
  assert.equal(bootstrapChecksum(bytes as unknown as string), NaN);
});
