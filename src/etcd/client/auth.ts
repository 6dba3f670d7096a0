/**
 * The side of a client that looks after users and roles.
 *
 * @module
 */

import type { AuthMethod, AuthRequests, AuthState, Permission } from "../../kv/model/mod.ts";
import type { ClientCalls } from "./calls.ts";
import type { CallOptions } from "./options.ts";
import { type ApiMethod, METHODS } from "../api/methods.ts";

/** Users, roles and permissions. Once they count, most of it is for users with the role `root`. */
export class EtcdAuth {
  readonly #calls: ClientCalls;

  /** @internal Of `EtcdClient.auth`. */
  constructor(calls: ClientCalls) {
    this.#calls = calls;
  }

  /** Has users and roles count from now on. There must be a user `root` with the role `root`. @throws EtcdError */
  enable(options: CallOptions = {}): Promise<void> {
    return this.#change("AuthEnable", {}, options);
  }

  /** Lets everybody do everything again. @throws EtcdError */
  disable(options: CallOptions = {}): Promise<void> {
    return this.#change("AuthDisable", {}, options);
  }

  /** Whether users and roles count, and their revision: one more with every change. @throws EtcdError */
  async status(options: CallOptions = {}): Promise<Pick<AuthState, "isEnabled" | "revision">> {
    const { enabled, authRevision } = await this.#calls.call(METHODS.authStatus, {}, options);
    return { isEnabled: enabled, revision: authRevision };
  }

  /** Adds a user. @param password undefined for one that logs in by certificate alone. @throws EtcdError */
  addUser(name: string, password: string | undefined, options: CallOptions = {}): Promise<void> {
    const request = {
      name,
      password: password ?? "",
      options: { noPassword: password === undefined },
      hashedPassword: "",
    };
    return this.#change("UserAdd", request, options);
  }

  /** Removes a user. @throws EtcdError */
  deleteUser(name: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserDelete", { name }, options);
  }

  /** Gives a user another password: earlier logins are void. @throws EtcdError */
  changePassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserChangePassword", { name, password, hashedPassword: "" }, options);
  }

  /** The roles of a user. @throws EtcdError */
  async rolesOf(user: string, options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.userGet, { name: user }, options)).roles;
  }

  /** The names of all users. @throws EtcdError */
  async users(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.userList, {}, options)).users;
  }

  /** Gives a role to a user. @throws EtcdError */
  grantRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserGrantRole", { user, role }, options);
  }

  /** Takes a role from a user. @throws EtcdError */
  revokeRole(user: string, role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("UserRevokeRole", { name: user, role }, options);
  }

  /** Adds a role, which permits nothing yet. @throws EtcdError */
  addRole(name: string, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleAdd", { name }, options);
  }

  /** Removes a role, also from its users. @throws EtcdError */
  deleteRole(role: string, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleDelete", { role }, options);
  }

  /** What a role permits, in the order of the keys. @throws EtcdError */
  async permissionsOf(role: string, options: CallOptions = {}): Promise<readonly Permission[]> {
    return (await this.#calls.call(METHODS.roleGet, { role }, options)).permissions;
  }

  /** The names of all roles. @throws EtcdError */
  async roles(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.roleList, {}, options)).roles;
  }

  /** Permits a role something, instead of what it was permitted with the same keys. @throws EtcdError */
  grantPermission(role: string, permission: Permission, options: CallOptions = {}): Promise<void> {
    return this.#change("RoleGrantPermission", { name: role, permission }, options);
  }

  /** Takes back what a role was permitted with these keys, given as they were then. @throws EtcdError */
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
    await this.#calls.call(
      METHODS.auth[name] as ApiMethod<AuthRequests[Name], unknown>,
      request,
      options,
    );
  }
}
