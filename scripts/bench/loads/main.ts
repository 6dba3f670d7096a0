/**
 * `deno task bench loads`: compares FlareDB, on each runtime, with etcd under typical workloads.
 * Clusters are processes on loopback. Run it on an idle machine.
 *
 * @module
 */

import { tmpdir } from "node:os";
import process from "node:process";
import { integer, list, subset, task } from "../../options.ts";
import { RUNTIME_NAMES } from "../../npm/runtimes.ts";
import { findSystems } from "../cluster/systems.ts";
import { LOADS } from "./loads.ts";
import { markdownTable } from "../../markdown_table.ts";
import { OPTIONAL_STEPS } from "./store.ts";
import type { Rows } from "./types.ts";

const { only: names, runtime: runtimes, baseline, etcd, rounds, ...parameters } = task(
  "bench loads",
)
  .option("--only <list>", "loads to run", subset(Object.keys(LOADS)), Object.keys(LOADS))
  .option("--runtime <list>", "runtimes to measure", subset(RUNTIME_NAMES), RUNTIME_NAMES)
  .option("--seconds <n>", "duration of each rate measurement", integer(1, 600), 5)
  .option("--rounds <n>", "measurements per system; the table shows medians", integer(1, 99), 1)
  .option("--keys <n>", "keys written by the `million` load", integer(1, 9_999_999), 1_000_000)
  .option(
    "--store-keys <n>",
    "keys written by the `store` load",
    integer(300, 1_500_000),
    300_000,
  )
  .option("--skip <list>", "steps of the `store` load to leave out", subset(OPTIONAL_STEPS), [])
  .option("--watchers <list>", "watcher counts", list(integer(1, 10_000)), [1, 100, 1000])
  .option("--baseline <directory>", "another checkout to measure")
  .option("--no-etcd", "do not measure etcd")
  .parse().opts();
const systems = findSystems({
  runtimes,
  runtimeFlags: [],
  baseline,
  etcd: etcd ? "found" : "never",
});
const hasEtcd = systems.at(-1)?.name.startsWith("etcd") === true;
const { seconds, keys, watchers, storeKeys, skip } = parameters;
const options = { seconds, keys, watchers, storeKeys, skip, directory: tmpdir() };

// Run the exit handlers, which kill the members.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
const rows = [["", ...systems.map(({ name }) => name)]];
for (const name of names) {
  const columns: Rows[][] = systems.map(() => []);
  for (let round = 1; round <= rounds; round++) {
    for (const [at, system] of systems.entries()) {
      console.error(`${name} on ${system.name}, round ${round}`);
      columns[at].push(await LOADS[name](system, options));
    }
  }
  for (const row of Object.keys(columns[0]?.[0] ?? {})) {
    const cells = columns.map((column) => medianCell(column.map((result) => result[row])));
    rows.push([row, ...(hasEtcd ? withRatios(cells) : cells)]);
  }
}
console.log(markdownTable(rows));
process.exit();

/** Appends to each cell its ratio to the last, which is etcd's. */
function withRatios(cells: string[]): string[] {
  return cells.map((cell, at) => {
    const ratio = numberOf(cell) / numberOf(cells.at(-1)!);
    return at < cells.length - 1 && isFinite(ratio) ? `${cell} (${ratio.toFixed(2)})` : cell;
  });
}

function numberOf(cell: string): number {
  return parseFloat(cell.replaceAll(",", ""));
}

/** Returns the median cell, ordered by leading number. Of two middle cells, that number is the mean. */
function medianCell(cells: string[]): string {
  const sorted = cells.toSorted((a, b) => numberOf(a) - numberOf(b));
  const [lower, upper] = [sorted[(cells.length - 1) >> 1], sorted[cells.length >> 1]];
  const mean = (numberOf(lower) + numberOf(upper)) / 2;
  if (lower === upper || Number.isNaN(mean)) return upper;
  return upper.replace(/^[\d,.]*\d/, mean.toLocaleString("en-US"));
}
