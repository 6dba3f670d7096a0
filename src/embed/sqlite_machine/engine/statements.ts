/**
 * Splits SQL into statements and classifies them.
 *
 * @module
 */

import { NO_ROWS, type Rows, StatementError } from "./model.ts";
import { pragmaOf } from "./pragmas.ts";
import { isComment, scan, unquote } from "./tokens.ts";

/** One SQL statement. */
export interface ParsedStatement {
  readonly sql: string;
  /** Tokens in lower case, with their quotes and without comments. */
  readonly tokens: readonly string[];
}

const QUERIES = new Set(["select", "values", "with"]);
const WRITES = new Set(["insert", "update", "delete"]);
const DEFINITIONS = new Set(["create", "alter", "drop"]);

const SAVEPOINTS = new Set(["savepoint", "release"]);
const MAINTENANCE = new Set(["analyze", "reindex", "vacuum"]);

const PRAGMA_KINDS = {
  replicated: "query",
  local: "query",
  ignored: "query",
  setting: "setting",
  header: "definition",
  unsupported: "other",
} as const;

/**
 * - `query`: reads only, or is ignored.
 * - `write`: INSERT, REPLACE, UPDATE or DELETE.
 * - `definition`: changes the schema.
 * - `savepoint`: SAVEPOINT, RELEASE or ROLLBACK TO.
 * - `setting`: a PRAGMA that lasts until the end of its entry.
 * - `other`: cannot be replicated.
 */
export type StatementKind = "query" | "write" | "definition" | "savepoint" | "setting" | "other";

/** Splits a script at the semicolons outside of quotes, comments and trigger bodies. */
export function parseScript(script: string): ParsedStatement[] {
  if (script.includes("\0")) {
    throw new StatementError("SQL contains a NUL character: use a parameter");
  }
  const statements: ParsedStatement[] = [];
  let tokens: string[] = [];
  let [start, end] = [0, 0];
  const finish = (): void => {
    if (tokens.length > 0) statements.push({ sql: script.slice(start, end), tokens });
    tokens = [];
  };
  for (const { token, index } of scan(script)) {
    if (isComment(token)) continue;
    if (token === ";" && !isOpenTrigger(tokens)) finish();
    else {
      if (tokens.length === 0) start = index;
      end = index + token.length;
      tokens.push(token.toLowerCase());
    }
  }
  finish();
  return statements;
}

/** Parses text that must hold exactly one statement. */
export function parseStatement(sql: string): ParsedStatement {
  const statements = parseScript(sql);
  if (statements.length === 1) return statements[0];
  throw new StatementError(
    `each call takes one SQL statement, but the text has ${statements.length}: use db.batch() ` +
      "or db.migrate() for several",
  );
}

/** Returns a statement's tokens in their original case. */
export function tokensOf({ sql }: ParsedStatement): string[] {
  return Array.from(scan(sql), ({ token }) => token).filter((token) => !isComment(token));
}

/** Returns a statement's text with each token and comment replaced. */
export function replaceTokens(
  { sql }: ParsedStatement,
  replace: (token: string) => string,
): string {
  let [text, end] = ["", 0];
  for (const { token, index } of scan(sql)) {
    const replacement = replace(token);
    if (replacement === token) continue;
    text += sql.slice(end, index) + replacement;
    end = index + token.length;
  }
  return text + sql.slice(end);
}

/** Classifies a statement by its text. */
export function kindOf(statement: ParsedStatement): StatementKind {
  const { tokens } = statement;
  if (isWrite(statement)) return "write";
  if (QUERIES.has(tokens[0])) return "query";
  if (DEFINITIONS.has(tokens[0])) return "definition";
  if (SAVEPOINTS.has(tokens[0])) return "savepoint";
  if (tokens[0] === "rollback" && tokens.includes("to")) return "savepoint";
  // SQLite applies some pragmas even under EXPLAIN.
  if (tokens[0] === "explain") {
    return tokens[tokens[1] === "query" ? 3 : 1] === "pragma" ? "other" : "query";
  }
  if (tokens[0] === "pragma") return PRAGMA_KINDS[pragmaOf(tokens)!.effect];
  return isMaintenance(tokens) ? "query" : "other";
}

/** Returns the result of a statement that is accepted, but must not reach SQLite. */
export function ignoredResult({ tokens }: ParsedStatement): Rows | undefined {
  if (isMaintenance(tokens)) return NO_ROWS;
  const { name, effect } = pragmaOf(tokens) ?? {};
  if (effect !== "ignored" && effect !== "setting") return undefined;
  return name === "journal_mode" ? { ...NO_ROWS, columns: [name], values: [["wal"]] } : NO_ROWS;
}

