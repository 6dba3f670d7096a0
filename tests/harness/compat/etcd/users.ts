/**
 * Random requests of several users, some of which change what users may do, by seed.
 *
 * @module
 */

import { type Plain, ReferenceClient } from "../../../etcd/reference_client.ts";
import { KEYS, randomNumbers, type RandomRequest, RANGE_ENDS } from "./requests.ts";

/** Those who send requests, and are changed; the empty name has not logged in. */
const NAMES = ["root", "ann", "bob", "eve", ""];
const ROLES = ["r1", "r2", "r3", "root"];

/** A user who may do everything, and whom no request changes. */
export const WITNESS = "witness";

/** A request, and who sends it. */
export interface UserRequest extends RandomRequest {
  readonly user: string;
}

/** The users of some servers that are to answer alike. */
export class Users {
  readonly #addresses: readonly string[];
  readonly #below: (bound: number) => number;
  readonly #clients = new Map<string, readonly ReferenceClient[]>();

  private constructor(addresses: readonly string[], seed: number) {
    this.#addresses = addresses;
    this.#below = randomNumbers(~seed);
  }

  /** Adds the users and makes them count. @param clients one of each server. */
  static async create(
    addresses: readonly string[],
    clients: readonly ReferenceClient[],
    seed: number,
  ): Promise<Users> {
    const users = new Users(addresses, seed);
    for (const client of clients) {
      for (const name of [WITNESS, ...NAMES].filter(Boolean)) {
        await client.call("Auth/UserAdd", { name, password: name });
      }
      for (const user of [WITNESS, "root"]) {
        await client.call("Auth/UserGrantRole", { user, role: "root" });
      }
      await client.call("Auth/AuthEnable");
    }
    for (const name of [WITNESS, ...NAMES]) await users.#logIn(name);
    return users;
  }

  /** The clients of a user, in the order of the servers. */
  clientsOf(user: string): readonly ReferenceClient[] {
    return this.#clients.get(user)!;
  }

  /** The next request. @param other one that has nothing to do with users. */
  next(other: () => RandomRequest): UserRequest {
    if (this.#below(100) < 65) {
      const user = this.#of(NAMES);
      const { method, request } = other();
      // etcd answers a transaction of nothing to whoever has not logged in.
      const isNothing = method === "KV/Txn" && Object.values(request).flat().length === 0;
      return { user: isNothing ? "root" : user, method, request };
    }
    // Most changes are to succeed.
    return { user: this.#below(8) === 0 ? this.#of(NAMES) : "root", ...this.#change() };
  }

  /** Whoever is told that its token is void logs in again, if it still can. */
  async answered(user: string, answers: readonly string[]): Promise<void> {
    if (answers.some((answer) => answer.includes("invalid auth token"))) await this.#logIn(user);
  }

  /** Closes all connections. */
  close(): void {
    for (const clients of this.#clients.values()) for (const client of clients) client.close();
  }

  #of<T>(values: readonly T[]): T {
    return values[this.#below(values.length)]!;
  }

  async #logIn(user: string): Promise<void> {
    for (const client of this.#clients.get(user) ?? []) client.close();
    const clients = this.#addresses.map(async (address) => {
      const nobody = new ReferenceClient(address);
      if (user === "") return nobody;
      try {
        const request = { name: user, password: user };
        const { token } = await nobody.call("Auth/Authenticate", request);
        nobody.close();
        return new ReferenceClient(address, token);
      } catch {
        return nobody;
      }
    });
    this.#clients.set(user, await Promise.all(clients));
  }

  #change(): { method: string; request: Plain } {
    const name = this.#of(NAMES.slice(1, -1));
    const [role, key] = [this.#below(ROLES.length), this.#below(KEYS.length)];
    // One range for each key of a role: with more etcd keeps some permissions twice.
    const rangeEnd = RANGE_ENDS[(role + 3 * key) % RANGE_ENDS.length];
    return this.#changeOf(name, ROLES[role]!, { key: KEYS[key]!, rangeEnd });
  }

  #changeOf(name: string, role: string, range: Plain): { method: string; request: Plain } {
    const kind = this.#below(200);
    if (kind < 60) {
      const perm = { permType: this.#below(3), ...range };
      return { method: "Auth/RoleGrantPermission", request: { name: role, perm } };
    }
    if (kind < 90) return { method: "Auth/RoleRevokePermission", request: { role, ...range } };
    if (kind < 115) return { method: "Auth/UserGrantRole", request: { user: name, role } };
    if (kind < 125) return { method: "Auth/UserRevokeRole", request: { name, role } };
    if (kind < 140) return { method: "Auth/RoleAdd", request: { name: role } };
    if (kind < 145) return { method: "Auth/RoleDelete", request: { role } };
    if (kind < 155) return { method: "Auth/RoleGet", request: { role } };
    if (kind < 165) return { method: "Auth/UserGet", request: { name } };
    if (kind < 170) return { method: "Auth/UserList", request: {} };
    if (kind < 175) return { method: "Auth/RoleList", request: {} };
    if (kind < 182) return { method: "Auth/AuthStatus", request: {} };
    if (kind < 187) return { method: "Auth/UserDelete", request: { name } };
    if (kind < 197) return { method: "Auth/UserAdd", request: { name, password: name } };
    return { method: "Auth/UserChangePassword", request: { name, password: name } };
  }
}
