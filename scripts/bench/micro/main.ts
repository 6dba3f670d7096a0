/**
 * `deno task bench micro`: compares each component with a baseline on every runtime. Most results
 * are CPU time, which stays meaningful on a busy machine.
 *
 * @module
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { subset, task } from "../../options.ts";
import type { Comparison } from "./measure.ts";
import { BENCHMARKS } from "./process.ts";
import { findPrograms } from "../cluster/systems.ts";
import { markdownTable } from "../../markdown_table.ts";
import { runArguments, type Runtime, RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { runProcess } from "../../../tests/harness/sweeps/sweep.ts";

const PROCESS = fileURLToPath(new URL("process.ts", import.meta.url));
const TIMEOUT_MS = 300_000;

const { only: parts, runtime: runtimes } = task("bench micro")
  .option(
    "--only <list>",
    "benchmarks to run",
    subset(Object.keys(BENCHMARKS)),
    Object.keys(BENCHMARKS),
  )
  .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
  .parse().opts<{ only: string[]; runtime: Runtime["name"][] }>();

/** Formats a cost and its ratio to the baseline. */
function cell({ own, other }: Comparison): string {
  const times = other === null ? "" : ` (${(own / other).toFixed(1)}×)`;
  return `${own.toFixed(own < 10 ? 2 : 1)}${times}`;
}

const programs = findPrograms(runtimes);
const rows = [[
  "CPU µs (× baseline)",
  ...programs.map(({ title }) => title),
  "baseline",
]];
for (const part of parts) {
  const columns: Comparison[][] = [];
  for (const { name, path, title } of programs) {
    console.error(`${part} on ${title}`);
    const command = [path, ...runArguments(name, PROCESS), part];
    const { code, lines, errors } = await runProcess(command, {}, TIMEOUT_MS);
    if (errors !== "") console.error(errors.trimEnd());
    if (code !== 0) throw new Error(`${part} on ${title} exited with code ${code}`);
    columns.push(JSON.parse(lines[0]));
  }
  columns[0]?.forEach(({ name, baseline }, at) => {
    rows.push([name, ...columns.map((column) => cell(column[at])), baseline]);
  });
}
console.log(markdownTable(rows));
process.exit();
