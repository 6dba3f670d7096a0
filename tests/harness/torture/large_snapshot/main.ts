/**
 * `deno task torture large-snapshot`: sends a 1 GiB snapshot over gRPC to an empty follower under
 * write load, dropping the connection three times. Prints memory usage, event loop stalls and write
 * latency. Exits with code 1 if the follower's data differs or a memory or latency bound is
 * exceeded.
 *
 * @module
 */

import process from "node:process";
import { integer, task } from "../../../../scripts/options.ts";
import { exceededBounds } from "./bounds.ts";
import { runLargeSnapshot } from "./run.ts";

const flags = task("torture large-snapshot")
  .option("--sqlite", "replicate a SqliteMachine instead of the key-value store")
  .option("--mib <n>", "snapshot size", integer(1, 1024 * 1024), 1024)
  .option("--value-bytes <n>", "value size", integer(1, 1024 * 1024), 16384)
  .option("--cuts <n>", "dropped connections", integer(0, 1000), 3)
  .option("--writers <n>", "concurrent writers", integer(0, 1000), 8)
  .option("--before-ms <n>", "duration of the initial load and each control load", integer(1), 5000)
  .option(
    "--loads <n>",
    "maximum baseline load runs while waiting for memory usage to stabilize",
    integer(1),
    6,
  )
  .option("--json", "print only a one-line report; check the follower's data but no bounds")
  .parse().opts();
const { json, mib, valueBytes, cuts, writers, beforeMs, loads } = flags;
const machine = flags.sqlite ? "sqlite" : "kv";
const options = { machine, bytes: mib * 1024 * 1024, valueBytes, cuts, writers, beforeMs, loads };
const report = await runLargeSnapshot({ ...options, log: (text) => console.error(text) });
console.log(JSON.stringify(report, undefined, json ? undefined : 2));
if (!json) {
  const { sender, receiver, before, sending, installing, catchingUp } = report;
  for (const [role, memory] of Object.entries({ sender, receiver })) {
    console.log(
      `${role}: ${memory.aboveIdleMib} MiB above idle, ${memory.aboveLoadMib} MiB above the same load ` +
        `without a transfer, which took ${memory.loadAboveIdleMib} MiB; ` +
        `${memory.catchingUpAboveIdleMib} MiB above idle while the follower caught up`,
    );
  }
  const { p99Ms } = before.writes;
  for (const [phase, { writes, forMs }] of Object.entries({ sending, installing })) {
    const latency = writes.count === 0 ? "" : `; p99 write latency ${writes.p99Ms} ms, ` +
      `${(writes.p99Ms / p99Ms).toFixed(2)} times the ${p99Ms} ms before`;
    console.log(`${phase}: ${forMs} ms${latency}`);
  }
  const blocks = { before, sending, installing, "catching up": catchingUp };
  for (const [phase, { process }] of Object.entries(blocks)) {
    console.log(
      `${phase}: longest leader event loop stall: ${process.longestBlockMs} ms`,
    );
  }
  console.log(
    `longest follower event loop stall: ${report.installed.longestBlockMs} ms until ` +
      `installed, ${report.follower.process.longestBlockMs} ms during catch-up`,
  );
}
const failures = json ? [] : exceededBounds(report, process.versions.bun === undefined);
if (!report.equal) failures.push("the follower's data differs from the leader's");
for (const failure of failures) console.error(`FAILED: ${failure}`);
process.exit(failures.length === 0 ? 0 : 1);
