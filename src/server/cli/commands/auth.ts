/**
 * `flaredb auth`: enables and disables authentication.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { AUTH_STATUS, type EtcdAuth, EtcdError } from "../../etcd/client/mod.ts";
import { clientActions } from "../common/actions.ts";
import { examples } from "../common/command.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb auth`. */
export function defineAuth(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Enable or disable authentication. Create the root user first with `flaredb user add " +
        "root`.",
    )
    .addHelpText("after", examples("flaredb auth enable", "flaredb auth status --user root"));
  const run = clientActions(group, terminal);

  group.command("enable")
    .description("Enable authentication and grant the root role to the root user")
    .action(run(async ({ auth }) => {
      await enable(auth);
      return { text: "Authentication Enabled", enabled: true };
    }));

  group.command("disable")
    .description("Disable authentication, giving all clients full access")
    .action(run(async ({ auth }) => {
      await auth.disable();
      return { text: "Authentication Disabled", enabled: false };
    }));

  group.command("status")
    .description("Print the authentication status")
    .action(run(async ({ auth }) => {
      const { isEnabled: enabled, revision } = await auth.status();
      const text = `Authentication Status: ${enabled}\nAuthRevision: ${revision}`;
      return { text, enabled, revision };
    }));
}

/** Enables authentication. Like etcdctl, grants the root role to the root user if it is missing. */
async function enable(auth: EtcdAuth): Promise<void> {
  try {
    return await auth.enable();
  } catch (error) {
    const { details } = AUTH_STATUS["root-role-missing"];
    if (!(error instanceof EtcdError) || error.reason !== details) throw error;
  }
  await auth.grantRole("root", "root");
  await auth.enable();
}
