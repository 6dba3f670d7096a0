/**
 * Types of users, roles and permissions, and of the requests that change them.
 *
 * @module
 */

import type * as pb from "../../proto/generated/etcd.ts";

export type { AuthState, Login, Permission, User } from "../../proto/generated/etcd.ts";

/** Access types that a permission can grant. */
export const PermissionType = { read: 0, write: 1, readWrite: 2 } as const;

/**
 * Field of `pb.Command` for each method that changes authentication state. The log holds the hash
 * of a password instead of the password.
 */
export const AUTH_FIELDS = {
  AuthEnable: "authEnable",
  AuthDisable: "authDisable",
  UserAdd: "authUserAdd",
  UserDelete: "authUserDelete",
  UserChangePassword: "authUserChangePassword",
  UserGrantRole: "authUserGrantRole",
  UserRevokeRole: "authUserRevokeRole",
  RoleAdd: "authRoleAdd",
  RoleDelete: "authRoleDelete",
  RoleGrantPermission: "authRoleGrantPermission",
  RoleRevokePermission: "authRoleRevokePermission",
} as const;

/** Requests that change authentication state, by method. */
export type AuthRequests = {
  readonly [Method in AuthMethod]: NonNullable<pb.Command[typeof AUTH_FIELDS[Method]]>;
};

/** The name of a request that changes users or roles. */
export type AuthMethod = keyof typeof AUTH_FIELDS;

/** A request that changes users or roles, or enables or disables authentication. */
export type AuthChange = {
  readonly [Method in AuthMethod]: {
    readonly method: Method;
    readonly request: AuthRequests[Method];
  };
}[AuthMethod];

/** Reason that an auth change was rejected or a caller was denied access. */
export type AuthFailureReason =
  | "root-user-missing"
  | "root-role-missing"
  | "user-exists"
  | "user-name-empty"
  | "user-not-found"
  | "role-exists"
  | "role-name-empty"
  | "role-not-found"
  | "role-not-granted"
  | "permission-not-given"
  | "permission-not-granted"
  | "invalid-auth-management"
  | "auth-not-enabled"
  | "login-failed"
  | "invalid-token"
  | "permission-denied";
