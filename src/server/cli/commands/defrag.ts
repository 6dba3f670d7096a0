/**
 * `flaredb defrag`: releases free space to the file system.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { examples } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import type { Terminal } from "../common/terminal.ts";

/** Timeout per endpoint. Longer than usual because a large database takes time to defragment. */
const TIMEOUT_MS_DEFAULT = 60_000;

/** Defines `flaredb defrag`. */
export function defineDefrag(command: Command, terminal: Terminal): void {
  addCallOptions(command, TIMEOUT_MS_DEFAULT)
    .description(
      "Release the space freed by compaction to the file system, one endpoint at a time. " +
        "Members keep serving requests during defragmentation.",
    )
    .addHelpText("after", examples("flaredb defrag --endpoints 127.0.0.1:2379,127.0.0.1:2381"))
    .action((flags) =>
      withClient(flags, terminal, async (client) => {
        for (const endpoint of client.endpoints) {
          await client.defragment({ endpoint, timeoutMs: flags.timeoutMs });
          terminal.out(`finished defragmenting ${endpoint}\n`);
        }
      })
    );
}
