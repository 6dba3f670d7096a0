/**
 * Runs a SQL script of any size, such as the output of the `sqlite3` shell's `.dump`.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { errorMessage } from "../../../base/error_message.ts";
import { isOpenTrigger, type ParsedStatement } from "../engine/statements.ts";
import { isComment, scan, unquote } from "../engine/tokens.ts";

const NOT_TEXT = "it is neither an unencrypted SQLite database nor uncompressed SQL in UTF-8";

/** Runs a script. Throws if a statement fails, or the script is empty or visibly incomplete. */
export async function loadDump(
  connection: DatabaseSync,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  connection.prepare("PRAGMA locking_mode = exclusive").all();
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let [text, firstLine, isEmpty] = ["", 1, true];
  const lineAt = (offset: number) => firstLine + text.slice(0, offset).split("\n").length - 1;

  /** Runs and removes the complete statements. Returns whether an incomplete one remains. */
  const runComplete = (): boolean => {
    let tokens: string[] = [];
    let [start, end] = [0, 0];
    for (const { token, index } of scan(text)) {
      if (isComment(token)) continue;
      if (tokens.length === 0) start = index;
      if (token !== ";" || isOpenTrigger(tokens)) {
        tokens.push(token.toLowerCase());
        continue;
      }
      try {
        run(connection, { sql: text.slice(start, index), tokens });
      } catch (cause) {
        throw new Error(`line ${lineAt(start)}: ${errorMessage(cause)}`, { cause });
      }
      [tokens, end, isEmpty] = [[], index + 1, false];
    }
    [firstLine, text] = [lineAt(end), text.slice(end)];
    return tokens.length > 0;
  };

  let scannedLength = 0;
  for await (const chunk of chunks) {
    text += decode(decoder, chunk);
    // Scanning a long statement again after every chunk would take quadratic time.
    if (text.length < 2 * scannedLength) continue;
    runComplete();
    scannedLength = text.length;
  }
  text += decode(decoder);
  if (runComplete()) throw new Error("it is truncated: its last statement has no semicolon");
  if (connection.isTransaction) throw new Error("it is truncated: its transaction has no COMMIT");
  if (isEmpty) throw new Error("it is empty");
}

/** Decodes the next chunk or, without one, the end of the text. */
function decode(decoder: InstanceType<typeof TextDecoder>, chunk?: Uint8Array): string {
  // SQLite would ignore the rest of a statement after a NUL character.
  if (chunk?.includes(0)) throw new Error(NOT_TEXT);
  try {
    return decoder.decode(chunk, { stream: chunk !== undefined });
  } catch (cause) {
    throw new Error(NOT_TEXT, { cause });
  }
}

function run(connection: DatabaseSync, { sql, tokens }: ParsedStatement): void {
  const [verb, , table] = tokens;
  if (verb === "attach") throw new Error("ATTACH is not allowed: keep all tables in one database");
  if (verb === "rollback" && !tokens.includes("to")) {
    throw new Error("the dump rolls back, as that of a corrupt database does: use .recover");
  }
  // Statistics are not imported, and this SQLite build may lack their table.
  const isStatistic = verb === "insert" && unquote(table).startsWith("sqlite_stat");
  if (verb !== undefined && verb !== "vacuum" && !isStatistic) connection.exec(sql);
}
