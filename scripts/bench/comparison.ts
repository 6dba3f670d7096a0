/**
 * Measures closed-loop loads on several systems and compares their medians. Shared by
 * `deno task bench library` and `deno task bench cluster`.
 *
 * @module
 */

import { availableParallelism, cpus, tmpdir, totalmem } from "node:os";
import process from "node:process";
import type { Command } from "commander";
import { count, fixed, markdownTable } from "../markdown_table.ts";
import { RUNTIME_NAMES } from "../npm/runtimes.ts";
import { integer, subset, task } from "../options.ts";
import {
  cpuSeconds,
  machineSeconds,
  median,
  residentMib,
  syncMs,
  writtenBytes,
} from "./cluster/measurements.ts";
import type { JsonProcess } from "./json_process.ts";

/** A closed-loop load: each of `inFlight` callers has one call in flight. */
export interface Load {
  readonly operation: string;
  readonly inFlight: number;
  /** Size of a written command or value. */
  readonly bytes: number;
}

/** A load generator's response to a load and its duration, `ms`. */
export interface LoadResponse {
  /** Number of successful calls. */
  readonly calls: number;
  readonly p99Ms?: number;
  /** Error messages of the failed calls. */
  readonly failures: readonly string[] | null;
}

const METRICS = {
  rate: "calls per second",
  p99Ms: "p99 latency, ms",
  cpuUs: "CPU µs per call, all members",
  writtenKib: "KiB written per call and member",
  residentMib: "RSS per member, MiB",
} as const;

/**
 * Results of one load. `otherCores` is the CPU usage of unrelated processes, and `failures` the
 * number of failed calls.
 */
export type Figures = Readonly<Record<keyof typeof METRICS | "otherCores" | "failures", number>>;

/** Figures by load title. */
export type Round = Readonly<Record<string, Figures>>;

/** A system to measure. The other systems are compared with the best reference. */
export interface Contender {
  readonly name: string;
  readonly isReference: boolean;
  /** Starts a new cluster, measures it and stops it. */
  measure(): Promise<Round>;
}

/** A system's medians. */
export interface Result extends Omit<Contender, "measure"> {
  readonly loads: Round;
  readonly rounds: readonly Round[];
}

/** Time that a load runs before its measurement starts. */
const SETTLE_MS = 1000;
/** Expected kernel CPU usage for I/O, in cores. More indicates interference by other processes. */
const OTHER_CORES_MAX = 0.3;

/** Creates the command of a comparison, with the options that all comparisons have. */
export function comparisonTask(name: string, warmupSeconds: number): Command {
  return task(name)
    .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
    .option("--baseline <directory>", "another checkout to measure")
    .option("--rounds <n>", "measurements per system", integer(1, 100), 3)
    .option("--seconds <n>", "duration of each load", integer(1, 3600), 3)
    .option("--warmup-seconds <n>", "duration of each warm-up", integer(0, 3600), warmupSeconds)
    .option("--directory <dir>", "parent of the data directories", tmpdir())
    .option(
      "--runtime-flags <flags>",
      "flags for the members' runtime",
      (text) => text.split(" "),
      [],
    );
}

/** Has each generator apply a load, and measures the cluster whose processes are `pids`. */
export async function measureLoad(
  generators: readonly JsonProcess[],
  pids: readonly number[],
  load: Load,
  seconds: number,
): Promise<Figures> {
  const sample = () => ({
    at: performance.now() / 1000,
    cpu: cpuSeconds(pids),
    otherCpu: machineSeconds() -
      cpuSeconds([...new Set([...pids, ...generators.map(({ pid }) => pid)])]),
    written: pids.reduce((total, pid) => total + writtenBytes(pid), 0),
  });
  const run = (ms: number) =>
    Promise.all(generators.map((generator) => generator.call<LoadResponse>({ ...load, ms })));
  await run(SETTLE_MS);
  const before = sample();
  const responses = await run(seconds * 1000);
  const after = sample();
  const calls = responses.reduce((total, response) => total + response.calls, 0);
  const p99Ms = Math.max(...responses.map((response) => response.p99Ms ?? NaN));
  const failures = responses.flatMap((response) => response.failures ?? []);
  const change = (name: keyof typeof after): number => after[name] - before[name];
  if (failures.length > 0) {
    console.error(`${failures.length} calls failed, such as: ${failures[0]}`);
  }
  return {
    rate: calls / change("at"),
    p99Ms,
    cpuUs: change("cpu") * 1e6 / calls,
    writtenKib: change("written") / 1024 / pids.length / calls,
    residentMib: median(pids.map(residentMib)),
    otherCores: change("otherCpu") / change("at"),
    failures: failures.length,
  };
}

