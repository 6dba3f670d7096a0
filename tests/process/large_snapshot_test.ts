/** A large snapshot between two processes on the real parts, each with a memory of its own. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { LargeSnapshotReport } from "../harness/torture/large_snapshot/run.ts";
import { fullTest } from "../harness/tiers.ts";

const PROGRAM = fileURLToPath(
  new URL("../harness/torture/large_snapshot/main.ts", import.meta.url),
);
const TIMEOUT_MS = 280_000;

/**
 * Most memory above idle, in MiB: what the project promises, and less than the state that is sent. The young
 * generation of V8 is held small in these processes, so that what is resident is what the transfer needs.
 * Bun's engine cannot be told to, and counts as in use what it has not come to collect: there it is printed
 * alone.
 */
const MIB_MAX = 64;

async function send(...options: string[]): Promise<LargeSnapshotReport> {
  const runs = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [...runs, PROGRAM, "--json", ...options],
    { timeout: TIMEOUT_MS, killSignal: "SIGKILL" },
  );
  return JSON.parse(stdout);
}

fullTest(
  "a follower with an empty log gets a snapshot of 64 MiB over a connection that is cut three times",
  { timeout: TIMEOUT_MS + 20_000 },
  async () => {
    const size = ["--mib", "64", "--value-bytes", "65536"];
    const report = await send(...size, "--before-ms", "500", "--loads", "1");
    const { before, sending, installing, follower } = report;
    console.log(
      `99th percentile of writes: ${before.writes.p99Ms} ms before, ${sending.writes.p99Ms} ms while it ` +
        `is sent, ${installing.writes.p99Ms} ms while it is installed`,
    );
    assert.ok(report.equal, "the follower has exactly what the leader has");
    assert.ok(sending.resumptions >= 3, `found ${sending.resumptions} resumptions`);
    assert.ok(follower.snapshotIndex > 1_000);
    assert.ok(sending.writes.count > 0, "writes went on");
  },
);

fullTest(
  "a snapshot of 96 MiB takes 64 MiB of memory at most, at either end",
  { timeout: TIMEOUT_MS + 20_000 },
  async () => {
    const size = ["--mib", "96", "--value-bytes", "65536"];
    const report = await send(...size, "--before-ms", "1", "--writers", "0");
    const { sender, receiver } = report;
    for (const [who, memory] of Object.entries({ sender, receiver })) {
      console.log(
        `96 MiB: the ${who} takes ${memory.aboveIdleMib} MiB above idle, ` +
          `${memory.buffersAboveIdleMib} of it buffers`,
      );
      if (process.versions.bun !== undefined) continue;
      assert.ok(memory.aboveIdleMib <= MIB_MAX, `${memory.aboveIdleMib} MiB of the ${who}`);
    }
    assert.ok(report.equal, "the follower has exactly what the leader has");
  },
);
