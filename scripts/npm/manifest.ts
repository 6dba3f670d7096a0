/**
 * Derives the published `package.json` from the project's, with exports that point to built files.
 *
 * @module
 */

import { readSource } from "../project_files.ts";

/** The fields of a `package.json` that the build reads or writes. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly keywords: readonly string[];
  readonly license: string;
  readonly type: "module";
  readonly sideEffects: false;
  readonly exports: Readonly<Record<string, string>>;
  readonly bin: Readonly<Record<string, string>>;
  readonly engines: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly peerDependencies: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta: Readonly<Record<string, { readonly optional: boolean }>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

/** The built package needs no type stripping, so it supports an older Node than the sources do. */
const ENGINES = { node: ">=22.16" };

/** Reads the project's `package.json`. */
export function projectManifest(): Manifest {
  return JSON.parse(readSource("package.json")) as Manifest;
}

/** Maps a source path to its output path: `./mod.ts` becomes `./mod.js`. */
export function builtFile(source: string, extension: "js" | "d.ts" = "js"): string {
  if (!source.endsWith(".ts")) throw new Error(`not TypeScript: ${source}`);
  return source.slice(0, -"ts".length) + extension;
}

/** Returns the published `package.json`. */
export function builtManifest(project: Manifest = projectManifest()): Record<string, unknown> {
  const { name, version, description, keywords, license, type, sideEffects } = project;
  const { dependencies, peerDependencies, peerDependenciesMeta } = project;
  const entries = Object.entries(project.exports).map(([subpath, source]) => [subpath, {
    types: builtFile(source, "d.ts"),
    default: builtFile(source),
  }]);
  const bin = Object.entries(project.bin).map(([command, source]) => [
    command,
    builtFile(source).replace(/^\.\//, ""),
  ]);
  return {
    name,
    version,
    description,
    keywords,
    license,
    type,
    exports: {
      ...Object.fromEntries(entries),
      "./proto/*": "./proto/*",
      "./package.json": "./package.json",
    },
    bin: Object.fromEntries(bin),
    sideEffects,
    engines: ENGINES,
    dependencies,
    peerDependencies,
    peerDependenciesMeta,
  };
}
