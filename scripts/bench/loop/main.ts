/**
 * `deno task bench loop [seconds]`: measures event loop delay under writes, on each installed
 * runtime.
 *
 * 1. Delay of a 1 ms timer while a single node handles 1,000 proposals per second. The timer must
 *   first detect an injected 50 ms stall.
 * 2. The longest stall: checkpointing a WAL that grew while a snapshot was read.
 * 3. Heartbeat gaps in a three-node cluster, while `strace` slows each fsync to 20
 *   ms and the leader checkpoints its store.
 *
 * Exits with 1 if the delay exceeds its target, or if heartbeats are late or leadership is lost.
 *
 * With `--divergence MIB`, runs the benchmark in `divergence.ts` instead.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { integer, subset, task } from "../../options.ts";
import { runProcess, straceMissing } from "../../../tests/harness/sweeps/sweep.ts";
import { measureDivergence } from "./divergence.ts";

const SCRIPT = fileURLToPath(new URL("./process.ts", import.meta.url));
const RUNTIMES = [["deno", "run", "-A", "--no-check"], ["node"], ["bun"]];
const NAMES = RUNTIMES.map(([name]) => name);
const SLOW_SYNC_MICROSECONDS = 20_000;
const LOG_MIB = "256";

const command = task("bench loop")
  .argument("[seconds]", "duration of each measurement", integer(1), 10)
  .option(
    "--divergence <MiB>",
    "measure divergence detection and a check of a database of this size",
    integer(1),
  )
  .option("--runtimes <list>", "runtimes to measure", subset(NAMES), NAMES)
  .parse();
const [seconds] = command.processedArgs.map(String);
const { divergence, runtimes } = command.opts<{ divergence?: number; runtimes: string[] }>();

async function run(name: string, command: readonly string[]): Promise<void> {
  const { code, lines, errors } = await runProcess(command, {}, 120_000 + 1000 * Number(seconds));
  for (const line of lines) console.log(`${name.padEnd(6)} ${line}`);
  if (code === 0) return;
  console.error(`${name}: exit code ${code}: ${errors}`);
  process.exitCode = 1;
}

const missing = straceMissing();
for (const runtime of RUNTIMES) {
  const [name] = runtime;
  if (!runtimes.includes(name)) continue;
  if (spawnSync(name, ["--version"]).status !== 0) {
    console.log(`${name.padEnd(6)} not installed`);
    continue;
  }
  if (divergence !== undefined) {
    const print = (line: string) => console.log(`${name.padEnd(6)} ${line}`);
    if (!await measureDivergence(runtime, divergence, Number(seconds), print)) process.exitCode = 1;
    continue;
  }
  await run(name, [...runtime, SCRIPT, "loop", seconds]);
  await run(name, [...runtime, SCRIPT, "checkpoint", LOG_MIB]);
  if (missing !== false) {
    console.log(`${name.padEnd(6)} slow disk: skipped, ${missing}`);
    continue;
  }
  const calls = "fsync,fdatasync";
  const strace = ["strace", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", `trace=${calls}`];
  const slow = [...strace, "-e", `inject=${calls}:delay_enter=${SLOW_SYNC_MICROSECONDS}`];
  await run(name, [...slow, ...runtime, SCRIPT, "heartbeats", seconds]);
}