/** VACUUM may renumber rowids, and statistics would reach each connection's planner at another time. */
function isMaintenance(tokens: readonly string[]): boolean {
  return MAINTENANCE.has(tokens[0]) && !tokens.includes("into");
}

/** The object of a CREATE statement. */
export interface Created {
  /** `table`, `virtual`, `index`, `view` or `trigger`. */
  readonly type: string;
  /** The module of a virtual table. */
  readonly module: string | undefined;
}

/** Returns what a statement creates, if anything. */
export function createdBy({ tokens }: Pick<ParsedStatement, "tokens">): Created | undefined {
  if (tokens[0] !== "create") return undefined;
  const isTemporary = tokens[1] === "temp" || tokens[1] === "temporary";
  const type = tokens[isTemporary || tokens[1] === "unique" ? 2 : 1];
  const module = type === "virtual" ? unquote(tokens[tokens.indexOf("using") + 1]) : undefined;
  return { type, module };
}

/** Returns whether a semicolon after these tokens is inside a trigger's body. */
export function isOpenTrigger(tokens: readonly string[]): boolean {
  if (createdBy({ tokens })?.type !== "trigger") return false;
  return tokens.at(-2) !== ";" || tokens.at(-1) !== "end";
}

/** Quotes an identifier. */
export function quote(name: unknown): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}

/** Returns whether a statement is an INSERT, REPLACE, UPDATE or DELETE. */
export function isWrite({ tokens }: ParsedStatement): boolean {
  if (tokens[0] !== "with") return WRITES.has(tokens[0]) || tokens[0] === "replace";
  return tokens.some((token) => WRITES.has(token) || token === "into");
}

/** Returns whether a statement is a query or a write, whose rows hold the application's data. */
export function returnsData(statement: ParsedStatement): boolean {
  return QUERIES.has(statement.tokens[0]) || isWrite(statement);
}

/** Splits a write into its text up to and including RETURNING, its results, and the rest. */
export function splitReturning(
  { sql }: ParsedStatement,
): { head: string; results: string[]; tail: string } {
  const spans: number[][] = [[]];
  let [head, tail, depth] = ["", "", 0];
  for (const { token, index } of scan(sql)) {
    if (isComment(token)) continue;
    if (head === "") {
      if (token.toLowerCase() === "returning") head = sql.slice(0, index + token.length);
      continue;
    }
    if (depth === 0 && /^(order|limit)$/i.test(token)) {
      tail = sql.slice(index);
      break;
    }
    depth += Number(token === "(") - Number(token === ")");
    if (token === "," && depth === 0) spans.push([]);
    else spans.at(-1)!.push(index, index + token.length);
  }
  return { head, tail, results: spans.map((offsets) => sql.slice(offsets[0], offsets.at(-1))) };
}

/** Returns whether a table's definition has an AUTOINCREMENT key. */
export function hasAutoincrement(definition: string): boolean {
  return parseScript(definition)[0].tokens.includes("autoincrement");
}

/**
 * Returns the tables, in lower case, that a statement or a trigger's body writes to, alters or
 * drops, and the table of an index or trigger. The result may also contain keywords.
 */
export function targetTables({ tokens }: ParsedStatement): string[] {
  const type = createdBy({ tokens })?.type;
  const on = type === "index" || type === "trigger" ? tokens.indexOf("on") : -1;
  return tokens.flatMap((token, at) => {
    const precedesTarget = token === "into" || token === "update" || at === on ||
      (token === "from" && tokens[at - 1] === "delete") ||
      (token === "table" && tokens[0] !== "create");
    if (!precedesTarget) return [];
    let next = at + 1;
    if (tokens[next] === "or" || tokens[next + 1] === "exists") next += 2;
    if (tokens[next + 1] === ".") next += 2;
    return unquote(tokens[next]);
  });
}

/** Returns the functions that a definition calls in an index or a generated column. */
export function indexedFunctions({ tokens }: ParsedStatement): string[] {
  const type = createdBy({ tokens })?.type ?? tokens[1];
  const isIndex = type === "index";
  // In CREATE TABLE … AS SELECT, `AS (` starts a table expression.
  if (!isIndex && (type !== "table" || tokens.includes("select"))) return [];
  let depth = 0;
  return tokens.filter((token, at) => {
    if (token === "(" && (isIndex || depth > 0 || tokens[at - 1] === "as")) depth++;
    else if (token === ")" && depth > 0) depth--;
    else if (token === "where" && isIndex) depth++;
    return depth > 0 && tokens[at + 1] === "(";
  }).map(unquote);
}
