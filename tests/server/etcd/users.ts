/** Auth test fixtures that add and log in users without the cost of password hashing. */

import { createHash } from "node:crypto";
import {
  type AuthChange,
  encodeCommand,
  MEMBER,
  type Permission,
  PermissionType,
  withCaller,
} from "../../../src/server/kv/mod.ts";
import { ReferenceClient } from "./reference_client.ts";
import { type Served, withServer } from "./support.ts";

/** Builds a permission for a key or a key range. */
export function permit(
  use: keyof typeof PermissionType,
  key: string,
  rangeEnd = "",
): Permission {
  const [first, end] = [key, rangeEnd].map((text) => new TextEncoder().encode(text));
  return { type: PermissionType[use], key: first!, rangeEnd: end! };
}

/** A test server with authentication enabled. */
export interface ServedUsers extends Served {
  /** Changes users or roles. */
  readonly change: (change: AuthChange) => Promise<void>;
  /** Returns a client logged in as `user`, or an anonymous client for the empty name. */
  readonly as: (user: string) => ReferenceClient;
  /** Logs a user in. Returns the token. */
  readonly logIn: (user: string) => string;
}

/**
 * Runs `action` on a server with authentication enabled. Creates `root` and the users in
 * `permissions`, each with a role of the same name.
 */
export async function withUsers(
  permissions: Readonly<Record<string, readonly Permission[]>>,
  action: (served: ServedUsers) => Promise<void>,
  options: Parameters<typeof withServer>[1] = {},
): Promise<void> {
  const clients: ReferenceClient[] = [];
  const addUsers = async (served: Served): Promise<void> => {
    const { node, store, address } = served;
    const change = async (change: AuthChange): Promise<void> => {
      const { result } = await node.propose(
        withCaller(encodeCommand("auth", change), MEMBER),
      );
      if (result.kind === "failure") throw new Error(result.reason);
    };
    let logins = 0;
    const logIn = (user: string): string => {
      const token = `${user}-${++logins}`;
      const tokenHash = createHash("sha256").update(`\n${token}`).digest("base64");
      const { revision } = store.authState;
      void node.propose(encodeCommand("login", { user, revision, tokenHash }));
      return token;
    };
    const as = (user: string): ReferenceClient => {
      const client = new ReferenceClient(address, user === "" ? undefined : logIn(user));
      clients.push(client);
      return client;
    };
    for (const [name, granted] of Object.entries({ root: [], ...permissions })) {
      const request = { name, password: "", options: undefined, hashedPassword: "none" };
      await change({ method: "UserAdd", request });
      await change({ method: "RoleAdd", request: { name } });
      for (const permission of granted) {
        await change({ method: "RoleGrantPermission", request: { name, permission } });
      }
      await change({ method: "UserGrantRole", request: { user: name, role: name } });
    }
    await change({ method: "AuthEnable", request: {} });
    await action({ ...served, change, as, logIn });
  };
  try {
    await withServer(addUsers, options);
  } finally {
    for (const client of clients) client.close();
  }
}
