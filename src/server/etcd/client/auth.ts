/**
 * Client API for managing users, roles and permissions.
 *
 * @module
 */

import type { AuthMethod, AuthRequests, AuthState, Permission } from "../../kv/model/mod.ts";
import type { ClientCalls } from "./calls.ts";
import type { CallOptions } from "./options.ts";
import { type ApiMethod, METHODS } from "../protocol/methods.ts";

/** Manages users and roles. With authentication enabled, most methods require the root role. */
export class EtcdAuth {
  readonly #calls: ClientCalls;

  /** @internal Use `EtcdClient.auth`. */
  constructor(calls: ClientCalls) {
    this.#calls = calls;
  }

  /**
   * Enables authentication. A user `root` with the role `root` must exist.
   *
   * @throws EtcdError if the call fails.
   */
  enable(options: CallOptions = {}): Promise<void> {
    return this.#change("AuthEnable", {}, options);
  }

  /**
   * Disables authentication, which gives every client full access.
   *
   * @throws EtcdError if the call fails.
   */
  disable(options: CallOptions = {}): Promise<void> {
    return this.#change("AuthDisable", {}, options);
  }

  /**
   * Returns whether authentication is enabled, and the auth revision, which increases with each
   * change.
   *
   * @throws EtcdError if the call fails.
   */
  async status(options: CallOptions = {}): Promise<Pick<AuthState, "isEnabled" | "revision">> {
    const { enabled, authRevision } = await this.#calls.call(METHODS.authStatus, {}, options);
    return { isEnabled: enabled, revision: authRevision };
  }

  /**
   * Adds a user. Without a password, the user can authenticate only by client certificate.
   *
   * @throws EtcdError if the call fails.
   */
  addUser(name: string, password: string | undefined, options: CallOptions = {}): Promise<void> {
    const request = {
      name,
      password: password ?? "",
      options: { noPassword: password === undefined },
      hashedPassword: "",
    };
    return this.#change("UserAdd", request, options);
  }

  /**
   * Deletes a user.
   *
   * @throws EtcdError if the call fails.
   */
  deleteUser(name: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserDelete", { name }, options);
  }

  /**
   * Changes a user's password and invalidates the user's tokens.
   *
   * @throws EtcdError if the call fails.
   */
  changePassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserChangePassword", { name, password, hashedPassword: "" }, options);
  }

  /**
   * Lists the roles of a user.
   *
   * @throws EtcdError if the call fails.
   */
  async rolesOf(user: string, options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.userGet, { name: user }, options)).roles;
  }

  /**
   * Lists the names of all users.
   *
   * @throws EtcdError if the call fails.
   */
  async users(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.userList, {}, options)).users;
  }

  /**
   * Grants a role to a user.
   *
   * @throws EtcdError if the call fails.
   */
  grantRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserGrantRole", { user, role }, options);
  }

  /**
   * Revokes a role from a user.
   *
   * @throws EtcdError if the call fails.
   */
  revokeRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserRevokeRole", { name: user, role }, options);
  }

  /**
   * Adds a role with no permissions.
   *
   * @throws EtcdError if the call fails.
   */
  addRole(name: string, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleAdd", { name }, options);
  }

  /**
   * Deletes a role and revokes it from all users.
   *
   * @throws EtcdError if the call fails.
   */
  deleteRole(role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleDelete", { role }, options);
  }

  /**
   * Lists the permissions of a role in key order.
   *
   * @throws EtcdError if the call fails.
   */
  async permissionsOf(role: string, options: CallOptions = {}): Promise<readonly Permission[]> {
    return (await this.#calls.call(METHODS.roleGet, { role }, options)).permissions;
  }

  /**
   * Lists the names of all roles.
   *
   * @throws EtcdError if the call fails.
   */
  async roles(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.roleList, {}, options)).roles;
  }

  /**
   * Grants a permission to a role, replacing any permission on the same key range.
   *
   * @throws EtcdError if the call fails.
   */
  grantPermission(role: string, permission: Permission, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleGrantPermission", { name: role, permission }, options);
  }

  /**
   * Revokes a permission from a role. The key range must match the granted range exactly.
   *
   * @throws EtcdError if the call fails.
   */
  revokePermission(
    role: string,
    { key, rangeEnd }: Pick<Permission, "key" | "rangeEnd">,
    options: CallOptions = {},
  ): Promise<void> {
    return this.#change("RoleRevokePermission", { role, key, rangeEnd }, options);
  }

  async #change<Name extends AuthMethod>(
    name: Name,
    request: AuthRequests[Name],
    options: CallOptions,
  ): Promise<void> {
    const method = METHODS.auth[name] as ApiMethod<AuthRequests[Name], unknown>;
    await this.#calls.call(method, request, options);
  }
}
