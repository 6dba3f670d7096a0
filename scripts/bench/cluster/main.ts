/**
 * `deno task bench cluster`: compares three-process clusters of FlareDB, on each runtime, with
 * etcd. Every write is synced and every response is verified. Run it on an idle machine;
 * `docs/reference/performance.md` explains the results.
 *
 * @module
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { integer, list, subset } from "../../options.ts";
import { PROJECT_ROOT } from "../../project_files.ts";
import { compare, comparisonTask, report } from "../comparison.ts";
import { goProgram } from "../go_program.ts";
import { benchmark } from "./benchmark.ts";
import { chart } from "./chart.ts";
import { findSystems, temporaryDirectory } from "./systems.ts";

const PAGE = join(PROJECT_ROOT, "docs/reference/performance.md");
const PICTURE = join(PROJECT_ROOT, "docs/reference/performance.svg");
const FIGURES = /(?<=<!-- figures of deno task bench cluster --docs -->\n).*?(?=<!-- end of)/s;

const options = comparisonTask("bench cluster", 10)
  .option("--operations <list>", "put, get, mix (90% gets)", subset(["put", "get", "mix"]), [
    "put",
    "get",
  ])
  .option("--clients <list>", "client counts", list(integer(1, 4096)), [1, 64])
  .option("--value-bytes <n>", "value size", integer(16, 1 << 20), 256)
  .option("--no-etcd", "do not measure etcd")
  .option("--docs", "update docs/reference/performance.md and its chart")
  .parse().opts();
const { runtime: runtimes, runtimeFlags, baseline, seconds, warmupSeconds } = options;
const directory = temporaryDirectory(options.directory);
const program = goProgram() ?? process.exit(1);
const loads = Object.fromEntries(
  options.clients.flatMap((inFlight: number) =>
    options.operations.map((operation: string) => [
      `${operation}, ${inFlight}`,
      { operation, inFlight, bytes: options.valueBytes },
    ])
  ),
);
const etcd = options.etcd ? "found" : "never";
const results = await compare(
  findSystems({ runtimes, runtimeFlags, baseline, etcd }).map((system) => ({
    name: system.name,
    isReference: system.name.startsWith("etcd"),
    measure: () => benchmark(system, { program, loads, seconds, warmupSeconds, directory }),
  })),
  options.rounds,
);
console.log(report(results, directory));
if (options.docs) {
  const page = readFileSync(PAGE, "utf8");
  if (!FIGURES.test(page)) throw new Error(`Cannot update ${PAGE}: the markers are missing`);
  const figures = `\n${report(results, directory, ["rate", "p99Ms"])}\n\n`;
  writeFileSync(PAGE, page.replace(FIGURES, figures));
  // The name of a baseline ends with its directory in parentheses.
  const current = results.filter(({ name }) => !name.endsWith(")"));
  writeFileSync(PICTURE, chart(current, options.clients.at(-1)));
}
