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
import { compareBytes, compareEnds, rangeOf } from "../model/key_range.ts";

/** Name of the root user and of the root role, which has all permissions. */
export const ROOT = "root";

/** Applies an auth change. Returns the rejection reason, or undefined on success. */
export function changeAuth(table: AuthTable, change: AuthChange): AuthFailureReason | undefined {
  return (CHANGES[change.method] as Change<unknown>)(table, change.request);
}

type Change<Request> = (table: AuthTable, request: Request) => AuthFailureReason | undefined;

const CHANGES: { readonly [Method in AuthMethod]: Change<AuthRequests[Method]> } = {
  AuthEnable(table) {
    if (table.state.isEnabled) return;
    const root = table.users.get(ROOT);
    if (root === undefined) return "root-user-missing";
    if (!root.roles.includes(ROOT)) return "root-role-missing";
    table.writeState({ ...table.state, isEnabled: true });
  },

  AuthDisable(table) {
    if (!table.state.isEnabled) return;
    const revision = bumpRevision(table);
    table.writeState({ isEnabled: false, revision, since: revision });
  },

  UserAdd(table, { name, hashedPassword, options }) {
    if (name === "") return "user-name-empty";
    if (table.users.has(name)) return "user-exists";
    const password = options?.noPassword === true ? "" : hashedPassword;
    table.writeUser(name, { password, roles: [], since: bumpRevision(table) });
  },

  UserDelete(table, { name }) {
    if (table.state.isEnabled && name === ROOT) return "invalid-auth-management";
    if (!table.users.has(name)) return "user-not-found";
    table.writeUser(name, undefined);
    bumpRevision(table);
  },

  UserChangePassword(table, { name, hashedPassword }) {
    const user = table.users.get(name);
    if (user === undefined) return "user-not-found";
    // A user created without a password cannot be given one.
    const password = user.password === "" ? "" : hashedPassword;
    table.writeUser(name, { ...user, password, since: bumpRevision(table) });
  },

  UserGrantRole(table, { user: name, role }) {
    const user = table.users.get(name);
    if (user === undefined) return "user-not-found";
    if (role !== ROOT && !table.roles.has(role)) return "role-not-found";
    if (user.roles.includes(role)) return;
    table.writeUser(name, { ...user, roles: sortNames([...user.roles, role]) });
    bumpRevision(table);
  },

  UserRevokeRole(table, { name, role }) {
    if (table.state.isEnabled && name === ROOT && role === ROOT) return "invalid-auth-management";
    const user = table.users.get(name);
    if (user === undefined) return "user-not-found";
    if (!user.roles.includes(role)) return "role-not-granted";
    table.writeUser(name, withoutRole(user, role));
    bumpRevision(table);
  },

  RoleAdd(table, { name }) {
    if (name === "") return "role-name-empty";
    if (table.roles.has(name)) return "role-exists";
    table.writeRole(name, { permissions: [] });
    bumpRevision(table);
  },

  RoleDelete(table, { role: name }) {
    if (table.state.isEnabled && name === ROOT) return "invalid-auth-management";
    if (!table.roles.has(name)) return "role-not-found";
    table.writeRole(name, undefined);
    for (const [user, record] of table.users) {
      if (record.roles.includes(name)) table.writeUser(user, withoutRole(record, name));
    }
    bumpRevision(table);
  },

  RoleGrantPermission(table, { name, permission }) {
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
  },

  RoleRevokePermission(table, { role: name, ...range }) {
    const role = table.roles.get(name);
    if (role === undefined) return "role-not-found";
    const isSame = sameRange(range);
    if (!role.permissions.some(isSame)) return "permission-not-granted";
    table.writeRole(name, { permissions: role.permissions.filter((granted) => !isSame(granted)) });
    bumpRevision(table);
  },
};

/** Increments and returns the auth revision. */
function bumpRevision(table: AuthTable): number {
  const revision = table.state.revision + 1;
  table.writeState({ ...table.state, revision });
  return revision;
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((granted) => granted !== role) };
}

type Range = Pick<Permission, "key" | "rangeEnd">;

function sameRange({ key, rangeEnd }: Range): (other: Range) => boolean {
  return (other) =>
    compareBytes(other.key, key) === 0 && compareBytes(other.rangeEnd, rangeEnd) === 0;
}

/** Whether the key range is valid and non-empty. */
function isValidRange({ key, rangeEnd }: Range): boolean {
  return key.length > 0 && compareEnds(key, rangeOf(key, rangeEnd).end) < 0;
}
