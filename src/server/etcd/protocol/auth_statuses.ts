/**
 * gRPC statuses for authentication, authorization and user management errors, with etcd's codes and
 * messages.
 *
 * @module
 */

import type { AuthFailureReason } from "../../kv/model/mod.ts";
import { statusesOf } from "./statuses.ts";
import type { StatusError } from "../../base/grpc_status.ts";

/** gRPC status for each auth failure that the store reports. */
export const AUTH_STATUS: Readonly<Record<AuthFailureReason, StatusError>> = statusesOf({
  FAILED_PRECONDITION: {
    "root-user-missing": "etcdserver: root user does not exist",
    "root-role-missing": "etcdserver: root user does not have root role",
    "user-exists": "etcdserver: user name already exists",
    "user-not-found": "etcdserver: user name not found",
    "role-exists": "etcdserver: role name already exists",
    "role-not-found": "etcdserver: role name not found",
    "role-not-granted": "etcdserver: role is not granted to the user",
    "permission-not-granted": "etcdserver: permission is not granted to the role",
    "auth-not-enabled": "etcdserver: authentication is not enabled",
  },
  INVALID_ARGUMENT: {
    "user-name-empty": "etcdserver: user name is empty",
    "role-name-empty": "etcdserver: role name is empty",
    "permission-not-given": "etcdserver: permission not given",
    "invalid-auth-management": "etcdserver: invalid auth management",
    "login-failed": "etcdserver: authentication failed, invalid user ID or password",
  },
  UNAUTHENTICATED: { "invalid-token": "etcdserver: invalid auth token" },
  PERMISSION_DENIED: { "permission-denied": "etcdserver: permission denied" },
});
