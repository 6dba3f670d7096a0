/**
 * System call fault injection with `strace`. Each call that a script makes on selected files fails
 * with EIO or ENOSPC in a separate run. A scenario selects the files and checks the result.
 *
 * `strace` counts calls per thread, so a scenario's files should be written by a single thread.
 * With two threads, one run targets the n-th call of both, and the process may stop before the
 * second. The report counts the calls that actually failed.
 *
 * @module
 */

import { readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { type ProcessResult, runProcess, SeededRandom, type SweepReport, tally } from "./sweep.ts";

/**
 * The system calls with which the runtimes open, write, sync, truncate, remove and rename files.
 */
export const FAILING_CALLS = [
  "fsync",
  "fdatasync",
  "pwrite64",
  "write",
  "openat",
  "ftruncate",
  "unlink",
  "unlinkat",
  "rename",
  "renameat",
  "mkdir",
] as const;

type Call = (typeof FAILING_CALLS)[number];

const ERRORS = ["EIO", "ENOSPC"] as const;

/** A script and the files to inject faults into. */
export interface Scenario {
  readonly name: string;
  /** Returns the paths on which calls fail, given the run's directory. */
  paths(directory: string): string[];
  /**
   * The system calls to fail.
   *
   * @default FAILING_CALLS
   */
  readonly calls?: readonly Call[];
  /** The command line that runs the script in a directory. */
  command(directory: string): string[];
  /** Creates the files that the script starts from. */
  prepare?(directory: string): void | Promise<void>;
  /** Returns the run's outcome. Throws on an invalid state or an unexpected exit. */
  check(directory: string, result: ProcessResult): string | Promise<string>;
}

/** A system call failure to inject. */
interface Fault {
  readonly scenario: Scenario;
  readonly call: Call;
  /** One-based ordinal of the call within its thread. */
  readonly when: number;
  readonly error: (typeof ERRORS)[number];
  /** Whether all later calls fail too, as writes do on a full disk. */
  readonly persistent: boolean;
}

/** Options for {@linkcode sweepFaults}. */
export interface FaultSweepOptions {
  /** Number of faults, spread evenly over the kinds, or `Infinity` for all. */
  readonly count: number;
  /** Seed for sampling the faults. */
  readonly seed: number;
  /**
   * Number of concurrent runs.
   *
   * @default 1
   */
  readonly jobs?: number;
  /**
   * Substring filter on the report's fault names, such as `follower's snapshots, rename`.
   *
   * @default ""
   */
  readonly only?: string;
}

/**
 * Runs a scenario, failing occurrence `when` (one-based) of `call`. Returns the last output line.
 *
 * @throws if the process never makes the call or the scenario's check fails.
 */
export async function runOneFault(
  directory: string,
  scenario: Scenario,
  call: Call,
  when: number,
): Promise<string | undefined> {
  await scenario.prepare?.(directory);
  const inject = `inject=${call}:error=EIO:when=${when}`;
  const result = await trace(directory, scenario, [call], ["-e", inject]);
  const failed = linesOf(directory).some((line) => line.includes("(INJECTED)"));
  if (!failed) throw new Error(`${call} call ${when} was never made: ${result.errors}`);
  await scenario.check(directory, result);
  remove(directory);
  return result.lines.at(-1);
}

/** Injects faults into the scenarios, one per run. Throws if a scenario's check fails. */
export async function sweepFaults(
  parent: string,
  scenarios: readonly Scenario[],
  { count, seed, jobs = 1, only = "" }: FaultSweepOptions,
): Promise<SweepReport> {
  const report: SweepReport = {};
  const kinds: Fault[][] = [];
  for (const scenario of scenarios) {
    const counts = await countCalls(join(parent, "count"), scenario);
    for (const [call, threads] of counts) {
      if (!`${scenario.name}, ${call}`.includes(only)) continue;
      kinds.push(faultsOf(scenario, call, Math.max(...threads.values())));
      const calls = [...threads.values()].reduce((sum, times) => sum + times, 0);
      add(report, "calls of the scripts", calls);
    }
  }
  const faults = sampleFaults(kinds, count, new SeededRandom(seed));
  const run = async (job: number): Promise<void> => {
    for (let fault = faults.shift(); fault !== undefined; fault = faults.shift()) {
      await runFault(join(parent, `run-${job}`), fault, report);
    }
  };
  await Promise.all(Array.from({ length: jobs }, (_, job) => run(job)));
  return report;
}

function faultsOf(scenario: Scenario, call: Call, times: number): Fault[] {
  const writes = call === "pwrite64" || call === "write";
  return ERRORS.flatMap((error) =>
    Array.from({ length: times }, (_, i) => {
      return { scenario, call, when: i + 1, error, persistent: writes && error === "ENOSPC" };
    })
  );
}

function sampleFaults(kinds: readonly Fault[][], count: number, random: SeededRandom): Fault[] {
  const all = kinds.flat();
  if (count >= all.length) return all;
  return Array.from({ length: count }, (_, i) => {
    const kind = kinds[Math.floor(i * kinds.length / count)];
    return kind[random.below(kind.length)];
  });
}

async function runFault(directory: string, fault: Fault, report: SweepReport): Promise<void> {
  const { scenario, call, when, error, persistent } = fault;
  const where = `${scenario.name}: ${call} ${when}${persistent ? " and later" : ""} with ${error}`;
  await scenario.prepare?.(directory);
  const inject = `inject=${call}:error=${error}:when=${when}${persistent ? "+" : ""}`;
  const result = await trace(directory, scenario, [call], ["-e", inject]);
  const failed = linesOf(directory).filter((line) => line.includes("(INJECTED)")).length;
  const text = result.lines.at(-1) ?? `nothing, ${result.code}, ${result.signal}`;
  let outcome: string;
  try {
    outcome = await scenario.check(directory, result);
  } catch (cause) {
    throw new Error(`${where}, last output ${text}: ${cause}\n${result.errors}`, { cause });
  }
  if (failed === 0) tally(report, "runs that did not reach the call");
  else tally(report, "runs in which a call failed");
  if (!persistent && error === "EIO") add(report, "calls that failed with EIO", failed);
  if (failed > 0) tally(report, `${scenario.name}, ${call}: ${outcome}`);
  remove(directory);
}

/** Counts the system calls of a fault-free run, by call and thread. */
async function countCalls(
  directory: string,
  scenario: Scenario,
): Promise<Map<Call, Map<string, number>>> {
  await scenario.prepare?.(directory);
  const calls = scenario.calls ?? FAILING_CALLS;
  const result = await trace(directory, scenario, calls, []);
  await scenario.check(directory, result);
  const counts = new Map<Call, Map<string, number>>();
  for (const line of linesOf(directory)) {
    const [, thread, call] = /^(\d+) +(\w+)\(/.exec(line) ?? [];
    if (!calls.includes(call as Call)) continue;
    const threads = counts.get(call as Call) ?? new Map<string, number>();
    counts.set(call as Call, threads.set(thread, (threads.get(thread) ?? 0) + 1));
  }
  remove(directory);
  return counts;
}

/** Runs the script under `strace`, tracing only calls on the scenario's files. */
function trace(
  directory: string,
  scenario: Scenario,
  calls: readonly Call[],
  options: readonly string[],
): Promise<ProcessResult> {
  const command = [
    "strace",
    ...["-f", "--seccomp-bpf", "-o", `${directory}.trace`, "-e", `trace=${calls}`, ...options],
    ...scenario.paths(directory).flatMap((path) => ["-P", path]),
    ...scenario.command(directory),
  ];
  // A single thread-pool thread makes the call order deterministic. Node's compile cache shortens
  // startup, which dominates a run.
  const cache = join(dirname(directory), "compiled");
  return runProcess(command, { UV_THREADPOOL_SIZE: "1", NODE_COMPILE_CACHE: cache });
}

function add(report: SweepReport, what: string, times: number): void {
  report[what] = (report[what] ?? 0) + times;
}

function linesOf(directory: string): string[] {
  return readFileSync(`${directory}.trace`, "latin1").split("\n");
}

function remove(directory: string): void {
  for (const suffix of ["", ".trace", ".acks"]) {
    rmSync(directory + suffix, { recursive: true, force: true });
  }
}
