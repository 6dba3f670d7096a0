/**
 * Defines the two npm packages. The project's `package.json` gives their version, the library's
 * entry points and the ranges of all dependencies. The import map of `deno.json` gives the server's
 * entry points.
 *
 * @module
 */

import { readSource } from "../project_files.ts";

/** The fields of the project's `package.json` that the build reads. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly keywords: readonly string[];
  readonly license: string;
  readonly exports: Readonly<Record<string, string>>;
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly peerDependencies: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta: Readonly<Record<string, { readonly optional: boolean }>>;
}

/** A published package, with paths of sources. */
export interface Package extends Partial<Manifest> {
  readonly name: string;
  /** Directory of the package within the build's output. */
  readonly directory: string;
  /** Public entry points. */
  readonly exports: Manifest["exports"];
  /** Entry points for the other package only. */
  readonly unstableExports?: Manifest["exports"];
  readonly dependencies: Manifest["dependencies"];
}

/** The sources of the server's package. All others belong to the library. */
export const SERVER_TREE = "src/server/";

const LIBRARY_DEPENDENCIES = ["@grpc/grpc-js", "asn1js", "protobufjs", "tinyqueue"];

/** An optional peer dependency of both packages, because the CLI's bundle contains the library. */
export const S3_SIGNER = "aws4fetch";

/** The optional peer dependencies of the library alone. */
export const QUERY_BUILDERS: readonly string[] = ["drizzle-orm", "kysely"];

/** The only entry points that need an optional peer dependency to load. */
export const QUERY_BUILDER_ENTRY_POINTS: readonly string[] = [
  "@flaredb/raft/drizzle",
  "@flaredb/raft/kysely",
];

/** The server also imports the library's other dependencies itself. */
const SIMULATOR_DEPENDENCY = "tinyqueue";

/** The built packages need no type stripping, so they support an older Node than the sources do. */
const ENGINES = { node: ">=22.16" };

/** Reads the project's `package.json`. */
export function projectManifest(): Manifest {
  return JSON.parse(readSource("package.json")) as Manifest;
}

/** Returns `@flaredb/raft` and `flaredb`. */
export function packages(): readonly [library: Package, server: Package] {
  const project = projectManifest();
  const { name, version, license, bin } = project;
  const imports: Manifest["exports"] = JSON.parse(readSource("deno.json")).imports;
  type Filter = (name: string) => boolean;
  const pick = <Value>(all: Readonly<Record<string, Value>>, isUsed: Filter) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => isUsed(name)));
  const dependencies = (isUsed: Filter) => pick(project.dependencies, isUsed);
  const peers = (isUsed: Filter) => ({
    peerDependencies: pick(project.peerDependencies, isUsed),
    peerDependenciesMeta: pick(project.peerDependenciesMeta, isUsed),
  });
  return [{
    directory: "raft",
    name,
    version,
    description: project.description,
    keywords: project.keywords,
    license,
    exports: project.exports,
    unstableExports: {
      "./internal": "./src/api/internal.ts",
      "./internal/client": "./src/api/internal_client.ts",
    },
    dependencies: dependencies((name) => LIBRARY_DEPENDENCIES.includes(name)),
    ...peers((name) => QUERY_BUILDERS.includes(name) || name === S3_SIGNER),
  }, {
    directory: "flaredb",
    name: "flaredb",
    version,
    description:
      "An etcd-compatible key-value store for Deno, Node and Bun: server, client and CLI.",
    keywords: ["etcd", "key-value", "raft", "sqlite", "grpc", "deno", "bun"],
    license,
    exports: Object.fromEntries(
      Object.entries(imports).map(([specifier, path]) => [specifier.replace("flaredb", "."), path]),
    ),
    bin,
    dependencies: { [name]: version, ...dependencies((name) => name !== SIMULATOR_DEPENDENCY) },
    ...peers((name) => !QUERY_BUILDERS.includes(name)),
  }];
}

/** Returns the specifier and the source of entry points, by default of a package's public ones. */
export function entryPoints(
  of: Package,
  exports = of.exports,
): [specifier: string, source: string][] {
  return Object.entries(exports).map(([subpath, source]) => [of.name + subpath.slice(1), source]);
}

/** Maps a source path to its output path: `./mod.ts` becomes `./mod.js`. */
export function builtFile(source: string, extension: "js" | "d.ts" = "js"): string {
  if (!source.endsWith(".ts")) throw new Error(`not TypeScript: ${source}`);
  return source.slice(0, -"ts".length) + extension;
}

/** Returns the published `package.json`, whose paths point to built files. */
export function builtManifest(
  { directory: _, exports, unstableExports, bin, ...fields }: Package,
): Record<string, unknown> {
  const entries = Object.entries({ ...exports, ...unstableExports }).map(([subpath, source]) => [
    subpath,
    { types: builtFile(source, "d.ts"), default: builtFile(source) },
  ]);
  return {
    ...fields,
    type: "module",
    exports: {
      ...Object.fromEntries(entries),
      "./proto/*": "./proto/*",
      "./package.json": "./package.json",
    },
    bin: bin && Object.fromEntries(
      Object.entries(bin).map((
        [command, source],
      ) => [command, builtFile(source).slice("./".length)]),
    ),
    sideEffects: false,
    engines: ENGINES,
  };
}
