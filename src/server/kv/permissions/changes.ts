/**
 * Applies user and role changes with etcd's semantics. A rejected change has no effect.
 *
 * @module
 */

import type {
  AuthChange,
  AuthFailureReason,
  AuthMethod,
  AuthRequests,
  Permission,
  User,
} from "../model/auth_messages.ts";
import { type AuthTable, sortNames } from "./table.ts";
import { compareBytes } from "../model/key_range.ts";

/** Name of the root user and of the root role, which has all permissions. */
export const ROOT = "root";

/** Applies an auth change. Returns the rejection reason, or undefined on success. */
export function changeAuth(table: AuthTable, change: AuthChange): AuthFailureReason | undefined {
  return (CHANGES[change.method] as Change<unknown>)(table, change.request);
}

type Change<Request> = (table: AuthTable, request: Request) => AuthFailureReason | undefined;

const CHANGES: { readonly [Method in AuthMethod]: Change<AuthRequests[Method]> } = {
  AuthEnable: enable,
  AuthDisable: disable,
  UserAdd: addUser,
  UserDelete: deleteUser,
  UserChangePassword: changePassword,
  UserGrantRole: grantRole,
  UserRevokeRole: revokeRole,
  RoleAdd: addRole,
  RoleDelete: deleteRole,
  RoleGrantPermission: grantPermission,
  RoleRevokePermission: revokePermission,
};

/** Increments and returns the auth revision. */
function bumpRevision(table: AuthTable): number {
  const revision = table.state.revision + 1;
  table.writeState({ ...table.state, revision });
  return revision;
}

function enable(table: AuthTable): AuthFailureReason | undefined {
  if (table.state.isEnabled) return undefined;
  const root = table.users.get(ROOT);
  if (root === undefined) return "root-user-missing";
  if (!root.roles.includes(ROOT)) return "root-role-missing";
  table.writeState({ ...table.state, isEnabled: true });
  return undefined;
}

function disable(table: AuthTable): undefined {
  if (!table.state.isEnabled) return;
  const revision = bumpRevision(table);
  table.writeState({ isEnabled: false, revision, since: revision });
}

function addUser(
  table: AuthTable,
  { name, hashedPassword, options }: AuthRequests["UserAdd"],
): AuthFailureReason | undefined {
  if (name === "") return "user-name-empty";
  if (table.users.has(name)) return "user-exists";
  const password = options?.noPassword === true ? "" : hashedPassword;
  table.writeUser(name, { password, roles: [], since: bumpRevision(table) });
  return undefined;
}

function deleteUser(
  table: AuthTable,
  { name }: AuthRequests["UserDelete"],
): AuthFailureReason | undefined {
  if (table.state.isEnabled && name === ROOT) return "invalid-auth-management";
  if (!table.users.has(name)) return "user-not-found";
  table.writeUser(name, undefined);
  bumpRevision(table);
  return undefined;
}

function changePassword(
  table: AuthTable,
  { name, hashedPassword }: AuthRequests["UserChangePassword"],
): AuthFailureReason | undefined {
  const user = table.users.get(name);
  if (user === undefined) return "user-not-found";
  // A user created without a password cannot be given one.
  const password = user.password === "" ? "" : hashedPassword;
  table.writeUser(name, { ...user, password, since: bumpRevision(table) });
  return undefined;
}

function grantRole(
  table: AuthTable,
  { user: name, role }: AuthRequests["UserGrantRole"],
): AuthFailureReason | undefined {
  const user = table.users.get(name);
  if (user === undefined) return "user-not-found";
  if (role !== ROOT && !table.roles.has(role)) return "role-not-found";
  if (user.roles.includes(role)) return undefined;
  table.writeUser(name, { ...user, roles: sortNames([...user.roles, role]) });
  bumpRevision(table);
  return undefined;
}

function revokeRole(
  table: AuthTable,
  { name, role }: AuthRequests["UserRevokeRole"],
): AuthFailureReason | undefined {
  if (table.state.isEnabled && name === ROOT && role === ROOT) return "invalid-auth-management";
  const user = table.users.get(name);
  if (user === undefined) return "user-not-found";
  if (!user.roles.includes(role)) return "role-not-granted";
  table.writeUser(name, withoutRole(user, role));
  bumpRevision(table);
  return undefined;
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((granted) => granted !== role) };
}

function addRole(
  table: AuthTable,
  { name }: AuthRequests["RoleAdd"],
): AuthFailureReason | undefined {
  if (name === "") return "role-name-empty";
  if (table.roles.has(name)) return "role-exists";
  table.writeRole(name, { permissions: [] });
  bumpRevision(table);
  return undefined;
}

function deleteRole(
  table: AuthTable,
  { role: name }: AuthRequests["RoleDelete"],
): AuthFailureReason | undefined {
  if (table.state.isEnabled && name === ROOT) return "invalid-auth-management";
  if (!table.roles.has(name)) return "role-not-found";
  table.writeRole(name, undefined);
  for (const [user, record] of table.users) {
    if (record.roles.includes(name)) table.writeUser(user, withoutRole(record, name));
  }
  bumpRevision(table);
  return undefined;
}

function grantPermission(
  table: AuthTable,
  { name, permission }: AuthRequests["RoleGrantPermission"],
): AuthFailureReason | undefined {
  if (permission === undefined) return "permission-not-given";
  if (!isValidRange(permission)) return "invalid-auth-management";
  const role = table.roles.get(name);
  if (role === undefined) return "role-not-found";
  const isSame = sameRange(permission);
  const permissions = role.permissions.some(isSame)
    ? role.permissions.map((granted) => isSame(granted) ? permission : granted)
    : [...role.permissions, permission].sort((a, b) => compareBytes(a.key, b.key));
  table.writeRole(name, { permissions });
  bumpRevision(table);
  return undefined;
}

function revokePermission(
  table: AuthTable,
  { role: name, ...range }: AuthRequests["RoleRevokePermission"],
): AuthFailureReason | undefined {
  const role = table.roles.get(name);
  if (role === undefined) return "role-not-found";
  const isSame = sameRange(range);
  if (!role.permissions.some(isSame)) return "permission-not-granted";
  table.writeRole(name, { permissions: role.permissions.filter((granted) => !isSame(granted)) });
  bumpRevision(table);
  return undefined;
}

type Range = Pick<Permission, "key" | "rangeEnd">;

function sameRange({ key, rangeEnd }: Range): (other: Range) => boolean {
  return (other) =>
    compareBytes(other.key, key) === 0 && compareBytes(other.rangeEnd, rangeEnd) === 0;
}

/** Whether the key range is valid and non-empty. */
function isValidRange({ key, rangeEnd }: Range): boolean {
  if (key.length === 0) return false;
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return rangeEnd.length === 0 || isUnbounded || compareBytes(key, rangeEnd) < 0;
}
