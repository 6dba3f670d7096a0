/**
 * Client calls whose result is printed as text or JSON.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Command, Option } from "@commander-js/extra-typings";
import type { EtcdClient } from "../../etcd/client/mod.ts";
import { addCallOptions, withClient } from "./endpoints.ts";
import type { Terminal } from "./terminal.ts";

const NEWLINE = Uint8Array.of(0x0a);

/** Result of a command: `text`, which may be a list of lines, or the other fields with `--json`. */
export interface Output extends Readonly<Record<string, unknown>> {
  readonly text: string | readonly (string | Uint8Array)[];
}

/** Parsed value of {@linkcode jsonOption}. */
export interface OutputFlags {
  readonly json?: boolean;
}

/** Creates the `--json` option. */
export function jsonOption(): Option<"--json"> {
  return new Option("--json", "print each result as one line of JSON");
}

/**
 * Adds the options of a client call and `--json` to a group. Returns a function that turns a call
 * into the action of a subcommand. A call resolves with undefined if it has printed its own output.
 */
export function clientActions(group: Command, terminal: Terminal) {
  const command = addCallOptions(group).addOption(jsonOption());
  return <Args extends unknown[]>(
    call: (client: EtcdClient, ...args: Args) => Promise<Output | undefined>,
  ) =>
  async (...args: Args): Promise<void> => {
    const output = await withClient(command.opts(), terminal, (client) => call(client, ...args));
    if (output !== undefined) showOutput(output, command.opts(), terminal);
  };
}

/** Prints a result as text, or as one line of JSON with `--json`. */
export function showOutput(
  { text, ...fields }: Output,
  flags: OutputFlags,
  terminal: Terminal,
): void {
  const lines = flags.json ? [JSON.stringify(fields)] : [text].flat();
  terminal.out(Buffer.concat(lines.flatMap((line) => [Buffer.from(line), NEWLINE])));
}
