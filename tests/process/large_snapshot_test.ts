/** Large snapshot transfer between two processes, using the real storage and transport. */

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
 * Documented limit on memory above idle in MiB; less than the snapshot's size. V8's young
 * generation is capped in these processes, so that RSS reflects the transfer. Bun has no such
 * setting and counts uncollected garbage, so its result is printed but not asserted.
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
  "an empty follower receives a 64 MiB snapshot despite three dropped connections",
  { timeout: TIMEOUT_MS + 20_000 },
  async () => {
    const size = ["--mib", "64", "--value-bytes", "65536"];
    const report = await send(...size, "--before-ms", "500", "--loads", "1");
    const { before, sending, installing, follower } = report;
    console.log(
      `p99 write latency: ${before.writes.p99Ms} ms before, ${sending.writes.p99Ms} ms during ` +
        `transfer, ${installing.writes.p99Ms} ms during installation`,
    );
    assert.ok(report.equal, "the follower's state matches the leader's");
    assert.ok(sending.resumptions >= 3, `found ${sending.resumptions} resumptions`);
    assert.ok(follower.snapshotIndex > 1_000);
    assert.ok(sending.writes.count > 0, "writes continued during the transfer");
  },
);

fullTest(
  "a 96 MiB snapshot uses at most 64 MiB of memory on the sender and the receiver",
  { timeout: TIMEOUT_MS + 20_000 },
  async () => {
    const size = ["--mib", "96", "--value-bytes", "65536"];
    const report = await send(...size, "--before-ms", "1", "--writers", "0");
    const { sender, receiver } = report;
    for (const [side, memory] of Object.entries({ sender, receiver })) {
      console.log(
        `96 MiB: the ${side} takes ${memory.aboveIdleMib} MiB above idle, ` +
          `${memory.buffersAboveIdleMib} of it buffers`,
      );
      if (process.versions.bun !== undefined) continue;
      assert.ok(memory.aboveIdleMib <= MIB_MAX, `${memory.aboveIdleMib} MiB of the ${side}`);
    }
    assert.ok(report.equal, "the follower's state matches the leader's");
  },
);
