/**
 * Reports the size of `src/raft` as a minified, gzipped browser bundle. Fails if it exceeds
 * `size.json` by more than 10%, unless the changelog's Unreleased section mentions the "core's
 * bundle". Use `--update` to record the size at a release.
 *
 * @module
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";
import { task } from "../options.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

const BASELINE_FILE = join(PROJECT_ROOT, "scripts/npm/size.json");
const GROWTH_PERCENT_MAX = 10;

/** Size of a bundle before and after compression. */
export interface BundleSize {
  readonly minifiedBytes: number;
  readonly gzippedBytes: number;
}

/** Measures a tree-shaken browser bundle of `entry`. */
export function bundleSize(entry: string): BundleSize {
  const [bundle] = buildSync({
    absWorkingDir: PROJECT_ROOT,
    entryPoints: [entry],
    bundle: true,
    minify: true,
    format: "esm",
    platform: "browser",
    write: false,
  }).outputFiles;
  return {
    minifiedBytes: bundle!.contents.length,
    gzippedBytes: gzipSync(bundle!.contents, { level: 9 }).length,
  };
}

/** Returns an error message if the bundle grew too much and the changelog does not explain it. */
export function growthProblem(
  gzippedBytes: number,
  baselineBytes: number,
  changelog: string,
): string | undefined {
  if (gzippedBytes * 100 <= baselineBytes * (100 + GROWTH_PERCENT_MAX)) return undefined;
  const unreleased = /^## Unreleased$([^]*?)(?=^## |(?![^]))/m.exec(changelog)?.[1] ?? "";
  if (/core's bundle/i.test(unreleased)) return undefined;
  const growthPercent = (gzippedBytes / baselineBytes - 1) * 100;
  return `the core's bundle grew by ${growthPercent.toFixed(1)} %, from ${baselineBytes} to ` +
    `${gzippedBytes} bytes; for growth above ${GROWTH_PERCENT_MAX}%, mention "the core's bundle" under ` +
    "Unreleased in CHANGELOG.md";
}

/** Measures the core bundle. Returns its size, a summary line and any growth error. */
export function measureCore(): { size: BundleSize; line: string; problem: string | undefined } {
  const size = bundleSize("src/raft/mod.ts");
  const { gzippedBytes } = JSON.parse(readFileSync(BASELINE_FILE, "utf8")) as BundleSize;
  const line = `core bundle: ${size.minifiedBytes} bytes minified, ${size.gzippedBytes} gzipped ` +
    `(${gzippedBytes} at the last release)`;
  const problem = growthProblem(size.gzippedBytes, gzippedBytes, readSource("CHANGELOG.md"));
  return { size, line, problem };
}

function main(): void {
  const { update } = task("build:npm size").option("--update", "record the current size").parse()
    .opts();
  const { size, line, problem } = measureCore();
  console.log(line);
  if (problem !== undefined) {
    console.error(problem);
    process.exitCode = 1;
  } else if (update) {
    writeFileSync(BASELINE_FILE, JSON.stringify(size, null, 2) + "\n");
  }
}

if (import.meta.main) main();
