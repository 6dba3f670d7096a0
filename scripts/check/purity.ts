/**
 * Checks that `src/raft` type-checks against the ES library alone, so that it uses no global of a
 * browser, Node or Deno. `deno task check imports` covers its imports.
 *
 * @module
 */

import { join, relative } from "node:path";
import ts from "typescript";
import { conclude, PROJECT_ROOT, sourceFiles } from "../project_files.ts";

const CORE = "src/raft";

const OPTIONS: ts.CompilerOptions = {
  noEmit: true,
  strict: true,
  lib: ["lib.es2024.d.ts"],
  types: [],
  target: ts.ScriptTarget.ES2024,
  module: ts.ModuleKind.ESNext,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  allowImportingTsExtensions: true,
  verbatimModuleSyntax: true,
  erasableSyntaxOnly: true,
  noImplicitOverride: true,
  isolatedModules: true,
};

/** Type-checks files against the ES library alone and returns the errors. */
export function typeErrors(absolutePaths: readonly string[]): string[] {
  const program = ts.createProgram(absolutePaths, OPTIONS);
  return ts.getPreEmitDiagnostics(program).map((diagnostic) => {
    const text = ts.flattenDiagnosticMessageText(diagnostic.messageText, "\n");
    if (diagnostic.file === undefined) return text;
    const path = relative(PROJECT_ROOT, diagnostic.file.fileName);
    const { line } = diagnostic.file.getLineAndCharacterOfPosition(diagnostic.start ?? 0);
    return `${path}:${line + 1}: ${text}`;
  });
}

/** Returns the Raft core's type errors when no runtime globals are declared. */
export function purityViolations(): string[] {
  return typeErrors(sourceFiles(CORE).map((path) => join(PROJECT_ROOT, path)));
}

if (import.meta.main) conclude("purity of the core", purityViolations());
