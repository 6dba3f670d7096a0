/**
 * Bundles the `flaredb` CLI with code splitting, so that each subcommand starts quickly.
 * It contains the library, whose package a `flaredb` process therefore never loads. Other
 * dependencies stay external. The generated dashboard and worker scripts embed libraries, and carry
 * their license notices inside the string constants, where minification cannot remove them.
 *
 * @module
 */

import { basename, join } from "node:path";
import { buildSync } from "esbuild";
import { PROJECT_ROOT } from "../project_files.ts";

/** Directory of the CLI, both in the sources and in the package. */
export const COMMAND_DIRECTORY = "src/server/cli";

/** Writes the bundle into a package directory and returns its sorted relative paths. */
export function bundleCommand(directory: string, checkout = PROJECT_ROOT): string[] {
  const { outputs, inputs } = buildSync({
    absWorkingDir: checkout,
    entryPoints: [`${COMMAND_DIRECTORY}/main.ts`],
    entryNames: "[name]",
    outdir: join(directory, COMMAND_DIRECTORY),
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
  const foreign = Object.keys(inputs).filter((path) => !/^(src\/|mod\.ts$)/.test(path));
  if (foreign.length > 0) {
    throw new Error(`the bundle contains third-party code: ${foreign.join(", ")}`);
  }
  return Object.keys(outputs).map((path) => `${COMMAND_DIRECTORY}/${basename(path)}`).sort();
}
