/**
 * `flaredb get`: reads keys.
 *
 * @module
 */

import { type Command, Option } from "@commander-js/extra-typings";
import { jsonOption, showOutput } from "../common/actions.ts";
import { examples, integer } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import { UsageError } from "../common/errors.ts";
import { jsonPair } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb get`. */
export function defineGet(command: Command, terminal: Terminal): void {
  addCallOptions(command)
    .description(
      "Print each matching key and its value on separate lines. Reads are linearizable by " +
        "default. A missing key is not an error.",
    )
    .argument("[key]", "key to read")
    .option("--prefix", "read all keys with the prefix [key], or all keys if it is omitted")
    .option("--limit <n>", "maximum number of keys; 0 for no limit", integer(0), 0)
    .option("--rev <revision>", "revision to read; 0 for the latest", integer(0), 0)
    .option("--serializable", "read from one member without a quorum; may be stale")
    .addOption(
      new Option("--keys-only", "print only keys").conflicts(["countOnly", "printValueOnly"]),
    )
    .addOption(
      new Option("--count-only", "print only the number of keys").conflicts("printValueOnly"),
    )
    .option("--print-value-only", "print only values")
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples(
        "flaredb get greeting",
        "flaredb get user/ --prefix --limit 10",
        "flaredb get --prefix",
      ),
    )
    .action(async (key = "", flags) => {
      const { prefix, limit, serializable, countOnly, keysOnly = false } = flags;
      if (key === "" && !prefix) throw new UsageError("missing key; use --prefix to read all keys");
      const options = { prefix, limit, revision: flags.rev, serializable, keysOnly, countOnly };
      const response = await withClient(flags, terminal, (client) => client.get(key, options));
      const { header: { revision }, count, more, kvs } = response;
      const text = countOnly
        ? `${count}`
        : kvs.flatMap(({ key, value }) =>
          keysOnly ? [key] : flags.printValueOnly ? [value] : [key, value]
        );
      const pairs = flags.json && kvs.map(jsonPair);
      showOutput({ text, revision, count, more, kvs: pairs }, flags, terminal);
    });
}
