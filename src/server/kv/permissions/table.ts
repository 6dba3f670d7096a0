/**
 * Persistence of users, roles and the auth state. The table is small and fully cached in memory.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { AuthState, Role, User } from "../../proto/generated/etcd.ts";
import type { Database } from "../database/database.ts";
import { readRecords, type RecordWriter, recordWriter } from "../database/schema.ts";

const ROLE = Role.with({ copyBytes: true });

const STATE = "state";

/** Key prefix of users. */
export const USERS = "user/";
/** Key prefix of roles. */
export const ROLES = "role/";

/** Initial auth state. As in etcd, the auth revision starts at 1. */
const NEW_STATE: AuthState = { isEnabled: false, revision: 1, since: 0 };

/** Cost of a user, role, grant or permission. Changing it changes the result of log entries. */
const ITEM_BYTES = 128;

/** The users and roles of one database. */
export class AuthTable {
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  readonly #write: RecordWriter;
  #state = NEW_STATE;
  #bytes = 0;

  /** @throws KvCorruptError if a row is corrupt. */
  constructor(database: Database) {
    this.#write = recordWriter(database, "auth");
    for (const [key, value] of readRecords(database, "auth")) {
      if (key.startsWith(USERS)) this.#users.set(key.slice(USERS.length), User.decode(value));
      else if (key.startsWith(ROLES)) this.#roles.set(key.slice(ROLES.length), ROLE.decode(value));
      else this.#state = AuthState.decode(value);
    }
    for (const [name, user] of this.#users) this.#bytes += userBytes(name, user);
    for (const [name, role] of this.#roles) this.#bytes += roleBytes(name, role);
  }

  /** Approximate memory of all users and roles. The same on every member. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether authentication is enabled, and the auth revision. */
  get state(): AuthState {
    return this.#state;
  }

  /** Users by name. */
  get users(): ReadonlyMap<string, User> {
    return this.#users;
  }

  /** Roles by name. */
  get roles(): ReadonlyMap<string, Role> {
    return this.#roles;
  }

  /** Persists the cluster-wide auth state. */
  writeState(state: AuthState): void {
    this.#write(STATE, AuthState.encode(state));
    this.#state = state;
  }

  /** Creates or replaces a user, or deletes it if `user` is undefined. */
  writeUser(name: string, user: User | undefined): void {
    this.#write(USERS + name, user && User.encode(user));
    this.#bytes += userBytes(name, user) - userBytes(name, this.#users.get(name));
    if (user === undefined) this.#users.delete(name);
    else this.#users.set(name, user);
  }

  /** Creates or replaces a role, or deletes it if `role` is undefined. */
  writeRole(name: string, role: Role | undefined): void {
    this.#write(ROLES + name, role && Role.encode(role));
    this.#bytes += roleBytes(name, role) - roleBytes(name, this.#roles.get(name));
    if (role === undefined) this.#roles.delete(name);
    else this.#roles.set(name, role);
  }
}

function userBytes(name: string, user: User | undefined): number {
  if (user === undefined) return 0;
  const own = ITEM_BYTES + name.length + user.password.length;
  return user.roles.reduce((sum, role) => sum + ITEM_BYTES + role.length, own);
}

function roleBytes(name: string, role: Role | undefined): number {
  return role?.permissions.reduce(
    (sum, { key, rangeEnd }) => sum + ITEM_BYTES + key.length + rangeEnd.length,
    ITEM_BYTES + name.length,
  ) ?? 0;
}

/** Sorts names by their UTF-8 bytes, as etcd lists them. */
export function sortNames(names: Iterable<string>): string[] {
  return [...names].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}
