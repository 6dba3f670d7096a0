/**
 * `flaredb watch`: streams key changes.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import type { WatchEvent } from "../../etcd/client/mod.ts";
import { jsonOption, type Output, showOutput } from "../common/actions.ts";
import { examples, integer } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import { UsageError } from "../common/errors.ts";
import { jsonPair } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb watch`. */
export function defineWatch(command: Command, terminal: Terminal): void {
  addCallOptions(command)
    .description(
      "Print the event type, key and value of each change until interrupted. If a member " +
        "fails, the watch resumes on another endpoint without missing or repeating events.",
    )
    .argument("[key]", "key to watch, or start of the range")
    .argument("[range-end]", "end of the range (exclusive)")
    .option("--prefix", "watch all keys with the prefix [key], or all keys if it is omitted")
    .option("--rev <revision>", "revision to start from (default: the next revision)", integer(1))
    .option("--prev-kv", "also print the previous key-value pair")
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("flaredb watch greeting", "flaredb watch user/ --prefix --rev 1200"),
    )
    .action(async (key = "", rangeEnd, flags) => {
      const { prefix } = flags;
      if (key === "" && !prefix) {
        throw new UsageError("missing key; use --prefix to watch all keys");
      }
      if (prefix && rangeEnd !== undefined) {
        throw new UsageError("--prefix and [range-end] are mutually exclusive");
      }
      const options = {
        prefix,
        rangeEnd,
        startRevision: flags.rev ?? 0,
        prevKv: flags.prevKv,
        signal: terminal.signal,
      };
      await withClient(flags, terminal, async (client) => {
        for await (const event of client.watch(key, options)) {
          showOutput(describe(event), flags, terminal);
        }
      });
    });
}

function describe({ type, kv, prevKv }: WatchEvent): Output {
  const before = prevKv === undefined ? [] : [prevKv.key, prevKv.value];
  const text = type === "put"
    ? ["PUT", ...before, kv.key, kv.value]
    : ["DELETE", ...before, kv.key];
  return { text, type, kv: jsonPair(kv), prevKv: prevKv && jsonPair(prevKv) };
}
