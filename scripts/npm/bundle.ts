/**
 * Bundles the command `flaredb`, so that it starts quickly: each of its commands loads a few files with
 * nothing in them but what it needs. Packages of others stay out of it: it holds the project's own code,
 * under the project's own licence.
 *
 * @module
 */

import { basename, join } from "node:path";
import { buildSync } from "esbuild";
import { PROJECT_ROOT } from "../project_files.ts";

/** The folder of the command, in the sources and in the package. */
export const COMMAND_DIRECTORY = "src/cli";

/**
 * What is started by its file: the command, and the thread that writes to slow disks, which is looked for
 * beside the module that starts it.
 */
const ENTRIES = [`${COMMAND_DIRECTORY}/main.ts`, "src/storage/sqlite/writer/log_writer_thread.ts"];

/** Writes the bundle into the folder of a package, and returns its files from there, sorted. */
export function bundleCommand(folder: string): string[] {
  const { outputs, inputs } = buildSync({
    absWorkingDir: PROJECT_ROOT,
    entryPoints: ENTRIES,
    entryNames: "[name]",
    outdir: join(folder, COMMAND_DIRECTORY),
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node22.16",
    packages: "external",
    minifySyntax: true,
    minifyWhitespace: true,
    metafile: true,
  }).metafile;
  const foreign = Object.keys(inputs).filter((path) => !path.startsWith("src/"));
  if (foreign.length > 0) throw new Error(`the bundle holds code of others: ${foreign.join(", ")}`);
  return Object.keys(outputs).map((path) => `${COMMAND_DIRECTORY}/${basename(path)}`).sort();
}
