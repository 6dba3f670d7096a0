/**
 * Checks that error messages start in lowercase and have no final period, so that one message can
 * be embedded in another.
 *
 * Many messages reach their error through a helper or a variable. Therefore no string may start like
 * a sentence, except in log calls and in the files that hold text for display. In those, only the
 * arguments of error constructors are checked.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { conclude, PROJECT_ROOT, readSource } from "../project_files.ts";

/** Files with help texts, reports, metric descriptions or HTTP reason phrases. */
const DISPLAY_TEXT = /\/cli\/|\/(metrics|routes|json_gateway|http|http_body)\.ts$/;
/** Generated code, and the dashboard, which shows its errors as sentences. */
const EXEMPT = /\/(generated|ui)\/|_script\.ts$/;
const SENTENCE_START = /^(A|[A-Z][a-z]+(-[a-z]+)?)[ :,]/;
const PROPER_NOUN = /^(Raft|Deno|Bun|Node\.js|Kubernetes)\b/;
const FINAL_PERIOD = /[^.]\.$/;
/** Commander appends the message of an `InvalidArgumentError` to a sentence of its own. */
const ERROR_CLASS = /^(?!InvalidArgumentError$)\w*(Error|Violation|Rejection)$/;
/** Calls whose arguments are log lines, report notes or texts of other software. */
const OTHER_CALL = /\.(debug|info|warn|error|notes\.add|includes|startsWith)$/;
/** Texts of grpc-js, a runtime's name, and advice that follows a message as a second sentence. */
const OTHER_TEXT =
  /^(Stream refused by server|Name resolution failed|Node $|Remove it |Start any voter |With autoJoin, )/;

/** Returns a message for each error message in `text` that has the wrong style. */
export function messageViolations(path: string, text: string): string[] {
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const violations: string[] = [];
  const report = (node: ts.Node, advice: string): void => {
    const { line, character } = source.getLineAndCharacterOfPosition(node.getStart());
    violations.push(`${path}:${line + 1}:${character + 1}: ${advice}`);
  };
  const visit = (node: ts.Node): void => {
    ts.forEachChild(node, visit);
    if (!ts.isStringLiteralLike(node) && !ts.isTemplateExpression(node)) return;
    const { callee, isFirst, isLast } = useOf(node);
    const isError = ERROR_CLASS.test(callee) || callee === "super";
    if (!isError && (DISPLAY_TEXT.test(path) || OTHER_CALL.test(callee))) return;
    const [head, tail] = ts.isTemplateExpression(node)
      ? [node.head.text, node.templateSpans.at(-1)!.literal.text]
      : [node.text, node.text];
    const isExempt = PROPER_NOUN.test(head) || !isError && OTHER_TEXT.test(head);
    if (isFirst && SENTENCE_START.test(head) && !isExempt) report(node, "start in lowercase");
    if (isLast && isError && FINAL_PERIOD.test(tail)) report(node, "omit the final period");
  };
  visit(source);
  return violations;
}

/** Returns the function that receives a string, and the string's position in a concatenation. */
function useOf(literal: ts.Node): { callee: string; isFirst: boolean; isLast: boolean } {
  let [node, isFirst, isLast] = [literal, true, true];
  for (;; node = node.parent) {
    const { parent } = node;
    if (ts.isBinaryExpression(parent) && parent.operatorToken.kind === ts.SyntaxKind.PlusToken) {
      if (parent.left === node) isLast = false;
      else isFirst = false;
    } else if (!ts.isConditionalExpression(parent) && !ts.isParenthesizedExpression(parent)) {
      const isCall = ts.isCallExpression(parent) || ts.isNewExpression(parent);
      return { callee: isCall ? parent.expression.getText() : "", isFirst, isLast };
    }
  }
}

if (import.meta.main) {
  const paths = execFileSync("git", ["ls-files", "src"], { cwd: PROJECT_ROOT, encoding: "utf8" })
    .split("\n")
    .filter((path) => /\.tsx?$/.test(path) && !EXEMPT.test(path))
    .filter((path) => existsSync(join(PROJECT_ROOT, path)));
  conclude("messages", paths.flatMap((path) => messageViolations(path, readSource(path))));
}
