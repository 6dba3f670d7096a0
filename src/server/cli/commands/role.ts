/**
 * `flaredb role`: manages roles and permissions.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import { type Permission, PermissionType, prefixRangeEnd } from "../../kv/model/mod.ts";
import { clientActions } from "../common/actions.ts";
import { examples } from "../common/command.ts";
import { UsageError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb role`. */
export function defineRole(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Manage roles and permissions. A role grants its users read or write access to ranges " +
        "of keys.",
    )
    .addHelpText(
      "after",
      examples(
        "flaredb role add shop",
        "flaredb role grant-permission shop readwrite shop/ --prefix",
      ),
    );
  const run = clientActions(group, terminal);

  group.command("add <role>")
    .description("Create a role")
    .action(run(async ({ auth }, role) => {
      await auth.addRole(role);
      return { text: `Role ${role} created`, role };
    }));

  group.command("delete <role>")
    .description("Delete a role")
    .action(run(async ({ auth }, role) => {
      await auth.deleteRole(role);
      return { text: `Role ${role} deleted`, role };
    }));

  group.command("get <role>")
    .description("Print the permissions of a role")
    .action(run(async ({ auth }, role) => {
      const found = await auth.permissionsOf(role);
      const permissions = found.map(({ type, key, rangeEnd }) => {
        return { type: TYPE_NAMES[type], key: textOf(key), rangeEnd: textOf(rangeEnd) };
      });
      return { text: describeRole(role, found), role, permissions };
    }));

  group.command("list")
    .description("List all roles")
    .action(run(async ({ auth }) => {
      const roles = await auth.roles();
      return { text: roles, roles };
    }));

  group.command("grant-permission")
    .description("Grant a role access to a key or range")
    .argument("<role>", "role name")
    .argument("<type>", "read, write or readwrite", parsePermissionType)
    .argument("<key>", "key, or start of the range")
    .argument("[end]", "end of the range (exclusive)")
    .option("--prefix", "select all keys with the prefix <key>")
    .option("--from-key", "select all keys greater than or equal to <key>")
    .action(run(async ({ auth }, role, type, key, end, flags) => {
      await auth.grantPermission(role, { type, ...rangeOf(key, end, flags) });
      return { text: `Role ${role} updated`, role };
    }));

  group.command("revoke-permission")
    .description("Revoke a permission; the key or range must match the grant")
    .argument("<role>", "role name")
    .argument("<key>", "key, or start of the range")
    .argument("[end]", "end of the range (exclusive)")
    .option("--prefix", "select all keys with the prefix <key>")
    .option("--from-key", "select all keys greater than or equal to <key>")
    .action(run(async ({ auth }, role, key, end, flags) => {
      const range = rangeOf(key, end, flags);
      await auth.revokePermission(role, range);
      const keys = range.rangeEnd.length === 0 ? `key ${key}` : `range ${describeRange(range)}`;
      return { text: `Permission of ${keys} is revoked from role ${role}`, role };
    }));
}

/** Permission type names, indexed by their protobuf enum value. */
const TYPE_NAMES = Object.keys(PermissionType).map((name) => name.toLowerCase());

/** Parses a permission type case-insensitively, like etcdctl. */
function parsePermissionType(text: string): number {
  const type = TYPE_NAMES.indexOf(text.toLowerCase());
  if (type < 0) throw new InvalidArgumentError("Expected read, write or readwrite.");
  return type;
}

type Range = Pick<Permission, "key" | "rangeEnd">;

/** Converts key arguments and flags to a key range, following etcdctl. */
function rangeOf(
  key: string,
  end: string | undefined,
  flags: { prefix?: boolean; fromKey?: boolean },
): Range {
  const { prefix: isPrefix, fromKey: isOpen } = flags;
  if (isPrefix && isOpen || end !== undefined && (isPrefix || isOpen)) {
    throw new UsageError("[end], --prefix and --from-key are mutually exclusive");
  }
  // An empty key stands for the smallest valid key, a single zero byte.
  const first = Buffer.from(key || "\0");
  if (isPrefix) return { key: first, rangeEnd: prefixRangeEnd(Buffer.from(key)) };
  return { key: first, rangeEnd: isOpen ? Uint8Array.of(0) : Buffer.from(end ?? "") };
}

/** Formats a role's permissions like `etcdctl role get`. */
export function describeRole(role: string, permissions: readonly Permission[]): string {
  const lines = (type: number) =>
    permissions.filter((grant) => grant.type === type || grant.type === PermissionType.readWrite)
      .map((grant) =>
        `\t${grant.rangeEnd.length === 0 ? textOf(grant.key) : describeRange(grant)}`
      );
  const read = lines(PermissionType.read);
  return [`Role ${role}`, "KV Read:", ...read, "KV Write:", ...lines(PermissionType.write)]
    .join("\n");
}

function describeRange({ key, rangeEnd }: Range): string {
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  const range = isOpen ? `[${textOf(key)}, <open ended>` : `[${textOf(key)}, ${textOf(rangeEnd)})`;
  const isPrefix = key.length > 0 && Buffer.compare(prefixRangeEnd(key), rangeEnd) === 0;
  return isPrefix ? `${range} (prefix ${textOf(key)})` : range;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
