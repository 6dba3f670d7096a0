/**
 * Finds the files and packages that a built module imports, transitively.
 *
 * @module
 */

import { existsSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import ts from "typescript";

/** The transitive imports of a module. */
export interface ModuleGraph {
  /** Sorted paths relative to the package root, including the entry point. */
  readonly files: readonly string[];
  /** Sorted specifiers of imported packages and built-in modules. */
  readonly external: readonly string[];
}

/**
 * Follows the imports of `entry`, which is relative to the package root.
 *
 * @throws Error if an imported file does not exist.
 */
export function moduleGraph(directory: string, entry: string): ModuleGraph {
  const files = new Set<string>();
  const external = new Set<string>();
  const open = [resolve(directory, entry)];
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (files.has(path)) continue;
    if (!existsSync(path)) throw new Error(`no such file: ${path}`);
    files.add(path);
    for (const specifier of importsOf(readFileSync(path, "utf8"))) {
      if (specifier.startsWith(".")) open.push(join(dirname(path), specifier));
      else external.add(specifier);
    }
  }
  const relatives = [...files].map((path) => relative(directory, path).replaceAll("\\", "/"));
  return { files: relatives.sort(), external: [...external].sort() };
}

/** Returns the specifiers of static imports, dynamic imports and re-exports. */
function importsOf(text: string): string[] {
  const specifiers: string[] = [];
  const visit = (node: ts.Node): void => {
    const specifier = ts.isImportDeclaration(node) || ts.isExportDeclaration(node)
      ? node.moduleSpecifier
      : ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword
      ? node.arguments[0]
      : undefined;
    if (specifier && ts.isStringLiteralLike(specifier)) specifiers.push(specifier.text);
    ts.forEachChild(node, visit);
  };
  // `ts.preProcessFile` is faster, but only scans tokens and misses imports in bundled code.
  visit(ts.createSourceFile("module.js", text, ts.ScriptTarget.Latest));
  return specifiers;
}
