/** A write that stalls every member: its diagnosis, and the recovery in `docs/library/backup.md`. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { currentRuntime, runArguments } from "../../scripts/npm/runtimes.ts";
import {
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
  saveBackup,
} from "../../src/api/backup.ts";
import { openDatabase } from "../../src/api/sqlite.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";
import { flaredb } from "../embed/open/support.ts";
import { TestProcess } from "../harness/process.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { integrationTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";

const SERVICE = fileURLToPath(new URL("runaway_service.ts", import.meta.url));
const LONG = { timeout: 300_000 };

/** Runs the members until they exit or have all stalled, and returns their output. */
async function run(root: string, mode: "write" | "restart" | "fixed"): Promise<string> {
  const child = new TestProcess(process.execPath, [
    ...runArguments(currentRuntime().name, SERVICE),
    root,
    mode,
  ]);
  try {
    const hasStalled = () => child.lines.includes("stalled");
    await until(() => child.transcript(), () => !child.isRunning || hasStalled());
  } finally {
    await child.stop("SIGKILL");
  }
  return child.standardOutput + child.standardError;
}

integrationTest(
  "a runaway write is named, and undone without a backup",
  LONG,
  () =>
    withDirectory(async (root) => {
      await run(`${root}/old`, "write");
      const output = await run(`${root}/old`, "restart");
      const [, index, sql] = [...output.matchAll(/^node 2: reapplying entry (\d+) (.*)/gm)].at(-1)!;
      assert.equal(sql, '"UPDATE t SET a = ?; INSERT INTO t VALUES (?)"');
      assert.doesNotMatch(output, /secret|repeatedly/);
      const blamed = `2: this member has repeatedly stopped while applying entry ${index} ${sql}`;
      assert.ok((await run(`${root}/old`, "restart")).includes(blamed));

      const [data, file] = [`${root}/recovered`, `${root}/before.backup`];
      const survivor = inspectSurvivor(`${root}/old/2`);
      const recover = (toIndex: number) => recoverCluster([survivor], data, { toIndex });
      // An election can put an entry between the last applied write and the runaway one.
      await assert.rejects(recover(survivor.region.appliedIndex! - 1), /already includes/);
      await assert.rejects(recover(10_000), /its log ends/);
      const command = ["recover", `${root}/old/2`, `--to-index=${Number(index) - 1}`];
      const { text } = await flaredb(...command);
      const discarded = new RegExp(`Discarded: .* index ${index} to (\\d+)`).exec(text);
      assert.ok(Number(discarded?.[1]) > Number(index), text);
      assert.equal((await flaredb(...command, "--data-dir", data, "--yes")).code, 0);
      const members = { 1: "127.0.0.1:1", 2: "127.0.0.1:2", 3: "127.0.0.1:3" };
      const transport = () => new MemoryNetwork().transport(2);
      const { node } = await openDatabase({ id: 2, cluster: "runaway", data, members, transport });
      await saveBackup(node, file).finally(() => node.stop());
      const voters = [1, 2, 3];
      for (const id of voters) {
        await restoreBackup({ from: file, data: `${root}/new/${id}`, id, voters });
      }
      assert.match(await run(`${root}/new`, "restart"), /(rows 1,2,4\n[^]*){3}/);
    }),
);

integrationTest(
  "a crash in apply that does not recur blames no entry",
  LONG,
  () =>
    withDirectory(async (root) => {
      await run(root, "write");
      const output = await run(root, "fixed");
      assert.equal(output.match(/have now been applied/g)?.length, 3, output);
      assert.doesNotMatch(output, /repeatedly/);
      assert.equal(existsSync(`${root}/1/applying`), false);
    }),
);
