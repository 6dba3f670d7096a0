/**
 * The interactive shell of `flaredb sql`.
 *
 * @module
 */

import process from "node:process";
import { createInterface } from "node:readline";
import { completeStatements } from "../../../api/internal.ts";
import { escapeControls } from "../../base/escape_controls.ts";
import { CommandFailedError } from "../common/errors.ts";
import { type Runner, runScript, sqlFailure } from "./runner.ts";

const HELP = `.tables [PATTERN]     list the tables and views, or those that match a LIKE pattern
.schema [PATTERN]     print their CREATE statements, with indexes and triggers
.mode table|json|csv  set the output format
.quit                 exit, as Ctrl-D does
End each statement with a semicolon. Ctrl-C cancels it.
After BEGIN, statements are queued. COMMIT runs them atomically, and ROLLBACK discards them.
`;

const OBJECTS = "FROM sqlite_schema WHERE tbl_name LIKE ? AND name NOT GLOB 'sqlite_*' " +
  "AND name NOT GLOB '_flaredb_*'";
const LISTINGS = new Map([
  [".tables", `SELECT name ${OBJECTS} AND type IN ('table', 'view') ORDER BY name`],
  [".schema", `SELECT sql || ';' ${OBJECTS} ORDER BY rowid`],
]);

/** Interprets typed lines. */
export class Shell {
  readonly #runner: Runner;
  /** The lines of an unfinished statement. */
  #text = "";
  /** The statements of an open transaction, from its BEGIN. None of them has been sent. */
  #queued: string[] = [];
  #interrupt = new AbortController();

  constructor(runner: Runner) {
    this.#runner = runner;
  }

  get prompt(): string {
    return this.#text !== "" ? "...> " : this.#queued.length > 0 ? "sql*> " : "sql> ";
  }

  /** Handles a line. Returns false if it asks to exit. */
  async enter(line: string): Promise<boolean> {
    const { signal } = this.#interrupt;
    const report = (error: unknown) => this.#say(`Error: ${sqlFailure(error, signal).message}`);
    if (this.#text === "" && isDotCommand(line)) {
      if (/^\.(quit|exit);?$/.test(line.trim())) return false;
      await runDotCommand(this.#runner, line, signal).catch(report);
      return true;
    }
    // Skipping the line could remove a WHERE clause from its statement.
    if (line.includes("\0")) throw new CommandFailedError("the input contains a NUL character");
    const statements = completeStatements(this.#text += `${line}\n`);
    if (statements === undefined) return true;
    this.#text = "";
    for (const { sql, control } of statements) {
      if (!signal.aborted) await this.#handle(sql, control, signal).catch(report);
    }
    return true;
  }

  /** Cancels the running or unfinished statement. An open transaction stays open. */
  interrupt(): void {
    this.#text = "";
    this.#interrupt.abort();
    this.#interrupt = new AbortController();
  }

  /** Reports the input that never ran. */
  end(): void {
    if (this.#queued.length > 0) {
      this.#say("Discarded the open transaction: nothing in it was run.");
    } else if (this.#text !== "") this.#say("Discarded the unfinished statement.");
  }

  async #handle(sql: string, control: string | undefined, signal: AbortSignal): Promise<void> {
    if (this.#queued.length === 0) {
      if (control === undefined) return await runScript(this.#runner, sql, signal);
      if (control !== "begin" && !/^savepoint/i.test(sql)) {
        return this.#say("Error: no transaction is open; each earlier statement was final");
      }
      // After an error instead, the rest of a pasted transaction would commit piece by piece.
      this.#queued = control === "begin" ? [sql] : ["BEGIN", sql];
      this.#say("Statements are now queued. Nothing runs, and nothing is locked, until COMMIT.");
    } else if (control === "commit") {
      const script = [...this.#queued.splice(0), sql].join(";\n");
      await runScript(this.#runner, script, signal).catch((error) => {
        if (error.mayHaveTakenEffect === false) this.#say("The transaction had no effect.");
        throw error;
      });
    } else if (control === "rollback") {
      this.#queued = [];
      this.#say("Discarded the transaction: nothing in it was run.");
    } else {
      this.#queued.push(sql);
      this.#say("Queued until COMMIT.");
    }
  }

  #say(text: string): void {
    this.#runner.terminal.error(`${text}\n`);
  }
}

/** Returns whether a text is one line with a command such as `.tables`. */
export function isDotCommand(text: string): boolean {
  return /^\..*$/.test(text.trim());
}

/** Runs a command such as `.tables`. Returns false, after printing an error, if it is invalid. */
export async function runDotCommand(
  runner: Runner,
  line: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { db, terminal } = runner;
  const [, name, value] = /^(\S+?)(?:\s+(.*?))?;?$/.exec(line.trim())!;
  const sql = LISTINGS.get(name);
  if (sql !== undefined) {
    const pattern = value?.replace(/^(['"])(.*)\1$/, "$2") || "%";
    const [{ values }] = await db.batch([{ sql, args: [pattern] }], { signal });
    const text = values.map(([it]) => `${it}\n`).join("");
    terminal.out(terminal.outputIsTerminal ? text.replace(/[^\n\t]+/g, escapeControls) : text);
  } else if (name === ".help") terminal.out(HELP);
  else if (name === ".mode" && (value === "table" || value === "json" || value === "csv")) {
    runner.format = value;
  } else {
    terminal.error(`Error: invalid command ${escapeControls(line.trim())}: see .help\n`);
    return false;
  }
  return true;
}

/** Runs a shell on the process's terminal. Its history stays in memory: SQL may hold secrets. */
export async function runShell(runner: Runner): Promise<void> {
  const { terminal } = runner;
  const shell = new Shell(runner);
  const editor = createInterface({
    input: process.stdin,
    output: process.stderr,
    historySize: 500,
  });
  /** Lines that were typed or pasted ahead. */
  const lines: string[] = [];
  let isClosed = false;
  let wake = (): void => {};
  const interrupt = (): void => {
    lines.length = 0;
    shell.interrupt();
    wake();
  };
  editor.on("line", (line) => {
    lines.push(line);
    wake();
  }).on("close", () => {
    isClosed = true;
    wake();
  }).on("SIGINT", () => {
    // Simulated editing keys would not clear the line if `TERM` is `dumb`.
    Object.assign(editor, { line: "", cursor: 0 });
    terminal.error("^C\n");
    interrupt();
  });
  terminal.signal.addEventListener("abort", interrupt);
  try {
    while (!terminal.signal.aborted) {
      if (lines.length > 0) {
        if (!await shell.enter(lines.shift()!)) break;
      } else if (isClosed) {
        terminal.error("\n");
        break;
      } else {
        editor.setPrompt(shell.prompt);
        editor.prompt(true);
        await new Promise<void>((resolve) => wake = resolve);
      }
    }
  } finally {
    editor.close();
    shell.end();
  }
}
