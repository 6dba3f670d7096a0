/** Tests that `ChurnMap` behaves like `Map` and does not retain deleted entries. */

import assert from "node:assert/strict";
import { test } from "node:test";
import process from "node:process";
import * as fc from "fast-check";
import { ChurnMap } from "../../src/base/churn_map.ts";
import { garbageCollector } from "../harness/garbage_collector.ts";
import { integrationTest } from "../harness/tiers.ts";

test("ChurnMap has the same entries and order as Map", async () => {
  const change = fc.record({ key: fc.nat(30), isDeletion: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(change, { minLength: 500, maxLength: 2_000 }), (changes) => {
      const [map, expected] = [new ChurnMap<number, number>(), new Map<number, number>()];
      for (const [value, { key, isDeletion }] of changes.entries()) {
        if (isDeletion) assert.equal(map.delete(key), expected.delete(key));
        else {
          map.set(key, value);
          expected.set(key, value);
        }
        assert.equal(map.get(key), expected.get(key));
        assert.equal(map.size, expected.size);
      }
      assert.deepEqual([...map.values()], [...expected.values()]);
    }),
    { numRuns: 20 },
  );
});

integrationTest("deleted entries do not survive minor garbage collections", () => {
  const collect = garbageCollector();
  const map = new ChurnMap<number, number[]>();
  let next = 0;
  const churn = (count: number): void => {
    for (const end = next + count; next < end; next++) {
      map.set(next, new Array(100).fill(next));
      map.delete(next - 16);
    }
  };
  churn(100);
  // Promote the map's hash table to the old generation.
  collect("full");
  const before = process.memoryUsage().heapUsed;
  for (let round = 0; round < 10; round++) {
    churn(1_000);
    collect("minor");
  }
  const retained = process.memoryUsage().heapUsed - before;
  assert.ok(retained < 3_000_000, `${retained} bytes retained`);
});
