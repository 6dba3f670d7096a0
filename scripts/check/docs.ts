/**
 * Checks that every source file starts with an `@module` comment and documents its exports, and
 * that the examples in doc comments use no Deno-only API.
 *
 * @module
 */

import ts from "typescript";
import { conclude, readSource, sourceFiles } from "../project_files.ts";

/** Returns the documentation violations in one file. */
function docViolations(path: string, text: string): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.ES2024, true);
  const violations: string[] = [];
  if (!opensWithModuleComment(text)) {
    violations.push(`${path}:1: the file does not open with a comment marked @module`);
  }
  for (const [at, line] of text.split("\n").entries()) {
    if (/^\s*\* [^`]*\bDeno\.\w/.test(line)) {
      violations.push(`${path}:${at + 1}: the example runs only on Deno: use a node: module`);
    }
  }
  // Overloads share the first signature's comment.
  const documented = new Set<string>();
  for (const statement of file.statements) {
    if (!isExportedDeclaration(statement)) continue;
    const name = nameOf(statement);
    if (ts.getJSDocCommentsAndTags(statement).length > 0) documented.add(name);
    else if (!documented.has(name)) {
      const { line } = file.getLineAndCharacterOfPosition(statement.getStart(file));
      violations.push(`${path}:${line + 1}: ${name} is exported without a doc comment`);
    }
  }
  return violations;
}

function opensWithModuleComment(text: string): boolean {
  const comment = /^(#![^\n]*\n)?\s*\/\*\*([\s\S]*?)\*\//.exec(text);
  return comment !== null && comment[2].includes("@module");
}

function isExportedDeclaration(statement: ts.Statement): boolean {
  if (ts.isExportDeclaration(statement) || ts.isExportAssignment(statement)) return false;
  return ts.canHaveModifiers(statement) &&
    (ts.getModifiers(statement) ?? []).some((node) => node.kind === ts.SyntaxKind.ExportKeyword);
}

function nameOf(statement: ts.Statement): string {
  if (ts.isVariableStatement(statement)) {
    return statement.declarationList.declarations.map((node) => node.name.getText()).join(", ");
  }
  const name = (statement as ts.Statement & { name?: ts.Node }).name;
  return name === undefined ? "a declaration" : name.getText();
}

/** Returns the documentation violations in all source files. */
function allDocViolations(): string[] {
  return ["mod.ts", ...sourceFiles("src")].flatMap((path) => docViolations(path, readSource(path)));
}

if (import.meta.main) conclude("doc comments", allDocViolations());
