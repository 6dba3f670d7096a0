import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryBudget } from "../../../src/server/base/memory.ts";

test("memoryBudget() is proportional to the available memory between 128 MiB and 2 GiB", () => {
  const budgets = [-64, 128, 256, 1024, 2048, Infinity].map((mib) =>
    memoryBudget(64, mib * 2 ** 20)
  );
  assert.deepEqual(budgets, [4, 4, 8, 32, 64, 64]);
});
