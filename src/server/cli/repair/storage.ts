/**
 * `flaredb storage`: read-only inspection of the data directory of a stopped node.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { runDump } from "./storage_dump.ts";
import { runVerify } from "./storage_verify.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb storage`. */
export function defineStorage(
  command: Command,
  terminal: Terminal,
  setExitCode: SetExitCode,
): void {
  const group = command
    .description(
      "Inspect the data directory of a stopped node without modifying it. A database with a " +
        "write-ahead log, as left by a crash, is copied first. Exits with 1 if problems are " +
        "found.",
    )
    .option("--log-only", "skip the state machine")
    .option("--json", "print JSON: one object (verify) or one line per record (dump)")
    .option("--scratch <dir>", "directory for temporary copies (default: system temp directory)")
    .addHelpText(
      "after",
      examples(
        "flaredb storage verify data/node-1",
        "flaredb storage dump data/node-1 --region 1 --from 100 --limit 10 --json",
      ),
    );

  group.command("verify <dir>")
    .summary("Check the integrity of a data directory")
    .description(
      "Check the checksums and continuity of the Raft log, the state machine's database or " +
        "snapshots, and that the two are consistent. The files of a custom durable state " +
        "machine are not read.",
    )
    .action((directory) => setExitCode(runVerify(directory, group.opts(), terminal)));

  group.command("dump <dir>")
    .description("Print the state and log entries of each region")
    .option("--region <id>", "dump only this region", integer(1))
    .option("--from <index>", "first log index", integer(0))
    .option("--to <index>", "last log index", integer(0))
    .option("--limit <n>", "maximum number of entries per region", integer(0))
    .action((directory, flags) => setExitCode(runDump(directory, group.opts(), flags, terminal)));
}
