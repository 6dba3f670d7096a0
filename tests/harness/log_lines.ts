/**
 * Extracts log messages from the sources, so that a test can check that each is documented.
 *
 * @module
 */

import ts from "typescript";
import { readSource, sourceFiles } from "../../scripts/project_files.ts";

/** A logger call in the sources. */
export interface LogLine {
  readonly level: string;
  /** Literal fragments of the message, in order. Empty if the message is built elsewhere. */
  readonly parts: readonly string[];
  /** Source location, as `path:line`. */
  readonly place: string;
}

const LEVELS: readonly string[] = ["info", "warn", "error"];

/** Returns all logger calls above debug level. */
export function logLines(): LogLine[] {
  return sourceFiles("src").flatMap((path) => {
    const file = ts.createSourceFile(path, readSource(path), ts.ScriptTarget.ES2024, true);
    return linesIn(file, path);
  });
}

function linesIn(file: ts.SourceFile, path: string): LogLine[] {
  const found: LogLine[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) && isLogCall(node.expression)) {
      const { line } = file.getLineAndCharacterOfPosition(node.getStart(file));
      found.push({
        level: (node.expression as ts.PropertyAccessExpression).name.text,
        // The message is the last argument; deduplicating loggers take a key first.
        parts: partsOf(node.arguments[node.arguments.length - 1]),
        place: `${path}:${line + 1}`,
      });
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

function isLogCall(callee: ts.Expression): boolean {
  if (!ts.isPropertyAccessExpression(callee)) return false;
  const level = callee.name.text;
  const target = callee.expression.getText();
  return /log(ger)?(\(.*\))?$/i.test(target) && LEVELS.includes(level);
}

/** Returns the literal fragments of a string, template, concatenation or conditional. */
function partsOf(node: ts.Node | undefined): string[] {
  const parts: string[] = [];
  const visit = (child: ts.Node): void => {
    if (
      ts.isStringLiteralLike(child) || child.kind === ts.SyntaxKind.TemplateHead ||
      isSpanText(child)
    ) {
      const text = (child as ts.LiteralLikeNode).text.trim();
      if (/[a-z]{3}/.test(text)) parts.push(text);
    } else if (ts.isCallExpression(child)) {
      return;
    }
    ts.forEachChild(child, visit);
  };
  if (node !== undefined) visit(node);
  return parts;
}

function isSpanText(node: ts.Node): boolean {
  return node.kind === ts.SyntaxKind.TemplateMiddle || node.kind === ts.SyntaxKind.TemplateTail;
}
