/** Tests for the core bundle's growth limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { growthProblem } from "../../scripts/npm/size.ts";

const SILENT =
  "# Changelog\n\n## Unreleased\n\n- Faster.\n\n## 0.1.0\n\n- The core's bundle grew.\n";
const EXPLAINED = SILENT.replace("Faster.", "The core's bundle grew: it checks messages.");

test("the core bundle may grow by 10%, or more if the changelog explains it", () => {
  assert.equal(growthProblem(1100, 1000, SILENT), undefined);
  assert.equal(growthProblem(2000, 1000, EXPLAINED), undefined);
  assert.equal(growthProblem(2000, 1000, EXPLAINED.replace(/## 0[^]*/, "")), undefined);
});

test("growth explained only in an older release is rejected with both sizes", () => {
  assert.match(growthProblem(1101, 1000, SILENT)!, /by 10\.1 %, from 1000 to 1101 bytes/);
});
