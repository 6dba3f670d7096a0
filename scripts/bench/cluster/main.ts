/**
 * `deno task bench cluster`: benchmarks three-process clusters of FlareDB, on each runtime, and of
 * etcd with the same load generator. Every write is synced and every response is verified. Run it
 * on an idle machine; `docs/performance.md` explains the results.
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
import { figuresOf, goClientFigures, ratioTable, withFigures } from "./statistics.ts";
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
  if (options.output === "docs" && options.goClients.length === 0) {
    throw new Error("--docs reports results from etcd's Go client: add --go-clients 1,64");
  }
  const run = describeRun(options);
  console.error(run);
  const results: SystemResult[] = [];
  const systems = findSystems(options);
  // Run each system without pauses: alternating after every load cut Node's get rate by a third.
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
  const published = `${run}\n\n${ratioTable(goClientFigures(figures))}`;
  writeFileSync(PAGE, withFigures(readFileSync(PAGE, "utf8"), published));
  writeFileSync(PICTURE, chart(figures));
}

// Run the exit handlers, which kill the members.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
try {
  await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
