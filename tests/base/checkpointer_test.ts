import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import process from "node:process";
import { test } from "node:test";
import { currentRuntime } from "../../scripts/npm/runtimes.ts";

const MODULE = new URL("../../src/base/checkpointer.ts", import.meta.url);

test("a checkpoint thread that cannot start is reported", {
  skip: currentRuntime().name !== "node" && "only Node can deny worker threads",
}, () => {
  const program = `import { Checkpointer } from "${MODULE}";
    console.log(await new Checkpointer("raft.db", []).checkpoint());`;
  const { stdout, stderr } = spawnSync(
    process.execPath,
    ["--permission", "--allow-fs-read=*", "--input-type=module", "--eval", program],
    { encoding: "utf8" },
  );
  assert.match(stderr, /Cannot start the checkpoint thread for raft.db: .*allow worker threads/);
  assert.match(stdout, /0/);
});
