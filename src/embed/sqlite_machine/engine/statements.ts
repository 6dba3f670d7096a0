/**
 * Splits SQL into statements and rejects those that could make replicas diverge. The checks are
 * lexical because SQLite's authorizer is missing on Node 22 and reports different calls on Bun.
 * They guard against mistakes and are not a sandbox for untrusted SQL.
 *
 * @module
 */

import { notReplicable, StatementError } from "./model.ts";

/** One SQL statement. */
export interface ParsedStatement {
  readonly sql: string;
  /** Tokens in lower case, with their quotes and without comments. */
  readonly tokens: readonly string[];
}

const TOKEN = new RegExp(
  [
    /--[^\n]*|\/\*[^]*?(?:\*\/|$)/,
    /(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]/,
    /\?\d*|[:@#]?(?!\ufeff)[\w$\u0080-\uffff]+|\S/,
  ].map(({ source }) => source).join("|"),
  "g",
);

const QUERIES = new Set(["select", "values", "with"]);
const WRITES = new Set(["insert", "update", "delete"]);
const DEFINITIONS = new Set(["create", "alter", "drop"]);

const SAVEPOINTS = new Set(["savepoint", "release"]);

/** `PRAGMA foreign_keys`, with a group that matches if it enables them. */
export const FOREIGN_KEYS_PRAGMA =
  /^pragma foreign_keys [=(] ['"]?(?:(on|true|yes|1)|off|false|no|0)['"]?(?: \))?$/;

/**
 * - `query`: reads only.
 * - `write`: INSERT, REPLACE, UPDATE or DELETE.
 * - `definition`: changes the schema.
 * - `savepoint`: SAVEPOINT, RELEASE or ROLLBACK TO.
 * - `setting`: a PRAGMA that lasts until the end of its entry.
 * - `other`: cannot be replicated.
 */
export type StatementKind = "query" | "write" | "definition" | "savepoint" | "setting" | "other";

const IS_ATOMIC = "use db.transaction() or db.batch()";
/** The fix for each kind of statement that migration tools and query builders emit. */
const ALTERNATIVES = new Map([
  ["begin", IS_ATOMIC],
  ["commit", IS_ATOMIC],
  ["rollback", IS_ATOMIC],
  ["pragma", "remove it; only a migration may use PRAGMA foreign_keys = OFF or ON"],
  ["reindex", "remove it, because indexes are rebuilt when the SQLite build changes"],
]);

/** Tables and functions that expose the file layout, the connection or the adapter's state. */
const RESERVED_NAME = /^(?:(?:sqlite|pragma|_flaredb)_\w+|dbstat|fts3_tokenizer|_rowid_)$/;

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
  for (const { 0: token, index } of script.matchAll(TOKEN)) {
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
  return sql.match(TOKEN)!.filter((token) => !isComment(token));
}

/** Returns a statement's text with each token and comment replaced. */
export function replaceTokens(
  { sql }: ParsedStatement,
  replace: (token: string) => string,
): string {
  return sql.replace(TOKEN, replace);
}

/** Classifies a statement by its text. */
export function kindOf(statement: ParsedStatement): StatementKind {
  const { tokens } = statement;
  if (isWrite(statement)) return "write";
  if (QUERIES.has(tokens[0])) return "query";
  if (isDefinition(statement)) return "definition";
  if (SAVEPOINTS.has(tokens[0])) return "savepoint";
  if (tokens[0] === "rollback" && tokens.includes("to")) return "savepoint";
  if (tokens.slice(0, 3).join(" ") === "explain query plan" && QUERIES.has(tokens[3])) {
    return "query";
  }
  return FOREIGN_KEYS_PRAGMA.test(tokens.join(" ")) ? "setting" : "other";
}

/**
 * Returns whether a common table expression refers to itself. SQLite does not require the keyword
 * RECURSIVE for that.
 */
export function isRecursive({ tokens }: ParsedStatement): boolean {
  if (!tokens.includes("with")) return false;
  /** For each open parenthesis, the name of the table expression whose body it starts, if any. */
  const open: (string | undefined)[] = [];
  for (const [at, token] of tokens.entries()) {
    if (token === "(") open.push(tableExpressionName(tokens, at));
    else if (token === ")") open.pop();
    else if (/^(from|join|,)$/.test(tokens[at - 1]) && open.includes(unquote(token))) return true;
  }
  return false;
}

/** Returns the name in `name [(columns)] AS [NOT] [MATERIALIZED] (`, given the last position. */
function tableExpressionName(tokens: readonly string[], parenthesis: number): string | undefined {
  let at = parenthesis - 1;
  while (tokens[at] === "materialized" || tokens[at] === "not") at--;
  if (tokens[at--] !== "as") return undefined;
  if (tokens[at] === ")") at = tokens.lastIndexOf("(", at) - 1;
  return unquote(tokens[at] ?? "");
}

function isComment(token: string): boolean {
  return token.startsWith("--") || token.startsWith("/*");
}

function isOpenTrigger(tokens: readonly string[]): boolean {
  if (tokens[0] !== "create" || tokens[1] !== "trigger") return false;
  return tokens.at(-2) !== ";" || tokens.at(-1) !== "end";
}

/** Quotes an identifier. */
export function quote(name: unknown): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}

/** Returns the name that a token stands for. */
export function unquote(token: string): string {
  if (token[0] === "[") return token.slice(1, -1);
  return /^['"`]/.test(token) ? token.slice(1, -1).replaceAll(token[0].repeat(2), token[0]) : token;
}

/** Returns whether a statement changes the schema. */
export function isDefinition({ tokens }: ParsedStatement): boolean {
  return DEFINITIONS.has(tokens[0]);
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

/** Splits a write into its text up to and including RETURNING, and its result expressions. */
export function splitReturning({ sql }: ParsedStatement): { head: string; results: string[] } {
  const spans: number[][] = [[]];
  let [head, depth] = ["", 0];
  for (const { 0: token, index } of sql.matchAll(TOKEN)) {
    if (isComment(token)) continue;
    if (head === "") {
      if (token.toLowerCase() === "returning") head = sql.slice(0, index + token.length);
      continue;
    }
    depth += Number(token === "(") - Number(token === ")");
    if (token === "," && depth === 0) spans.push([]);
    else spans.at(-1)!.push(index, index + token.length);
  }
  return { head, results: spans.map((offsets) => sql.slice(offsets[0], offsets.at(-1))) };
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
  const isAttached = tokens[0] === "create" && /\b(index|trigger)\b/.test(`${tokens.slice(1, 3)}`);
  const on = isAttached ? tokens.indexOf("on") : -1;
  return tokens.flatMap((token, at) => {
    const precedesTarget = token === "into" || token === "update" || at === on ||
      (token === "from" && tokens[at - 1] === "delete") ||
      (token === "table" && tokens[0] !== "create");
    if (!precedesTarget) return [];
    let next = at + 1;
    if (tokens[next] === "or" || tokens[next + 1] === "exists") next += 2;
    if (tokens[next + 1] === ".") next += 2;
    return unquote(tokens[next] ?? "");
  });
}

/** Returns the functions that a definition calls in an index or a generated column. */
export function indexedFunctions({ tokens }: ParsedStatement): string[] {
  const isIndex = tokens.slice(1, 3).includes("index");
  if (!isIndex && tokens[1] !== "table") return [];
  let depth = 0;
  return tokens.filter((token, at) => {
    if (token === "(" && (isIndex || depth > 0 || tokens[at - 1] === "as")) depth++;
    else if (token === ")" && depth > 0) depth--;
    else if (token === "where" && isIndex) depth++;
    return depth > 0 && tokens[at + 1] === "(";
  }).map(unquote);
}

/** Rejects anything but a query. An open transaction, for example, would make reads stale. */
export function checkQuery(statement: ParsedStatement): void {
  if (kindOf(statement) === "query") return;
  throw new StatementError(
    `a read-only connection cannot run ${statement.tokens[0].toUpperCase()}`,
  );
}

/** Rejects a statement whose effect could depend on the member or on how entries are batched. */
export function checkReplicated(statement: ParsedStatement): void {
  const { tokens } = statement;
  const reject = (subject: string, fix: string): never => {
    throw notReplicable(`${subject} is not allowed in a replicated database: ${fix}`);
  };
  const kind = kindOf(statement);
  const defines = kind === "definition";
  if (kind === "other" || tokens[0] === "explain") {
    reject(
      tokens[0].toUpperCase(),
      ALTERNATIVES.get(tokens[0]) ?? "use SELECT, INSERT, UPDATE or DELETE",
    );
  }
  const isVirtual = defines && tokens[1] === "virtual";
  const module = isVirtual ? unquote(tokens[tokens.indexOf("using") + 1] ?? "") : "";
  // Their automatic merges run once per transaction, so their index depends on batching.
  if (/^fts[34]$/.test(module)) reject(module.toUpperCase(), "use FTS5");
  for (const [at, token] of tokens.entries()) {
    // SQLite also accepts a string literal as a name.
    const name = unquote(token);
    const [previous, next] = [tokens[at - 1], tokens[at + 1]];
    if (RESERVED_NAME.test(name)) {
      reject(`the name ${name}`, "use another name, or pass text as a parameter");
    }
    if (token === "rollback" && kind !== "savepoint") reject("ROLLBACK", "use ABORT");
    if (previous === "initially" && token === "deferred") {
      reject("a deferred foreign key", "remove INITIALLY DEFERRED and write the parent row first");
    }
    if (defines && /^temp(orary)?$/.test(name) && (previous === "create" || next === ".")) {
      reject("a temporary object", "use an ordinary one");
    }
    // SQLite reports an index that disagrees with its content as corruption, which would stop every
    // member. FTS5 accepts any prefix of an option's name.
    if (module === "fts5" && next === "=" && "content".startsWith(name)) {
      reject("an external-content or contentless FTS table", "remove its content option");
    }
  }
}
