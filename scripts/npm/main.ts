/**
 * `deno task build:npm [DIRECTORY]`: builds both npm packages, by default in `npm/dist/`. `--check`
 * then runs the tests in `check.ts`.
 *
 * @module
 */

import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { task } from "../options.ts";
import { PROJECT_ROOT } from "../project_files.ts";
import { bundleCommand } from "./bundle.ts";
import { compile } from "./compile.ts";
import { copyDocuments } from "./documents.ts";
import { builtFile, builtManifest, packages, SERVER_TREE } from "./manifest.ts";

/**
 * Empties a directory, and builds each package in a subdirectory.
 *
 * @throws Error if the sources have type errors or a document is missing.
 */
export function buildPackages(directory: string): void {
  const [library, server] = packages();
  const compiled = compile([library, server]);
  rmSync(directory, { recursive: true, force: true });
  for (const [path, text] of compiled) {
    const file = join(directory, (path.startsWith(SERVER_TREE) ? server : library).directory, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
  bundleCommand(join(directory, server.directory));
  for (const built of [library, server]) {
    const root = join(directory, built.directory);
    copyDocuments(root);
    writeFileSync(join(root, "package.json"), JSON.stringify(builtManifest(built), null, 2) + "\n");
    for (const source of Object.values(built.bin ?? {})) {
      chmodSync(join(root, builtFile(source)), 0o755);
    }
  }
}

if (import.meta.main) {
  const command = task("build:npm")
    .argument("[directory]", "output directory, emptied first", join(PROJECT_ROOT, "npm/dist"))
    .option("--check", "pack and install the package, and test it on every runtime")
    .parse();
  const directory = resolve(command.processedArgs[0]);
  buildPackages(directory);
  for (const built of packages()) console.log(`${built.name}: ${join(directory, built.directory)}`);
  // The checks import test helpers, which are not in the context of a Docker build.
  if (command.opts().check) await (await import("./check.ts")).checkPackages(directory);
}
