/**
 * Compiles the sources to JavaScript and declarations. The directory layout is preserved.
 *
 * @module
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT } from "../project_files.ts";
import { usedDeclarations } from "./declarations.ts";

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

/**
 * Compiles the entry points, which are relative to the project root, and returns the sorted output
 * paths, relative to `directory`. Comments are kept in the declarations only, and declarations only
 * if an entry point needs them.
 *
 * @throws Error listing all type errors, before anything is written.
 */
export function compile(entries: readonly string[], directory: string): string[] {
  const roots = entries.map((entry) => join(PROJECT_ROOT, entry));
  const program = ts.createProgram(roots, { ...OPTIONS, outDir: directory, declaration: true });
  const errors = ts.getPreEmitDiagnostics(program);
  if (errors.length > 0) throw new Error(`cannot compile:\n${describe(errors)}`);
  const declarations = emit(program, true);
  const scripts = { ...OPTIONS, outDir: directory, removeComments: true, noCheck: true };
  const outputs = emit(ts.createProgram(roots, scripts, undefined, program), false);
  const used = usedDeclarations(declarations, entries.map((entry) => join(directory, entry)));
  for (const [path, text] of used) outputs.set(path, rewriteSpecifiers(text));
  for (const [path, text] of outputs) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return [...outputs.keys()].map((path) => relative(directory, path).replaceAll("\\", "/")).sort();
}

/** Returns a program's output by absolute path. */
function emit(program: ts.Program, onlyDeclarations: boolean): Map<string, string> {
  const outputs = new Map<string, string>();
  const write = (path: string, text: string) => void outputs.set(join(path), text);
  const { diagnostics } = program.emit(undefined, write, undefined, onlyDeclarations);
  if (diagnostics.length > 0) throw new Error(`cannot emit:\n${describe(diagnostics)}`);
  return outputs;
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
