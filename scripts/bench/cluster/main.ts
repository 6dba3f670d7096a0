/**
 * Measures whole clusters under load: three processes on loopback, every write synced, FlareDB on
 * each runtime and etcd beside it, all driven by the same load generator, in turn. Every answer is
 * checked. What the figures mean is in `docs/performance.md`. On an idle machine:
 *
 *     deno task bench:cluster
 *
 * @module
 */

import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, totalmem } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { type BenchArguments, parseArguments } from "./arguments.ts";
import { benchmark, type SystemResult } from "./benchmark.ts";
import { chart } from "./chart.ts";
import { figuresOf, ratioTable, withFigures } from "./statistics.ts";
import { syncMs } from "./measurements.ts";
import { headingLine, measurementLine, systemTable } from "./report.ts";
import { findSystems } from "./systems.ts";
import { PROJECT_ROOT } from "../../project_files.ts";

const PAGE = join(PROJECT_ROOT, "docs/performance.md");
const PICTURE = join(PROJECT_ROOT, "docs/performance.svg");

function describeRun({ directory, valueBytes, rounds, seconds }: BenchArguments): string {
  const gibibytes = Math.round(totalmem() / 2 ** 30);
  return `${availableParallelism()} cores (${cpus()[0]?.model.trim() ?? process.arch}) and ` +
    `${gibibytes} GiB for the members and the load, ${process.platform}; a sync takes ` +
    `${syncMs(directory).toFixed(2)} ms; values of ${valueBytes} bytes; medians of ${rounds} ` +
    `rounds of ${seconds} s.`;
}

async function main(): Promise<void> {
  const options = parseArguments(process.argv.slice(2));
  const run = describeRun(options);
  console.error(run);
  const results: SystemResult[] = [];
  const systems = findSystems(options);
  // Each runs alone: when they took turns after every load, Node made a third fewer gets than without rests.
  for (let round = 1; round <= options.rounds; round++) {
    for (const system of systems) {
      console.error(`\n${system.name}, round ${round} of ${options.rounds}\n${headingLine()}`);
      const report = (one: SystemResult["measurements"][number]) =>
        console.error(measurementLine(one));
      results.push(await benchmark(system, options, report));
    }
  }
  if (options.output === "json") return console.log(JSON.stringify({ run, results }, null, 2));
  const figures = figuresOf(results);
  const summary = `${run}\n\n${ratioTable(figures)}`;
  console.log([...figures.map(systemTable), summary].join("\n\n"));
  if (options.output !== "docs") return;
  writeFileSync(PAGE, withFigures(readFileSync(PAGE, "utf8"), summary));
  writeFileSync(PICTURE, chart(figures));
}

// So that the members end as well.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
try {
  await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
