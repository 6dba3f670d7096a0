/**
 * Caches the built packages in `node_modules/.cache`, keyed by a hash of its inputs, so that test
 * runs share one build.
 *
 * @module
 */

import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { documents } from "./documents.ts";
import { buildPackages } from "./main.ts";
import { packages } from "./manifest.ts";
import { PROJECT_ROOT, sourceFiles } from "../project_files.ts";

const CACHE = join(PROJECT_ROOT, "node_modules/.cache/flaredb-npm");
/** Name prefix of directories with a build in progress. */
const UNFINISHED = "unfinished-";

/** Returns the directory of the up-to-date packages, building them if necessary. */
export function cachedBuild(): string {
  const directory = join(CACHE, fingerprint());
  if (existsSync(directory)) return directory;
  mkdirSync(CACHE, { recursive: true });
  const older = readdirSync(CACHE).filter((name) => !name.startsWith(UNFINISHED));
  for (const name of older) rmSync(join(CACHE, name), { recursive: true, force: true });
  const unfinished = mkdtempSync(join(CACHE, UNFINISHED));
  buildPackages(unfinished);
  // The server's package finds the library here, and other dependencies in the project.
  const [library] = packages();
  const link = join(unfinished, "node_modules", library.name);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(`../../${library.directory}`, link, "dir");
  try {
    renameSync(unfinished, directory);
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    // A concurrent build may have finished first.
    if (!existsSync(directory)) throw error;
  }
  return directory;
}

/** Returns the sorted relative paths of a built package's files. */
export function builtFiles(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .map((path) => path.replaceAll("\\", "/")).sort();
}

function fingerprint(): string {
  const hash = createHash("sha256");
  const paths = ["package.json", "deno.json", "mod.ts", ...documents()];
  for (const path of [...paths, ...sourceFiles("scripts/npm"), ...sourceFiles("src")]) {
    hash.update(`${path}\0`).update(readFileSync(join(PROJECT_ROOT, path))).update("\0");
  }
  return hash.digest("hex").slice(0, 16);
}
