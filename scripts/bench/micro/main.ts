/**
 * `deno task bench`: what each part costs beside a yardstick, on every runtime, in one table. Most
 * figures are processor time, which holds on a machine that is busy besides.
 *
 * @module
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { subset, task } from "../../options.ts";
import type { Comparison } from "./measure.ts";
import { PARTS } from "./process.ts";
import { findPrograms } from "../cluster/systems.ts";
import { markdownTable } from "../../markdown_table.ts";
import { runArguments, type Runtime, RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { runProcess } from "../../../tests/harness/sweeps/sweep.ts";

const PROCESS = fileURLToPath(new URL("process.ts", import.meta.url));
const DEADLINE_MS = 300_000;

const { only: parts, runtime: runtimes } = task("bench")
  .option("--only <list>", "benchmarks to run", subset(Object.keys(PARTS)), Object.keys(PARTS))
  .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
  .parse().opts<{ only: string[]; runtime: Runtime["name"][] }>();

/** A figure, and how many times the yardstick's it is. */
function cell({ own, other }: Comparison): string {
  const times = other === null ? "" : ` (${(own / other).toFixed(1)}×)`;
  return `${own.toFixed(own < 10 ? 2 : 1)}${times}`;
}

const programs = findPrograms(runtimes);
const rows = [[
  "µs of CPU (× the yardstick's)",
  ...programs.map(({ title }) => title),
  "yardstick",
]];
for (const part of parts) {
  const columns: Comparison[][] = [];
  for (const { name, path, title } of programs) {
    console.error(`${part} on ${title}`);
    const command = [path, ...runArguments(name, PROCESS), part];
    const { code, lines, errors } = await runProcess(command, {}, DEADLINE_MS);
    if (errors !== "") console.error(errors.trimEnd());
    if (code !== 0) throw new Error(`${part} on ${title} ended with ${code}`);
    columns.push(JSON.parse(lines[0]));
  }
  columns[0]?.forEach(({ name, yardstick }, at) => {
    rows.push([name, ...columns.map((column) => cell(column[at])), yardstick]);
  });
}
console.log(markdownTable(rows));
process.exit();
