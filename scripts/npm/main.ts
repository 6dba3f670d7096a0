/**
 * Builds the npm package: `deno task build:npm [DIRECTORY]` writes to `npm/dist/`, or to DIRECTORY,
 * JavaScript with declarations and source maps in the layout of the sources, the documents, the
 * command `flaredb` as a bundle, and the manifest. With `--check`, the package is then packed, installed and
 * used as strangers would; see `check.ts`.
 *
 * @module
 */

import { chmodSync, copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { task } from "../options.ts";
import { PROJECT_ROOT, sourceFiles } from "../project_files.ts";
import { bundleCommand, COMMAND_DIRECTORY } from "./bundle.ts";
import { checkPackage } from "./check.ts";
import { compile } from "./compile.ts";
import { builtFile, builtManifest, projectManifest } from "./manifest.ts";

/** What is shipped as it is. */
export const DOCUMENTS: readonly string[] = ["README.md", "LICENSE", "CHANGELOG.md"];

/**
 * Builds the package into a folder, which is emptied before, and returns the sorted paths of its
 * files.
 *
 * @throws Error when the sources have type errors or a document is missing.
 */
export function buildPackage(folder: string): string[] {
  const project = projectManifest();
  const library = sourceFiles("src").filter((path) =>
    !path.startsWith(COMMAND_DIRECTORY) && !path.startsWith("src/ui/")
  );
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const compiled = compile({ entries: ["mod.ts", ...library], folder });
  const bundle = bundleCommand(folder);
  for (const path of DOCUMENTS) {
    copyFileSync(join(PROJECT_ROOT, path), join(folder, path));
  }
  const manifest = JSON.stringify(builtManifest(project), null, 2) + "\n";
  writeFileSync(join(folder, "package.json"), manifest);
  for (const source of Object.values(project.bin)) {
    chmodSync(join(folder, builtFile(source)), 0o755);
  }
  const files = [...compiled, ...bundle, ...DOCUMENTS, "package.json"].sort();
  const missing = files.filter((path) => !existsSync(join(folder, path)));
  if (missing.length > 0) throw new Error(`not written: ${missing.join(", ")}`);
  return files;
}

if (import.meta.main) {
  const command = task("build:npm")
    .argument("[directory]", "output directory, emptied first", join(PROJECT_ROOT, "npm/dist"))
    .option("--check", "pack and install the package, and test it on every runtime")
    .parse();
  const folder = resolve(command.processedArgs[0]);
  const files = buildPackage(folder);
  console.log(`${folder}: ${files.length} files`);
  if (command.opts().check) await checkPackage(folder);
}
