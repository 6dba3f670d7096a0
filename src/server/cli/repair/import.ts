/**
 * `flaredb import`: creates the data directory of a SQL database from a SQLite file or dump.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { importDatabase } from "../../../api/backup.ts";
import { RaftError } from "../../../api/internal_client.ts";
import { examples, nonEmpty, toInteger } from "../common/command.ts";
import { failureOf } from "../common/errors.ts";
import { progressPrinter } from "../common/progress.ts";
import type { Terminal } from "../common/terminal.ts";

const memberOf = (name: string) => toInteger(name, 1, Number.MAX_SAFE_INTEGER) ?? nonEmpty(name);
const list = (text: string) => text.split(",").map((item) => nonEmpty(item.trim()));

/** Defines `flaredb import`. */
export function defineImport(command: Command, terminal: Terminal): void {
  command
    .description(
      "Create a data directory for `openDatabase` from a SQLite file or SQL dump, which is not " +
        "modified. For a cluster, run this for every initial member, with the same file and " +
        "runtime version. Without --id, --cluster and --voters, the database is standalone.",
    )
    .argument("<file>", "SQLite database or dump")
    .requiredOption("--data-dir <dir>", "new data directory", nonEmpty)
    .option("--id <id>", "name or node ID of this member", memberOf)
    .option("--cluster <name>", "cluster name", nonEmpty)
    .option("--voters <ids>", "comma-separated initial members", (it) => list(it).map(memberOf))
    .option("--applied-migrations <names>", "comma-separated migrations that the file has", list)
    .option("--double-quoted-strings", "accept a schema with strings in double quotes")
    .addHelpText(
      "after",
      examples(
        "flaredb import shop.db --data-dir data",
        "flaredb import shop.db --data-dir data --id a --cluster shop --voters a,b,c",
      ),
    )
    .action(async (from, { dataDir: data, ...flags }) => {
      const progress = { onProgress: progressPrinter(terminal), signal: terminal.signal };
      const { sha256 } = await importDatabase({ from, data, ...flags, ...progress }).catch(
        (error) => {
          throw error instanceof RaftError ? error : failureOf(`cannot import ${from}`, error);
        },
      );
      terminal.out(`imported ${from} into ${data}, with checksum ${sha256.slice(0, 16)}\n`);
    });
}
