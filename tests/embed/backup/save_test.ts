/** The files that a backup creates, replaces and removes. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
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

test("a save does not replace the files of a node or of an open database", () =>
  withLoopbackCluster({}, async ({ path }) => {
    const save = (name: string) => replaceFile(path(name), (partial) => writeFile(partial, "new"));
    const databases = ["raft.db", "kv.db", "app.db", "app.db-wal", "app.db-shm"];
    mkdirSync(path("node"));
    for (const name of [...databases, "backup.db"]) writeFileSync(path(`node/${name}`), "old");
    for (const name of [...databases, "raft.db-wal"]) {
      await assert.rejects(save(`node/${name}`), { code: "DATA_EXISTS" });
    }
    await save("node/backup.db");
    await save("kv.db");
    const replaced = readdirSync(path("node"))
      .filter((name) => readFileSync(path(`node/${name}`), "utf8") !== "old");
    assert.deepEqual(replaced, ["backup.db"]);
  }));
