/** Tests the file system helpers. */

import assert from "node:assert/strict";
import { mkdirSync, rmdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { afterDirectoryChange } from "../../src/base/files.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

test("afterDirectoryChange() skips only a check that passed after the last possible change", () =>
  withDirectory((parent) => {
    const directory = join(parent, "data");
    mkdirSync(directory);
    let isFailing = false;
    let runs = 0;
    let nowMs = 0;
    const check = afterDirectoryChange(directory, () => {
      runs++;
      if (isFailing) throw new Error("failed");
    }, { now: () => nowMs });
    const runsAt = (...times: number[]): number => {
      runs = 0;
      for (nowMs of times) check();
      return runs;
    };
    assert.equal(runsAt(0, 1_000, 2_000, 3_000), 4);
    assert.equal(runsAt(4_000, 5_000), 0);

    // The file system's clock is not mocked, so change the directory until it has advanced.
    for (const { ctimeMs } = statSync(directory); statSync(directory).ctimeMs === ctimeMs;) {
      mkdirSync(join(directory, "entry"));
      rmdirSync(join(directory, "entry"));
    }
    isFailing = true;
    for (const time of [6_000, 9_000, 12_000]) assert.throws(() => runsAt(time), /failed/);
    isFailing = false;
    assert.equal(runsAt(13_000, 14_000), 1);

    rmdirSync(directory);
    assert.equal(runsAt(15_000, 18_000, 21_000), 3);
  }));
