/**
 * `flaredb export`: writes a SQL database as a plain SQLite file.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { exportDatabase, type ExportOptions } from "../../../api/backup.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import { failureOf } from "../common/errors.ts";
import { byteSize } from "../common/format.ts";
import { progressPrinter } from "../common/progress.ts";
import type { Terminal } from "../common/terminal.ts";
import { addSourceOptions, backupSourceOf } from "./backup_source.ts";

/** Defines `flaredb export`. */
export function defineExport(command: Command, terminal: Terminal): void {
  addSourceOptions(addCallOptions(command))
    .description(
      "Write a SQL database as a file that any SQLite program can open. The source is a backup " +
        "or, without --from, the admin port of the first available endpoint.",
    )
    .argument("<file>", "SQLite file to create")
    .option("--from <backup>", "backup file, backup directory or s3://bucket/prefix", nonEmpty)
    .option("--region <id>", "region to export, on a multi-region node", integer(1))
    .option("--compatible-builds <list>", "other SQLite builds whose writes to replay", nonEmpty)
    .addHelpText(
      "after",
      examples(
        "flaredb export shop.db --endpoints 127.0.0.1:7101",
        "flaredb export shop.db --from shop.backup",
      ),
    )
    .action(async (file, flags) => {
      const exportFrom = (from: ExportOptions["from"]) =>
        exportDatabase({
          from,
          file,
          regionId: flags.region,
          toIndex: flags.toIndex,
          toTimeMs: flags.toTime,
          compatibleBuilds: flags.compatibleBuilds?.split(","),
          onProgress: progressPrinter(terminal),
          signal: terminal.signal,
        });
      const exporting = flags.from === undefined
        ? withClient(flags, terminal, exportFrom)
        : exportFrom(backupSourceOf(flags.from, flags));
      const { bytes, index } = await exporting.catch((error) => {
        throw failureOf("cannot export", error);
      });
      terminal.out(`exported ${byteSize(bytes)} to ${file}, as of index ${index}\n`);
    });
}
