/**
 * Runs scripts for `flaredb sql`, and prints their results.
 *
 * @module
 */

import { RaftError } from "../../../api/internal_client.ts";
import { SqlError, type SqlResult } from "../../../api/sqlite.ts";
import { escapeControls } from "../../base/escape_controls.ts";
import { EtcdError } from "../../etcd/client/mod.ts";
import type { RemoteDatabase } from "../../sql_client/mod.ts";
import { explain } from "../common/endpoints.ts";
import { CommandFailedError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";
import { type Format, formatRows } from "./formats.ts";

/** A database, and where and how its results are printed. */
export interface Runner {
  readonly db: Pick<RemoteDatabase, "script" | "batch">;
  readonly terminal: Terminal;
  format: Format;
}

/** Runs a script. Prints its rows to standard output, and its changes to standard error. */
export async function runScript(runner: Runner, sql: string, signal: AbortSignal): Promise<void> {
  const results = await runner.db.script(sql, { signal });
  try {
    print(runner, results);
  } catch (error) {
    if (!(error instanceof RaftError) || error.code !== "RESULT_FORGOTTEN") throw error;
    // A failure would invite the operator to repeat the write.
    runner.terminal.error(`${error.message}\n`);
  }
}

function print({ terminal, format }: Runner, results: readonly SqlResult[]): void {
  const withRows = results.filter(({ columns }) => columns.length > 0);
  const texts = withRows.map((rows) => formatRows(rows, format, terminal.outputIsTerminal));
  terminal.out(texts.join(format === "json" ? "" : "\n"));
  const changes = results.reduce((sum, { changes }) => sum + changes, 0);
  if (changes === 0 && withRows.length === results.length) return;
  terminal.error(`OK, ${changes} ${changes === 1 ? "row" : "rows"} changed\n`);
}

/** Converts the error of a call for the operator. Rethrows an unexpected one. */
export function sqlFailure(cause: unknown, signal: AbortSignal): CommandFailedError {
  if (cause instanceof EtcdError) return explain(cause, signal.aborted, "the rows");
  if (!(cause instanceof SqlError)) throw cause;
  const text = cause.code === "SQLITE_READONLY"
    ? "nothing was run, because the connection is read-only: use --write to allow writes"
    : escapeControls(cause.message);
  return new CommandFailedError(`${text} (${cause.code})`, { cause });
}
