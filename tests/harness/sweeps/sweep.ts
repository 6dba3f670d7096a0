/**
 * Shared helpers for the sweeps: seeded random numbers, temporary directories, child processes,
 * `strace` detection and the command line.
 *
 * @module
 */

import { spawn, spawnSync } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { integer, task } from "../../../scripts/options.ts";

/** Number of occurrences of each outcome. */
export type SweepReport = Record<string, number>;

/** A seeded linear congruential generator. */
export class SeededRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns an integer in `[0, bound)`. */
  below(bound: number): number {
    this.#state = (Math.imul(this.#state, 1664525) + 1013904223) >>> 0;
    return Math.floor(this.#state / 2 ** 32 * bound);
  }

  /** Returns true with probability `1 / times`. */
  once(times: number): boolean {
    return this.below(times) === 0;
  }
}

/** Returns the command line that runs a script in this directory on the current runtime. */
export function commandOf(script: string, args: readonly string[]): string[] {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const runtime = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
  return [process.execPath, ...runtime, path, ...args];
}

/** Exit status and output of a process. */
export interface ProcessResult {
  readonly code: number | null;
  readonly signal: string | null;
  readonly lines: readonly string[];
  readonly errors: string;
}

/** Runs a process with extra environment variables. Kills the process after `timeoutMs`. */
export function runProcess(
  command: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  timeoutMs = 120_000,
): Promise<ProcessResult> {
  const [file, ...args] = command;
  const child = spawn(file, args, {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, NODE_NO_WARNINGS: "1", ...environment },
  });
  let [output, errors] = ["", ""];
  child.stdout.setEncoding("utf8").on("data", (text: string) => output += text);
  child.stderr.setEncoding("utf8").on("data", (text: string) => errors += text);
  const timer = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => {
      clearTimeout(timer);
      resolve({ code, signal, lines: output.split("\n").filter((line) => line !== ""), errors });
    });
  });
}

/** Returns the reason that `strace` is unavailable, or false if it works. */
export function straceMissing(): string | false {
  const { status, error } = spawnSync("strace", ["-f", "-o", "/dev/null", "true"]);
  if (error !== undefined) return "strace is not installed";
  return status === 0 ? false : "strace is not allowed to trace here";
}

/**
 * Runs `sweep` with the command line's `--count`, `--seed`, `--jobs` and `--only` options and
 * prints the report. Sets exit code 1 on failure.
 */
export async function runAsTask(
  name: string,
  defaultCount: number,
  sweep: (count: number, seed: number, jobs: number, only: string) => Promise<SweepReport>,
): Promise<void> {
  const { count = defaultCount, seed, jobs, only } = task(`sweep ${name.split(" ")[0]}`)
    .option("--count <n>", `number of trials (default: ${defaultCount})`, integer(1))
    .option("--seed <n>", "seed, random by default", integer(0), Date.now() % 1_000_000)
    .option("--jobs <n>", "concurrent trials, where supported", integer(1, 256), 1)
    .option("--only <text>", "run only the matching part, where supported", "")
    .parse().opts();
  console.log(`${name}: count ${count}, seed ${seed}, ${process.execPath}`);
  const start = performance.now();
  try {
    const report = await sweep(count, seed, jobs, only);
    for (const [what, times] of Object.entries(report)) {
      console.log(`  ${String(times).padStart(6)}  ${what}`);
    }
    console.log(`${name}: passed in ${((performance.now() - start) / 1000).toFixed(1)} s`);
  } catch (error) {
    console.error(`${name}: FAILED with seed ${seed}`, error);
    process.exitCode = 1;
  }
}

/** Increments the counter for an outcome. */
export function tally(report: SweepReport, what: string): void {
  report[what] = (report[what] ?? 0) + 1;
}
