/** Tests the threads that sync the log and snapshots, mostly by running `disk_thread_process.ts`. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { findRuntime, RUNTIMES } from "../../scripts/npm/runtimes.ts";
import { DiskThread } from "../../src/base/disk_thread.ts";
import { createEntry } from "../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../src/storage/sqlite/mod.ts";
import { commandOf, runProcess } from "../harness/sweeps/sweep.ts";
import { fullTest } from "../harness/tiers.ts";
import { withDirectory } from "../harness/temporary_directory.ts";

const MODULE = new URL("../../src/base/disk_thread.ts", import.meta.url);
const SCRIPT = "../../base/disk_thread_process.ts";
const OPTIONS = { timeout: 180_000 };

/** Runs `start`, and returns its result and the worker that it used. */
async function withWorker<T>(start: () => Promise<T>): Promise<[T, Worker]> {
  const { ref } = Worker.prototype;
  const workers: Worker[] = [];
  Worker.prototype.ref = function (this: Worker) {
    workers.push(this);
    return ref.call(this);
  };
  try {
    return [await start(), workers[0]];
  } finally {
    Worker.prototype.ref = ref;
  }
}

test("a failed request rejects with the system's error code", () =>
  withDirectory(async (directory) => {
    const thread = new DiskThread(directory);
    try {
      await assert.rejects(thread.syncFile("a-missing-file"), { code: "ENOENT" });
      writeFileSync(join(directory, "é"), "");
      await thread.syncFile("é");
    } finally {
      thread.close();
    }
    assert.equal(thread.hasFailed, true);
  }));

test("the wait of a failed request does not settle a later one", () =>
  withDirectory(async (directory) => {
    const thread = new DiskThread(directory);
    writeFileSync(join(directory, "file"), "");
    try {
      for (let round = 0; round < 3; round++) {
        await assert.rejects(thread.syncFile("missing"), { code: "ENOENT" });
        await thread.syncFile("file");
      }
    } finally {
      thread.close();
    }
  }));

test(
  "no write is acknowledged after the log's thread has exited",
  OPTIONS,
  () =>
    withDirectory(async (data) => {
      const [storage, worker] = await withWorker(() =>
        SqliteNodeStorage.open({ data, cluster: "tests", id: 1 })
      );
      try {
        const region = await storage.createRegion({ regionId: 1, peerId: 1 });
        worker.ref();
        await worker.terminate();
        await assert.rejects(region.append({ entries: [createEntry({ index: 1, term: 1 })] }), {
          code: "STORAGE_IO",
          message: /the thread that syncs .*raft\.db has stopped/,
        });
      } finally {
        await storage.close();
      }
    }),
);

fullTest("a thread that cannot start is reported", OPTIONS, (context) => {
  // Only Node can deny worker threads.
  const node = findRuntime(RUNTIMES.node24);
  if ("missing" in node) return context.skip(node.missing);
  const program = `import { DiskThread } from "${MODULE}";
    await new DiskThread("raft.db").syncWal();`;
  const { status, stderr } = spawnSync(
    node.path,
    ["--permission", "--allow-fs-read=*", "--input-type=module", "--eval", program],
    { encoding: "utf8" },
  );
  assert.match(stderr, /cannot start the thread that syncs raft.db: .*allow worker threads/);
  assert.equal(status, 1);
});

fullTest("the log and snapshots are written while the thread pool is blocked", {
  ...OPTIONS,
  skip: process.platform === "win32" && "needs a named pipe",
}, () =>
  withDirectory(async (directory) => {
    assert.equal(spawnSync("mkfifo", [join(directory, "pipe")]).status, 0);
    const { lines, errors } = await runProcess(commandOf(SCRIPT, ["blocked-pool", directory]));
    assert.deepEqual(lines, ["written", "the pool is blocked"], errors);
  }));

fullTest(
  "threads do not run the application's preloads",
  OPTIONS,
  () =>
    withDirectory(async (directory) => {
      const [preload, runs] = [join(directory, "preload.cjs"), join(directory, "runs")];
      writeFileSync(preload, `require("node:fs").appendFileSync(${JSON.stringify(runs)}, "x");`);
      const [program, ...args] = commandOf(SCRIPT, ["plain", directory]);
      const isNode = process.versions.deno === undefined && process.versions.bun === undefined;
      const flag = `${isNode ? "--import" : "--preload"}=${preload}`;
      const variants: [string[], Record<string, string>][] = [
        [[program, ...args.slice(0, -3), flag, ...args.slice(-3)], {}],
      ];
      if (isNode) variants.push([[program, ...args], { NODE_OPTIONS: `--require "${preload}"` }]);
      for (const [command, environment] of variants) {
        writeFileSync(runs, "");
        const { lines, errors } = await runProcess(command, environment);
        assert.deepEqual(lines, ["written"], errors);
        assert.equal(readFileSync(runs, "utf8"), "x");
      }
    }),
);
