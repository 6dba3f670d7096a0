/**
 * `deno task build:npm [DIRECTORY]`: builds the npm package, by default in `npm/dist/`. It contains
 * the compiled library, the CLI bundle, the documents and the manifest. `--check` then runs the
 * tests in `check.ts`.
 *
 * @module
 */

import { chmodSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { task } from "../options.ts";
import { PROJECT_ROOT } from "../project_files.ts";
import { bundleCommand } from "./bundle.ts";
import { checkPackage } from "./check.ts";
import { compile } from "./compile.ts";
import { copyDocuments } from "./documents.ts";
import { builtFile, builtManifest, projectManifest } from "./manifest.ts";

/**
 * Empties a directory, builds the package there, and returns the sorted paths of its files.
 *
 * @throws Error if the sources have type errors or a document is missing.
 */
export function buildPackage(directory: string): string[] {
  const project = projectManifest();
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const compiled = compile(Object.values(project.exports), directory);
  const bundle = bundleCommand(directory);
  const documents = copyDocuments(directory);
  const manifest = JSON.stringify(builtManifest(project), null, 2) + "\n";
  writeFileSync(join(directory, "package.json"), manifest);
  for (const source of Object.values(project.bin)) {
    chmodSync(join(directory, builtFile(source)), 0o755);
  }
  const files = [...compiled, ...bundle, ...documents, "package.json"].sort();
  const missing = files.filter((path) => !existsSync(join(directory, path)));
  if (missing.length > 0) throw new Error(`missing from the package: ${missing.join(", ")}`);
  return files;
}

if (import.meta.main) {
  const command = task("build:npm")
    .argument("[directory]", "output directory, emptied first", join(PROJECT_ROOT, "npm/dist"))
    .option("--check", "pack and install the package, and test it on every runtime")
    .parse();
  const directory = resolve(command.processedArgs[0]);
  const files = buildPackage(directory);
  console.log(`${directory}: ${files.length} files`);
  if (command.opts().check) await checkPackage(directory);
}
