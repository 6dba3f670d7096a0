/**
 * `flaredb put`: writes one key.
 *
 * @module
 */

import { buffer } from "node:stream/consumers";
import type { Command } from "@commander-js/extra-typings";
import { jsonOption, showOutput } from "../common/actions.ts";
import { examples, nonEmpty } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import { CommandFailedError } from "../common/errors.ts";
import { jsonBytes } from "../common/format.ts";
import { parseLeaseId } from "../common/lease_id.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb put`. */
export function definePut(command: Command, terminal: Terminal): void {
  addCallOptions(command)
    .description(
      "Write a key. Exit code 0 means that the write is durable on a quorum. On failure, " +
        "the error states whether the write may have taken effect.",
    )
    .argument("<key>", "key to write", nonEmpty)
    .argument("[value]", "value to write (default: read from stdin)")
    .option("--prev-kv", "also print the previous value")
    .option("--lease <id>", "attach the key to this lease (hexadecimal ID)", parseLeaseId)
    .addOption(jsonOption())
    .addHelpText("after", examples("flaredb put greeting hello", "flaredb put photo < photo.jpg"))
    .action(async (key, text, flags) => {
      const value = text ?? await buffer(terminal.input());
      // An interrupt ends stdin early, so the value may be truncated.
      if (terminal.signal.aborted) throw new CommandFailedError("interrupted: nothing was written");
      const { prevKv = false, lease = 0n } = flags;
      const response = await withClient(
        flags,
        terminal,
        (client) => client.put(key, value, { prevKv, lease }),
        { exactlyOnce: true },
      );
      const { revision } = response.header;
      const previous = response.prevKv?.value;
      const lines = [`OK, revision ${revision}`, ...previous ? [previous] : []];
      const before = previous && jsonBytes("previousValue", previous);
      showOutput({ text: lines, revision, ...before }, flags, terminal);
    });
}
