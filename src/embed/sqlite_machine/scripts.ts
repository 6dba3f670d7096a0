/**
 * Scripts that an operator writes. A script is one batch, so its transaction statements are accepted
 * only where they mean the same.
 *
 * @module
 */

import { StatementError } from "./engine/model.ts";
import { kindOf, type ParsedStatement, parseScript } from "./engine/statements.ts";

const BEGIN = /^begin( deferred| immediate| exclusive)?( transaction)?$/;
const COMMIT = /^(commit|end)( transaction)?$/;

/** A statement's effect on a transaction. */
type Control = "begin" | "commit" | "rollback" | "savepoint" | undefined;

/** Splits typed text into statements. Returns undefined if the last one lacks its semicolon. */
export function completeStatements(text: string): { sql: string; control: Control }[] | undefined {
  // An unfinished statement, literal, comment or trigger absorbs the appended word.
  const statements = parseScript(text);
  if (parseScript(`${text}\nnext`).length === statements.length) return undefined;
  return statements.map((statement) => ({ sql: statement.sql, control: controlOf(statement) }));
}

/**
 * Returns the statements of a script, without a BEGIN and COMMIT that enclose all but its pragmas.
 *
 * @throws StatementError for any other use of transaction statements.
 */
export function batchOfScript(script: string): string[] {
  const all = parseScript(script);
  const body = all.filter(({ tokens }) => tokens[0] !== "pragma");
  const [first, last] = [body[0], body.at(-1)!];
  const isEnclosed = body.length > 1 && BEGIN.test(first.tokens.join(" ")) &&
    COMMIT.test(last.tokens.join(" "));
  const batch = isEnclosed ? all.filter((it) => it !== first && it !== last) : all;
  for (const control of batch.map(controlOf)) {
    if (control === undefined || (control === "savepoint" && isEnclosed)) continue;
    throw new StatementError(
      "nothing was run, because a script is exactly one transaction: enclose all of it in one " +
        "BEGIN and COMMIT without a ROLLBACK, or use no transaction statements or savepoints",
    );
  }
  return batch.map(({ sql }) => sql);
}

function controlOf(statement: ParsedStatement): Control {
  if (kindOf(statement) === "savepoint") return "savepoint";
  const [verb] = statement.tokens;
  if (verb === "end") return "commit";
  return verb === "begin" || verb === "commit" || verb === "rollback" ? verb : undefined;
}
