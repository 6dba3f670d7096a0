import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { findRuntime, RUNTIMES } from "../../scripts/npm/runtimes.ts";
import { fullTest } from "../harness/tiers.ts";

const MODULE = new URL("../../src/base/checkpointer.ts", import.meta.url);

fullTest("a checkpoint thread that cannot start is reported", { timeout: 120_000 }, (context) => {
  // Only Node can deny worker threads.
  const node = findRuntime(RUNTIMES.node24);
  if ("missing" in node) return context.skip(node.missing);
  const program = `import { Checkpointer } from "${MODULE}";
    console.log(await new Checkpointer("raft.db", []).checkpoint());`;
  const { stdout, stderr } = spawnSync(
    node.path,
    ["--permission", "--allow-fs-read=*", "--input-type=module", "--eval", program],
    { encoding: "utf8" },
  );
  assert.match(stderr, /Cannot start the checkpoint thread for raft.db: .*allow worker threads/);
  assert.match(stdout, /0/);
});
