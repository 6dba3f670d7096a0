/**
 * Measures one member with a store of Kubernetes size: keys of 1 KiB that are updated, listed,
 * backed up, compacted and deleted. The requests come from `../go/store.go`. Needs Linux.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { count, fixed } from "../../markdown_table.ts";
import { startCluster, type System } from "../cluster/cluster.ts";
import { cpuSeconds, peakResidentMib, writtenBytes } from "../cluster/measurements.ts";
import { goProgram } from "../go_program.ts";
import type { LoadOptions, Rows } from "./types.ts";

/** Units of the figures that a step can report. CPU time and bytes are per call. */
const FIGURES = {
  cpuMs: "CPU ms",
  medianMs: "latency ms",
  slowestMs: "last response ms",
  worstGetMs: "worst concurrent get ms",
  writtenKib: "KiB written",
};

type Figure = keyof typeof FIGURES;

/** The steps in order: the name in the Go program, the row label and the reported figures. */
const STEPS: readonly (readonly [name: string, label: string, ...figures: Figure[]])[] = [
  ["fill", "transaction of 100 new keys", "cpuMs", "writtenKib"],
  ["update", "update, 64 callers", "cpuMs", "writtenKib", "worstGetMs"],
  ["first page", "first page of 500", "cpuMs"],
  ["old page", "first page at an old revision", "cpuMs"],
  ["count", "count_only", "cpuMs"],
  ["all pages", "all pages while keys change", "cpuMs"],
  ["keys", "keys_only", "cpuMs"],
  ["list", "list without a limit", "cpuMs"],
  ["listers", "100 concurrent lists of 20,000 keys", "slowestMs"],
  ["snapshot", "snapshot", "cpuMs"],
  ["compact", "compaction", "medianMs", "writtenKib", "worstGetMs"],
  ["delete", "deletion of a third of the keys", "medianMs"],
];

/** A member counts as idle if it uses at most `IDLE_SECONDS` of CPU time within `IDLE_MS`. */
const IDLE_MS = 300;
const IDLE_SECONDS = 0.015;

/** Runs the steps against a new single-member cluster. */
export async function store(system: System, options: LoadOptions): Promise<Rows> {
  const program = goProgram();
  if (program === undefined) return {};
  const cluster = await startCluster(system, options.directory, [], 1);
  const client = spawn(program, ["store", cluster.endpoints[0], `${options.storeKeys}`], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  try {
    const [{ process: { pid } }] = cluster.members.running.values();
    const lines = createInterface(client.stdout)[Symbol.asyncIterator]();
    const rows: Record<string, string> = {};
    for (const [name, label, ...figures] of STEPS) {
      if (options.skip.includes(name)) continue;
      const [cpuBefore, bytesBefore] = [cpuSeconds([pid]), writtenBytes(pid)];
      client.stdin.write(`${name}\n`);
      const { value, done } = await lines.next();
      if (done) throw new Error(`the Go load generator failed in step "${name}"`);
      const { calls, ...latencies } = JSON.parse(value);
      await untilIdle(pid);
      const measured: Record<Figure, number> = {
        ...latencies,
        cpuMs: (cpuSeconds([pid]) - cpuBefore) * 1000 / calls,
        writtenKib: (writtenBytes(pid) - bytesBefore) / 1024 / calls,
      };
      for (const figure of figures) rows[`${label}: ${FIGURES[figure]}`] = cell(measured[figure]);
    }
    return { ...rows, "peak RSS, MiB": count(peakResidentMib(pid)) };
  } finally {
    client.kill();
    await cluster.stop();
  }
}

/** Names of the steps that may be skipped. */
export const OPTIONAL_STEPS: readonly string[] = STEPS.slice(1).map(([name]) => name);

/** Waits for deferred work, such as garbage collection, so that it counts towards its step. */
async function untilIdle(pid: number): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const before = cpuSeconds([pid]);
    await setTimeout(IDLE_MS);
    if (!(cpuSeconds([pid]) - before > IDLE_SECONDS)) return;
  }
}

function cell(value: number): string {
  return value >= 100 ? count(value) : fixed(value, value >= 1 ? 1 : 3);
}
