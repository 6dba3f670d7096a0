/**
 * Client calls whose result is printed as text or JSON.
 *
 * @module
 */

import { Option } from "@commander-js/extra-typings";
import type { EtcdClient } from "../../etcd/client/mod.ts";
import { type CallFlags, type ClientBehavior, withClient } from "./endpoints.ts";
import type { Terminal } from "./terminal.ts";

/** Result of a command: `text` is printed by default, the other fields with `--json`. */
export type Output = { readonly text: string } & Readonly<Record<string, unknown>>;

/** Request to a cluster. Resolves with undefined if it has printed its own output. */
export type Call = (client: EtcdClient) => Promise<Output | undefined>;

/** Parsed value of {@linkcode jsonOption}. */
export interface OutputFlags {
  readonly json?: boolean;
}

/** Creates the `--json` option. */
export function jsonOption(): Option<"--json"> {
  return new Option("--json", "print each result as one line of JSON");
}

/** Runs a call and prints its result. */
export async function runCall(
  call: Call,
  flags: CallFlags & OutputFlags,
  terminal: Terminal,
  use?: ClientBehavior,
): Promise<void> {
  const output = await withClient(flags, terminal, call, use);
  if (output !== undefined) showOutput(output, flags, terminal);
}

/** Prints a result as text, or as one line of JSON with `--json`. */
export function showOutput(
  { text, ...fields }: Output,
  flags: OutputFlags,
  terminal: Terminal,
): void {
  if (flags.json) terminal.out(`${JSON.stringify(fields)}\n`);
  else if (text !== "") terminal.out(`${text}\n`);
}
