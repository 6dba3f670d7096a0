/**
 * A sample project that depends on the built package. It contains the examples and imports every
 * subpath.
 *
 * @module
 */

import { copyFileSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT } from "../project_files.ts";
import { projectManifest } from "./manifest.ts";

/** Examples that import the package by name, relative to `examples/`. */
export const EXAMPLES: readonly string[] = [
  "assemble.ts",
  "core.ts",
  "custom_storage/journal_storage.ts",
  "embed.ts",
  "job_queue/client.ts",
  "job_queue/http.ts",
  "job_queue/main.ts",
  "job_queue/queue.ts",
  "users/http.ts",
  "users/main.ts",
  "users/replica.ts",
];

/** Program that runs three nodes in one process, at the addresses in its arguments. */
const THREE_NODES = "three_nodes.ts";

const THREE_NODES_TEXT = `
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { open, type OpenNodeOptions } from "@flaredb/raft";

const { address, logger, observer, tls }: Partial<OpenNodeOptions> = {};
const data = mkdtempSync(join(import.meta.dirname, "data-"));
const addresses = process.argv.slice(2);
const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
const nodes = await Promise.all(addresses.map(async (_, at) => {
  let sum = 0;
  const node = await open({
    id: at + 1,
    cluster: "package",
    data: join(data, \`node-\${at + 1}\`),
    members,
    address,
    logger,
    observer,
    tls,
    machine: {
      apply: (command) => sum += command[0],
      snapshot: () => Uint8Array.of(sum),
      restore: (state) => sum = state[0],
    },
  });
  return { node, sum: () => sum };
}));
for (const { node } of nodes) await node.propose(Uint8Array.of(node.nodeId));
for (const { node, sum } of nodes) {
  await node.read();
  console.log(\`node \${node.nodeId} has \${sum()}\`);
}
await Promise.all(nodes.map(({ node }) => node.stop()));
`;

/** Module that imports every subpath of the package. */
const ALL_SUBPATHS = "all_subpaths.ts";

/** Writes the sample project's files without installing dependencies. */
export function writeConsumer(directory: string): void {
  mkdirSync(directory, { recursive: true });
  const manifest = { name: "consumer", private: true, type: "module" };
  writeFileSync(join(directory, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(directory, "deno.json"), JSON.stringify({ nodeModulesDir: "manual" }));
  for (const name of EXAMPLES) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    copyFileSync(join(PROJECT_ROOT, "examples", name), join(directory, name));
  }
  writeFileSync(join(directory, THREE_NODES), THREE_NODES_TEXT);
  writeFileSync(join(directory, ALL_SUBPATHS), allSubpaths());
}

function allSubpaths(): string {
  const { name, exports } = projectManifest();
  const specifiers = Object.keys(exports).map((subpath) => name + subpath.slice(1));
  const lines = specifiers.map((specifier, index) =>
    `import * as module${index} from "${specifier}";`
  );
  const names = specifiers.map((_, index) => `module${index}`).join(", ");
  return `${lines.join("\n")}\nexport const modules: readonly object[] = [${names}];\n`;
}

/**
 * Symlinks a built package into the sample project. `built` must be under this repository's
 * `node_modules`, so that its dependencies resolve.
 */
export function linkPackage(directory: string, built: string): void {
  const path = join(directory, "node_modules", projectManifest().name);
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(built, path, "dir");
}

/** TypeScript `moduleResolution` setting. */
export type Resolution = "nodenext" | "bundler";

/**
 * Compiles the sample project in place, checks the package's declarations, and returns the errors.
 */
export function compileConsumer(directory: string, resolution: Resolution): string[] {
  const typesDirectory = join(PROJECT_ROOT, "node_modules/@types");
  // The server API refers to Node's types, which consumers get through protobufjs.
  const examples = {
    types: ["node"],
    typeRoots: [typesDirectory],
    lib: ["lib.es2024.d.ts", "lib.esnext.disposable.d.ts"],
  };
  // Check dependency declarations, but skip TypeScript's default libraries.
  const bare = { ...examples, lib: [...examples.lib, "lib.dom.d.ts"] };
  return [
    ...errorsOf(directory, [...EXAMPLES, THREE_NODES], resolution, {
      ...examples,
      skipLibCheck: true,
    }),
    ...errorsOf(directory, [ALL_SUBPATHS], resolution, {
      ...bare,
      skipLibCheck: false,
      skipDefaultLibCheck: true,
    }),
  ];
}

function errorsOf(
  directory: string,
  names: readonly string[],
  resolution: Resolution,
  options: ts.CompilerOptions,
): string[] {
  const bundler = resolution === "bundler";
  const program = ts.createProgram(names.map((name) => join(directory, name)), {
    ...options,
    strict: true,
    exactOptionalPropertyTypes: true,
    rewriteRelativeImportExtensions: true,
    target: ts.ScriptTarget.ES2024,
    module: bundler ? ts.ModuleKind.ESNext : ts.ModuleKind.NodeNext,
    moduleResolution: bundler ? ts.ModuleResolutionKind.Bundler : ts.ModuleResolutionKind.NodeNext,
  });
  program.emit();
  return ts.getPreEmitDiagnostics(program).map((diagnostic) => {
    const text = ts.flattenDiagnosticMessageText(diagnostic.messageText, "\n");
    return `${diagnostic.file?.fileName ?? ""}: ${text}`;
  });
}

/** Expected output of `three_nodes.ts`. */
export const THREE_NODES_LINES: readonly string[] = [
  "node 1 has 6",
  "node 2 has 6",
  "node 3 has 6",
];

/** Returns the path of the tarball that `npm pack` wrote to a directory. */
export function tarballIn(directory: string): string {
  const found = readdirSync(directory).filter((name) => name.endsWith(".tgz"));
  if (found.length !== 1) {
    throw new Error(`expected one tarball in ${directory}: ${found.join(", ")}`);
  }
  return join(directory, found[0]);
}
