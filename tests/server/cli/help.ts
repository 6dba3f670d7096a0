/** Access to the generated help of `flaredb`. */
import assert from "node:assert/strict";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { FakeTerminal } from "./fake_terminal.ts";

/** Returns the help of a command, such as `helpOf("member", "add")`. Fails for an unknown one. */
export async function helpOf(...names: string[]): Promise<string> {
  const terminal = new FakeTerminal();
  assert.equal(await runCommandLine([...names, "--help"], terminal), 0, terminal.errors);
  assert.match(terminal.output, new RegExp(`^Usage: ${["flaredb", ...names].join(" ")} `));
  return terminal.output;
}

/** Returns the subcommands that a help text lists, except `help`. */
export function subcommandsIn(help: string): string[] {
  const section = help.split("\n\n").find((text) => text.startsWith("Commands:"));
  return section?.match(/(?<=^ {2})(?!help )[a-z-]+/gm) ?? [];
}