/** Measures the systems in alternating rounds, and prints each round to standard error. */
export async function compare(contenders: readonly Contender[], rounds: number): Promise<Result[]> {
  // Run the exit handlers, which kill the members.
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
  const measured: Round[][] = contenders.map(() => []);
  for (let round = 1; round <= rounds; round++) {
    for (const [at, { name, measure }] of contenders.entries()) {
      console.error(`${name}, round ${round} of ${rounds}`);
      measured[at].push(await measure());
      for (const [load, { rate, p99Ms, cpuUs }] of Object.entries(measured[at].at(-1)!)) {
        console.error(`  ${load}: ${count(rate)}/s, p99 ${format(p99Ms)} ms, ${format(cpuUs)} µs`);
      }
    }
  }
  return contenders.map(({ name, isReference }, at) => {
    const rounds = measured[at];
    const loads = mapValues(
      rounds[0],
      (figures, load) => mapValues(figures, (_, key) => median(rounds.map((it) => it[load][key]))),
    );
    return { name, isReference, loads, rounds };
  });
}

/** Describes the machine, the run, how much its rounds differed and any failed calls. */
export function describeRun(results: readonly Result[], directory: string): string {
  const spreads = results.flatMap(({ loads, rounds }) =>
    Object.entries(loads).map(([load, { rate }]) => {
      const rates = rounds.map((round) => round[load].rate);
      return (Math.max(...rates) - Math.min(...rates)) / rate;
    })
  );
  const otherCores = Math.max(
    ...results.flatMap(({ loads }) => Object.values(loads).map((it) => it.otherCores)),
  );
  const warning = ` Other processes used up to ${fixed(otherCores, 1)} cores: rerun when idle.`;
  const failures = results.map(({ name, rounds }) => {
    const calls = rounds.flatMap((round) => Object.values(round)).reduce(
      (total, it) => total + it.failures,
      0,
    );
    return calls === 0 ? "" : ` Failed calls on ${name}: ${count(calls)}.`;
  });
  const { length } = results[0].rounds;
  const spread = count(Math.max(...spreads) * 100);
  const rounds = length === 1
    ? "One round."
    : `Medians of ${length} rounds, whose rates differed by up to ${spread}%.`;
  return `${availableParallelism()} cores (${cpus()[0]?.model.trim() ?? process.arch}) and ` +
    `${count(totalmem() / 2 ** 30)} GiB for the members and the load, ${process.platform}; a ` +
    `sync takes ${fixed(syncMs(directory), 2)} ms. ${rounds}${failures.join("")}` +
    (otherCores > OTHER_CORES_MAX ? warning : "");
}

/** Formats one table per metric. The ratio to the best reference follows each figure. */
export function tables(
  results: readonly Result[],
  metrics = Object.keys(METRICS) as (keyof typeof METRICS)[],
): string {
  return metrics.map((metric) => {
    const rows = Object.keys(results[0].loads).map((load) => {
      const values = results.map(({ loads }) => loads[load]?.[metric] ?? NaN);
      const references = values.filter((value, at) => results[at].isReference && value >= 0);
      const best = Math[metric === "rate" ? "max" : "min"](...references);
      const cells = values.map((value, at) =>
        results[at].isReference || references.length === 0 || best === 0
          ? format(value)
          : `${format(value)} (${fixed(value / best, 2)})`
      );
      return [load, ...cells];
    });
    return markdownTable([[METRICS[metric], ...results.map(({ name }) => name)], ...rows]);
  }).join("\n\n");
}

/** Formats a table of the lowest and the highest value that each system had in any round. */
export function rangeTable(results: readonly Result[], metric: keyof typeof METRICS): string {
  const rows = Object.keys(results[0].loads).map((load) => {
    const cells = results.map(({ loads, rounds }) => {
      if (!(load in loads)) return format(NaN);
      const values = rounds.map((round) => round[load][metric]);
      return `${format(Math.min(...values))}–${format(Math.max(...values))}`;
    });
    return [load, ...cells];
  });
  return markdownTable([
    [`${METRICS[metric]}, range`, ...results.map(({ name }) => name)],
    ...rows,
  ]);
}

/** Formats a run's description, the range of its rates, and the medians of `metrics` (or all). */
export function report(
  results: readonly Result[],
  directory: string,
  metrics?: (keyof typeof METRICS)[],
): string {
  return [describeRun(results, directory), rangeTable(results, "rate"), tables(results, metrics)]
    .join("\n\n");
}

function format(value: number): string {
  return value >= 100 ? count(value) : fixed(value, value >= 10 ? 1 : 2);
}

function mapValues<Key extends string, From, To>(
  record: Readonly<Record<Key, From>>,
  map: (value: From, key: Key) => To,
): Record<Key, To> {
  const keys = Object.keys(record) as Key[];
  return Object.fromEntries(keys.map((key) => [key, map(record[key], key)])) as Record<Key, To>;
}
