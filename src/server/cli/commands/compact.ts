/**
 * `flaredb compact`: discards old revisions.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { examples, integer } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb compact`. */
export function defineCompact(command: Command, terminal: Terminal): void {
  addCallOptions(command)
    .description(
      "Discard the key history before a revision. Compacted revisions cannot be read or " +
        "watched; current values are unaffected. See also `flaredb start " +
        "--auto-compaction-retention`.",
    )
    .argument(
      "<revision>",
      "oldest revision to keep; `flaredb status` prints the latest",
      integer(0),
    )
    .option("--physical", "wait until the endpoint has removed the revisions from disk")
    .addHelpText("after", examples("flaredb compact 120000"))
    .action(async (revision, flags) => {
      const { physical = false } = flags;
      await withClient(flags, terminal, (client) => client.compact(revision, { physical }));
      terminal.out(`compacted revision ${revision}\n`);
    });
}
