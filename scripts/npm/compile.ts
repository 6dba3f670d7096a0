/**
 * Compiles the sources to JavaScript, declarations and source maps. The directory layout is
 * preserved.
 *
 * @module
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT } from "../project_files.ts";

const OPTIONS: ts.CompilerOptions = {
  rootDir: PROJECT_ROOT,
  strict: true,
  // The server imports the generated dashboard bundle, which is JavaScript.
  allowJs: true,
  noImplicitOverride: true,
  erasableSyntaxOnly: true,
  verbatimModuleSyntax: true,
  isolatedModules: true,
  rewriteRelativeImportExtensions: true,
  // Node 22.16 supports ES2024; newer syntax is downleveled.
  target: ts.ScriptTarget.ES2024,
  lib: ["lib.es2024.d.ts", "lib.esnext.disposable.d.ts", "lib.dom.d.ts"],
  types: ["node"],
  typeRoots: [join(PROJECT_ROOT, "node_modules/@types")],
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  skipLibCheck: true,
};

/** Compiler inputs and outputs. */
export interface CompileOptions {
  /** Entry points, relative to the project root. */
  readonly entries: readonly string[];
  /** Absolute path of the output directory. */
  readonly directory: string;
  /**
   * Whether to emit type declarations.
   *
   * @default true
   */
  readonly declarations?: boolean;
}

/**
 * Compiles the entry points and returns the sorted output paths, relative to the output directory.
 *
 * @throws Error listing all type errors, before anything is written.
 */
export function compile(options: CompileOptions): string[] {
  const { entries, directory, declarations = true } = options;
  const program = ts.createProgram(entries.map((entry) => join(PROJECT_ROOT, entry)), {
    ...OPTIONS,
    outDir: directory,
    declaration: declarations,
    sourceMap: true,
    inlineSources: true,
  });
  const errors = ts.getPreEmitDiagnostics(program);
  if (errors.length > 0) throw new Error(`cannot compile:\n${describe(errors)}`);
  const written: string[] = [];
  const { diagnostics } = program.emit(undefined, (path, text) => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, tidy(path, text));
    written.push(relative(directory, path).replaceAll("\\", "/"));
  });
  if (diagnostics.length > 0) throw new Error(`cannot write:\n${describe(diagnostics)}`);
  return written.sort();
}

function tidy(path: string, text: string): string {
  if (path.endsWith(".map")) return tidyMap(text);
  return path.endsWith(".d.ts") ? rewriteSpecifiers(text) : text;
}

/** Strips directories from a source map's paths. The source text is inlined in the map. */
function tidyMap(text: string): string {
  const map = JSON.parse(text) as { sourceRoot?: string; sources: string[] };
  const { sourceRoot: _, ...rest } = map;
  return JSON.stringify({ ...rest, sources: map.sources.map((source) => basename(source)) });
}

/** Rewrites relative `.ts` imports to `.js`, which tsc does not do in declaration files. */
function rewriteSpecifiers(text: string): string {
  let result = "";
  let from = 0;
  for (const { fileName, pos, end } of ts.preProcessFile(text, true, true).importedFiles) {
    if (!fileName.startsWith(".") || !fileName.endsWith(".ts")) continue;
    const at = text.indexOf(fileName, pos);
    if (at < 0 || at > end) throw new Error(`cannot find the specifier ${fileName}`);
    result += text.slice(from, at) + fileName.slice(0, -".ts".length) + ".js";
    from = at + fileName.length;
  }
  return result + text.slice(from);
}

function describe(diagnostics: readonly ts.Diagnostic[]): string {
  return ts.formatDiagnostics(diagnostics, {
    getCurrentDirectory: () => PROJECT_ROOT,
    getCanonicalFileName: (name) => name,
    getNewLine: () => "\n",
  });
}
