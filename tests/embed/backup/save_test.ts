/** Temporary files of backups. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { replaceFile } from "../../../src/embed/backup/save.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";

test("a save removes the abandoned temporary files of its path and nothing else", () =>
  withLoopbackCluster({}, async ({ path }) => {
    const abandoned = ["", ".backup", ".backup.89abcdef.part"].map((end) =>
      `a.0123abcd.part${end}`
    );
    const unrelated = [
      "a.old.part",
      "a.0123abcd.part.keep",
      "a.b.0123abcd.part",
      "b.0123abcd.part",
    ];
    const inProgress = "a.ffffffff.part";
    mkdirSync(path("out"));
    for (const name of [...abandoned, ...unrelated, inProgress]) {
      writeFileSync(path(`out/${name}`), "");
      if (name !== inProgress) utimesSync(path(`out/${name}`), 1, 1);
    }
    await replaceFile(path("out/a"), (partial) => writeFile(partial, ""));
    assert.deepEqual(readdirSync(path("out")).sort(), ["a", inProgress, ...unrelated].sort());
  }));
