/**
 * Types of users, roles and permissions, and of the requests that change them.
 *
 * @module
 */

import type * as pb from "../../proto/generated/etcd.ts";

export type {
  AuthDisableRequest,
  AuthEnableRequest,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthState,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
  Login,
  Permission,
  Role,
  User,
  UserAddOptions,
} from "../../proto/generated/etcd.ts";

/** Access types that a permission can grant. */
export const PermissionType = { read: 0, write: 1, readWrite: 2 } as const;

/** Requests that change authentication state, by method. */
export interface AuthRequests {
  /** Enables authentication. */
  readonly AuthEnable: pb.AuthEnableRequest;
  /** Disables authentication. */
  readonly AuthDisable: pb.AuthDisableRequest;
  /** Adds a user. The log holds the hash instead of the password. */
  readonly UserAdd: pb.AuthUserAddRequest;
  /** Deletes a user. */
  readonly UserDelete: pb.AuthUserDeleteRequest;
  /** Changes a user's password. */
  readonly UserChangePassword: pb.AuthUserChangePasswordRequest;
  /** Grants a role to a user. */
  readonly UserGrantRole: pb.AuthUserGrantRoleRequest;
  /** Revokes a role from a user. */
  readonly UserRevokeRole: pb.AuthUserRevokeRoleRequest;
  /** Adds a role. */
  readonly RoleAdd: pb.AuthRoleAddRequest;
  /** Deletes a role and revokes it from its users. */
  readonly RoleDelete: pb.AuthRoleDeleteRequest;
  /** Grants a permission to a role. */
  readonly RoleGrantPermission: pb.AuthRoleGrantPermissionRequest;
  /** Revokes a permission from a role. */
  readonly RoleRevokePermission: pb.AuthRoleRevokePermissionRequest;
}

/** The name of a request that changes users or roles. */
export type AuthMethod = keyof AuthRequests;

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
