/**
 * Finds the tables that a statement reads.
 *
 * @module
 */

import { unquote, words } from "./tokens.ts";

/** A table, view, table-valued function or common table expression in a FROM clause or after IN. */
export interface TableReference {
  readonly name: string;
  /** Position of the name among the tokens. */
  readonly at: number;
  /** Whether it names an enclosing table expression. SQLite does not require RECURSIVE for that. */
  readonly isRecursive: boolean;
}

/** Tokens after which a comma no longer separates tables. */
const ENDS_FROM = words("select values where group having order limit returning set ;");

/** Returns the references of a statement, including those in subqueries and a trigger's body. */
export function tableReferences(tokens: readonly string[]): TableReference[] {
  const references: TableReference[] = [];
  /** For each open parenthesis, the state outside it, and the table expression that it starts. */
  const outer: { isInFrom: boolean; opened: string | undefined }[] = [];
  const enclosing = new Set<string | undefined>();
  let [isInFrom, expectsTable]: boolean[] = [false, false];
  for (const [at, token] of tokens.entries()) {
    if (token === "(") {
      const name = tableExpressionName(tokens, at);
      outer.push({ isInFrom, opened: enclosing.has(name) ? undefined : name });
      enclosing.add(name);
      isInFrom = expectsTable;
      continue;
    }
    if (token === ")") {
      const level = outer.pop();
      enclosing.delete(level?.opened);
      isInFrom = level?.isInFrom ?? false;
    } else if (ENDS_FROM.has(token) || (token === "with" && expectsTable)) isInFrom = false;
    else if (expectsTable || tokens[at - 1] === "in") {
      const last = tokens[at + 1] === "." ? at + 2 : at;
      const name = unquote(tokens[last]);
      references.push({ name, at: last, isRecursive: last === at && enclosing.has(name) });
    }
    const startsFrom = token === "from" && tokens[at - 1] !== "distinct";
    isInFrom ||= startsFrom;
    expectsTable = startsFrom || token === "join" || (token === "," && isInFrom);
  }
  return references;
}

/** Returns the word after the table at a position, its arguments and AS: its alias, if it has one. */
export function aliasOf(tokens: readonly string[], at: number): string {
  let next = at + 1;
  for (let depth = 0; next < tokens.length && (depth > 0 || tokens[next] === "("); next++) {
    depth += Number(tokens[next] === "(") - Number(tokens[next] === ")");
  }
  return unquote(tokens[tokens[next] === "as" ? next + 1 : next]);
}

/** Returns the name in `name [(columns)] AS [NOT] [MATERIALIZED] (`, given the last position. */
function tableExpressionName(tokens: readonly string[], parenthesis: number): string | undefined {
  let at = parenthesis - 1;
  while (tokens[at] === "materialized" || tokens[at] === "not") at--;
  if (tokens[at--] !== "as") return undefined;
  if (tokens[at] === ")") at = tokens.lastIndexOf("(", at) - 1;
  return unquote(tokens[at]);
}
