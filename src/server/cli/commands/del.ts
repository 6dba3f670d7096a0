/**
 * `flaredb del`: deletes keys.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { jsonOption, showOutput } from "../common/actions.ts";
import { examples, nonEmpty } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb del`. */
export function defineDel(command: Command, terminal: Terminal): void {
  addCallOptions(command)
    .description("Delete keys and print how many were deleted. A missing key is not an error.")
    .argument("<key>", "key to delete", nonEmpty)
    .option("--prefix", "delete all keys with the prefix <key>")
    .addOption(jsonOption())
    .addHelpText("after", examples("flaredb del greeting", "flaredb del user/ --prefix"))
    .action(async (key, flags) => {
      const { deleted, header: { revision } } = await withClient(
        flags,
        terminal,
        (client) => client.delete(key, { prefix: flags.prefix }),
        { exactlyOnce: true },
      );
      showOutput({ text: `${deleted}`, revision, deleted }, flags, terminal);
    });
}
