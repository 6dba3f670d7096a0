/** The bbolt writer, read back with the reader that the import tests check against etcd's files. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { type Entries, readBucket, writeBuckets } from "./support.ts";

function entries(count: number, keyBytes: number, valueBytes: (at: number) => number): Entries {
  return Array.from({ length: count }, (_, at) => [
    Buffer.from(`${at}`.padStart(keyBytes, "0")),
    Buffer.alloc(valueBytes(at), at),
  ]);
}

test("buckets of any size and with overflow pages round-trip in both directions", () =>
  withDirectory((directory) => {
    const file = join(directory, "db");
    const buckets = {
      empty: [],
      single: entries(1, 1, () => 0),
      mixed: entries(300, 8, (at) => (at * 7919) % 13_000),
      longKeys: entries(50, 5000, () => 1),
    };
    writeBuckets(file, buckets);
    for (const [name, expected] of Object.entries(buckets)) {
      assert.deepEqual(readBucket(file, name), expected);
      assert.deepEqual(readBucket(file, name, true), expected.toReversed());
    }
  }));

test("every branch page has at least two children, as bbolt requires", () =>
  withDirectory((directory) => {
    const file = join(directory, "db");
    // Four of these keys fill a page, so the trees have up to four levels.
    for (let count = 5; count < 120; count++) {
      const bucket = entries(count, 1000, () => 0);
      writeBuckets(file, { bucket });
      assert.equal(readBucket(file, "bucket").length, count);
      const bytes = readFileSync(file);
      const children = [];
      for (let at = 0; at < bytes.length - 32; at += 4096 * (1 + bytes.readUInt32LE(at + 12))) {
        if (bytes.readUInt16LE(at + 8) === 1) children.push(bytes.readUInt16LE(at + 10));
      }
      assert.ok(children.length > 0 && Math.min(...children) >= 2, `${count}: ${children}`);
    }
  }));
