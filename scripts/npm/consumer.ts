/**
 * A sample project that depends on the built packages. It contains the examples and imports every
 * subpath.
 *
 * @module
 */

import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT } from "../project_files.ts";
import { entryPoints, packages, QUERY_BUILDER_ENTRY_POINTS, QUERY_BUILDERS } from "./manifest.ts";

/** Examples that import the package by name, relative to `examples/`. */
export const EXAMPLES: readonly string[] = [
  "assemble.ts",
  "core.ts",
  "custom_storage/journal_storage.ts",
  "embed.ts",
  "jobs/http.ts",
  "jobs/main.ts",
  "jobs/queue.ts",
  "jobs/schema.ts",
  "jobs/tasks.ts",
  "query_builders/kysely.ts",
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

/** Compile-time tests of the inferred command and result types, in `tests/embed/open/`. */
const TYPE_TESTS = "typed_commands.ts";

/** Module that imports every public entry point that needs no optional peer dependency. */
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
  copyFileSync(join(PROJECT_ROOT, "tests/embed/open", TYPE_TESTS), join(directory, TYPE_TESTS));
  writeFileSync(join(directory, THREE_NODES), THREE_NODES_TEXT);
  writeFileSync(join(directory, STORE), STORE_TEXT);
  writeFileSync(join(directory, ALL_SUBPATHS), allSubpaths());
}

function allSubpaths(): string {
  const specifiers = packages().flatMap((it) => entryPoints(it)).map(([specifier]) => specifier)
    .filter((specifier) => !QUERY_BUILDER_ENTRY_POINTS.includes(specifier));
  const lines = specifiers.map((specifier, index) =>
    `import * as module${index} from "${specifier}";`
  );
  const names = specifiers.map((_, index) => `module${index}`).join(", ");
  return `${lines.join("\n")}\nexport const modules: readonly object[] = [${names}];\n`;
}

/**
 * Symlinks the built packages and peers into the sample project. `built` must be under this
 * repository's `node_modules`, so that its dependencies resolve.
 */
export function linkPackages(directory: string, built: string): void {
  for (const it of packages()) {
    const path = join(directory, "node_modules", it.name);
    mkdirSync(dirname(path), { recursive: true });
    symlinkSync(join(built, it.directory), path, "dir");
  }
  for (const name of QUERY_BUILDERS) {
    symlinkSync(
      join(PROJECT_ROOT, "node_modules", name),
      join(directory, "node_modules", name),
      "dir",
    );
  }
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
    ...errorsOf(directory, [...EXAMPLES, THREE_NODES, STORE, TYPE_TESTS], resolution, {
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

/** Compiles the examples with one more program, and returns the errors. */
export function compileProgram(directory: string, name: string, text: string): string[] {
  writeFileSync(join(directory, name), text);
  const options = {
    types: ["node"],
    typeRoots: [join(PROJECT_ROOT, "node_modules/@types")],
    skipLibCheck: true,
  };
  return errorsOf(directory, [name, ...EXAMPLES], "nodenext", options);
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

/** Program that writes through a server, and tests that both packages share the library's classes. */
export const STORE = "store.ts";

const STORE_TEXT = `
import { RaftError } from "@flaredb/raft";
import { startEtcd } from "flaredb";
import { EtcdClient } from "flaredb/etcd";

const etcd = await startEtcd();
const client = new EtcdClient({ endpoints: etcd.endpoints });
await client.put("greeting", "hello");
const error = await client.put("", "no key").catch((error: unknown) => error);
client.close();
await etcd.stop();
console.log(\`shared classes: \${error instanceof RaftError}\`);
`;

/** Expected last line of `store.ts`. */
export const STORE_LINE = "shared classes: true";
