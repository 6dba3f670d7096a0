/**
 * `flaredb sql`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createReadStream } from "node:fs";
import { type Command, Option } from "@commander-js/extra-typings";
import { REMOTE_REQUEST_BYTES_MAX } from "../../../api/internal.ts";
import { RemoteDatabase } from "../../sql_client/mod.ts";
import { parseEndpoints } from "../common/addresses.ts";
import { clientTlsOf, environment } from "../common/client_tls.ts";
import { examples, integer, nonEmpty, type SetExitCode } from "../common/command.ts";
import { addTlsOptions, timeoutOption } from "../common/endpoints.ts";
import { EXIT_CODE, failureOf, UsageError } from "../common/errors.ts";
import { type Terminal, untilAborted } from "../common/terminal.ts";
import { type Runner, runScript, sqlFailure } from "./runner.ts";
import { isDotCommand, runDotCommand, runShell } from "./shell.ts";

/** Defines `flaredb sql`. */
export function defineSql(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addTlsOptions(command)
    .option("--endpoints <list>", "comma-separated admin ports (env: FLAREDB_ENDPOINTS)")
    .addOption(timeoutOption(30_000))
    .optionsGroup("Options:")
    .description(
      "Run SQL on a replicated database, through its admin port. A script is atomic. Without SQL " +
        "or --file, reads a script from standard input, or starts a shell on a terminal.",
    )
    .argument("[sql]", "statements separated by semicolons, or .tables or .schema", nonEmpty)
    .option("--file <path>", "read the script from a file", nonEmpty)
    .option("--write", "allow writes, which the member logs")
    .option("--region <id>", "the database's region, on a multi-region node", integer(1))
    .option("--local", "query the member's own copy, which needs no quorum but may be stale")
    .addOption(new Option("--json", "print each result as one line of JSON").conflicts("csv"))
    .option("--csv", "print each result as CSV with a header")
    .addHelpText(
      "after",
      examples(
        "flaredb sql --endpoints 127.0.0.1:7101",
        'flaredb sql --endpoints 127.0.0.1:7101 --csv "SELECT * FROM users"',
        "flaredb sql --endpoints 127.0.0.1:7101 --write --file fix.sql",
      ),
    )
    .action(async (sql, flags) => {
      if (sql !== undefined && flags.file !== undefined) {
        throw new UsageError("give either SQL or --file, not both");
      }
      const endpoints = flags.endpoints ?? environment("FLAREDB_ENDPOINTS");
      if (endpoints === undefined) {
        throw new UsageError("--endpoints is required: give the admin port of one or more members");
      }
      const db = new RemoteDatabase({
        endpoints: parseEndpoints("--endpoints", endpoints),
        tls: clientTlsOf(flags),
        regionId: flags.region,
        readOnly: !flags.write,
        consistency: flags.local ? "local" : "linearizable",
        timeoutMs: flags.timeoutMs,
      });
      const format = flags.json ? "json" : flags.csv ? "csv" : "table";
      const runner: Runner = { db, terminal, format };
      const { signal } = terminal;
      try {
        if (sql === undefined && flags.file === undefined && terminal.inputIsTerminal) {
          await db.batch(["SELECT 1"], { signal });
          const mode = flags.write ? "writes allowed" : "read-only";
          terminal.error(`Connected, ${mode}. Enter .help for help.\n`);
          return await runShell(runner);
        }
        const script = sql ?? await readScript(flags.file, terminal);
        if (!isDotCommand(script)) await runScript(runner, script, signal);
        else if (!await runDotCommand(runner, script, signal)) setExitCode(EXIT_CODE.usage);
      } catch (error) {
        throw sqlFailure(error, signal);
      } finally {
        await db.close();
      }
    });
}

async function readScript(file: string | undefined, terminal: Terminal): Promise<string> {
  const { signal } = terminal;
  try {
    const input = file ? untilAborted(createReadStream(file), signal) : terminal.input();
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of input) {
      chunks.push(chunk);
      if ((bytes += chunk.length) <= REMOTE_REQUEST_BYTES_MAX) continue;
      throw new Error(`a script is limited to ${REMOTE_REQUEST_BYTES_MAX} bytes: split it`);
    }
    // A script that was cut short could have lost a WHERE clause.
    if (signal.aborted) throw new Error("interrupted");
    return new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(chunks));
  } catch (error) {
    throw failureOf(`cannot read ${file ?? "standard input"}`, error);
  }
}
