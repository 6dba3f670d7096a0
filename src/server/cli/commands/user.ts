/**
 * `flaredb user`: manages users and their roles.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import type { EtcdClient } from "../../etcd/client/mod.ts";
import { clientActions } from "../common/actions.ts";
import { examples } from "../common/command.ts";
import { splitUser } from "../common/credentials.ts";
import { UsageError } from "../common/errors.ts";
import { describeRole } from "./role.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb user`. */
export function defineUser(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Manage users. Access control takes effect after `flaredb auth enable`. Users get " +
        "their permissions from roles; the root role has full access.",
    )
    .addHelpText("after", examples("flaredb user add alice", "flaredb user grant-role alice shop"));
  const run = clientActions(group, terminal);

  group.command("add")
    .description("Create a user; by default, read the password from a prompt or stdin")
    .argument("<user>", "NAME or NAME:PASSWORD")
    .option("--new-user-password <password>", "password of the new user")
    .option("--no-password", "allow authentication by client certificate only")
    .action(async (user, flags) => {
      const { name, password } = await newUser(user, flags, terminal);
      await run(async ({ auth }) => {
        await auth.addUser(name, password);
        return { text: `User ${name} created`, user: name };
      })();
    });

  group.command("delete <user>")
    .description("Delete a user")
    .action(run(async ({ auth }, user) => {
      await auth.deleteUser(user);
      return { text: `User ${user} deleted`, user };
    }));

  group.command("get <user>")
    .description("Print the roles of a user")
    .option("--detail", "also print the permissions of each role")
    .action(run(async (client, user, flags) => {
      const roles = await client.auth.rolesOf(user);
      const text = flags.detail
        ? await withDetail(user, roles, client)
        : `User: ${user}\nRoles:${roles.map((role) => ` ${role}`).join("")}`;
      return { text, user, roles };
    }));

  group.command("list")
    .description("List all users")
    .action(run(async ({ auth }) => {
      const users = await auth.users();
      return { text: users, users };
    }));

  group.command("passwd <user>")
    .description("Change a password; read the new one from a prompt or stdin")
    .action(async (user) => {
      const password = await promptPassword(user, terminal);
      await run(async ({ auth }) => {
        await auth.changePassword(user, password);
        return { text: "Password updated", user };
      })();
    });

  group.command("grant-role <user> <role>")
    .description("Grant a role to a user")
    .action(run(async ({ auth }, user, role) => {
      await auth.grantRole(user, role);
      return { text: `Role ${role} is granted to user ${user}`, user, role };
    }));

  group.command("revoke-role <user> <role>")
    .description("Revoke a role from a user")
    .action(run(async ({ auth }, user, role) => {
      await auth.revokeRole(user, role);
      return { text: `Role ${role} is revoked from user ${user}`, user, role };
    }));
}

async function newUser(
  given: string,
  flags: { newUserPassword?: string; password: boolean },
  terminal: Terminal,
): Promise<{ name: string; password: string | undefined }> {
  const password = flags.newUserPassword;
  if (!flags.password) return { name: given, password: undefined };
  if (password !== undefined) return { name: given, password };
  const [name, inlinePassword] = splitUser(given);
  if (name === "") throw new UsageError("the user name must not be empty");
  return { name, password: inlinePassword ?? await promptPassword(name, terminal) };
}

/** Prompts for a new password, with a confirmation prompt if stdin is a terminal. */
async function promptPassword(user: string, terminal: Terminal): Promise<string> {
  const password = await terminal.secret(`Password of ${user}: `);
  if (password === "") throw new UsageError("the password must not be empty");
  if (!terminal.inputIsTerminal) return password;
  const again = await terminal.secret(`Type password of ${user} again for confirmation: `);
  if (again !== password) throw new UsageError("the passwords do not match");
  return password;
}

async function withDetail(
  user: string,
  roles: readonly string[],
  { auth }: EtcdClient,
): Promise<string> {
  const parts = [`User: ${user}`];
  for (const role of roles) parts.push(describeRole(role, await auth.permissionsOf(role)));
  return parts.join("\n\n");
}
