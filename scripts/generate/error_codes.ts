/**
 * Generates the table in `docs/reference/error-codes.md`. Codes come from `super("CODE", …)` calls
 * in error classes and from union types named `…Code`.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { PROJECT_ROOT, readSource, sourceFiles } from "../project_files.ts";

/** One row of the error code table. */
export interface ErrorCode {
  readonly code: string;
  /** The error class or union type that declares the code. */
  readonly owner: string;
  /** The directory under `src/` that declares the code. */
  readonly module: string;
  /** Description, taken from the doc comment. */
  readonly meaning: string;
}

/** Path of the page that contains the table. */
export const PAGE = "docs/reference/error-codes.md";
const BEGIN = "<!-- error codes: `deno task generate error-codes` writes this table -->";
const END = "<!-- end of error codes -->";
const CODE = /^[A-Z][A-Z0-9]*(_[A-Z0-9]+)*$/;
/** Names of union types that list error codes. */
const ERROR_CODE_TYPE = /(Error|Rejection)Code$/;

/** Returns all error codes, sorted by module and name. */
export function errorCodes(): ErrorCode[] {
  const found = sourceFiles("src").flatMap((path) => {
    const file = ts.createSourceFile(path, readSource(path), ts.ScriptTarget.ES2024, true);
    return codesIn(file).map((entry) => ({ ...entry, module: moduleOf(path) }));
  });
  const unique = new Map(
    found.map((entry) => [`${entry.module} ${entry.code} ${entry.owner}`, entry]),
  );
  return [...unique.entries()].sort(([a], [b]) => a < b ? -1 : 1).map(([, entry]) => entry);
}

/** Returns a file's directory under `src/`, with a second level where the first only groups. */
function moduleOf(path: string): string {
  return /^src\/((?:embed\/|server\/)?[^/]+)/.exec(path)![1];
}

function codesIn(file: ts.SourceFile): Omit<ErrorCode, "module">[] {
  const found: Omit<ErrorCode, "module">[] = [];
  const visit = (node: ts.Node, owner: ts.ClassDeclaration | undefined): void => {
    if (ts.isTypeAliasDeclaration(node) && ERROR_CODE_TYPE.test(node.name.text)) {
      found.push(...membersOf(node));
    }
    const inside = ts.isClassDeclaration(node) ? node : owner;
    if (
      inside?.name !== undefined && ts.isCallExpression(node) &&
      node.expression.kind === ts.SyntaxKind.SuperKeyword
    ) {
      const [first] = node.arguments;
      if (first !== undefined && ts.isStringLiteral(first) && CODE.test(first.text)) {
        found.push({ code: first.text, owner: inside.name.text, meaning: commentOf(inside) });
      }
    }
    ts.forEachChild(node, (child) => visit(child, inside));
  };
  visit(file, undefined);
  return found;
}

/** Returns the error codes of a union type with their descriptions. */
function membersOf(alias: ts.TypeAliasDeclaration): Omit<ErrorCode, "module">[] {
  const types = ts.isUnionTypeNode(alias.type) ? alias.type.types : [alias.type];
  const lines = alias.getFullText().split("\n");
  return types.flatMap((type) => {
    if (!ts.isLiteralTypeNode(type) || !ts.isStringLiteral(type.literal)) return [];
    const code = type.literal.text;
    if (!CODE.test(code)) return [];
    const meaning = lineComment(lines, code).replace(/^[a-z]/, (first) => first.toUpperCase());
    return [{ code, owner: alias.name.text, meaning }];
  });
}

/**
 * Finds a code's description: a comment beside or above it, or a list item in the type's comment.
 */
function lineComment(lines: readonly string[], code: string): string {
  const at = lines.findIndex((line) => line.includes(`"${code}"`));
  const behind = /\/\/ (.*)$/.exec(lines[at] ?? "")?.[1];
  if (behind !== undefined) return behind;
  const above = /^\s*(?:\/\/|\/\*\*) (.*?)(?: \*\/)?$/.exec(lines[at - 1] ?? "")?.[1];
  if (above !== undefined) return above;
  const text = lines.map((line) => line.replace(/^\s*\*\s?/, "")).join("\n");
  // Several codes may share a description, as in "`A`, `B`: text. `C`: text."
  const others = "(?:, `[A-Z_]+`)*";
  const end = "(?=\\s*\\n- |\\s`[A-Z_]+`[,:]|\\n\\n|\\n[/@]|$)";
  const item = new RegExp("`" + code + "`" + others + ": ([^]*?)" + end).exec(text);
  return (item?.[1] ?? "").replace(/\s+/g, " ").trim();
}

function commentOf(node: ts.Node): string {
  const [comment] = ts.getJSDocCommentsAndTags(node);
  const text = comment === undefined ? "" : ts.getTextOfJSDocComment(comment.comment) ?? "";
  const flat = text.replace(/\{@linkcode (\w+)\}/g, "`$1`").replace(/\s+/g, " ").trim();
  return /^(.*?[.!?])(?: |$)/.exec(flat)?.[1] ?? flat;
}

function packageOf(module: string): string {
  return module.startsWith("server/") ? "server" : "library";
}

/** Formats the error codes as a Markdown table. */
export function errorCodeTable(): string {
  const rows = errorCodes().map(({ code, owner, module, meaning }) =>
    `| \`${code}\` | \`${owner}\` | ${packageOf(module)} | ${meaning.replaceAll("|", "\\|")} |`
  );
  return ["| Code | Error | From | Meaning |", "| --- | --- | --- | --- |", ...rows].join("\n");
}

/** Returns the text between the page's table markers. */
export function tableInPage(page: string = readSource(PAGE)): string {
  const [, table] = page.split(BEGIN);
  return (table ?? "").split(END)[0].trim();
}

function main(): void {
  const page = readSource(PAGE);
  const [before] = page.split(BEGIN);
  const after = page.split(END)[1] ?? "\n";
  writeFileSync(
    join(PROJECT_ROOT, PAGE),
    `${before}${BEGIN}\n\n${errorCodeTable()}\n\n${END}${after}`,
  );
}

if (import.meta.main) main();
