/**
 * Auth setup for the client scenarios. Each client may access only its own keys, while an unrelated
 * user is repeatedly added and deleted.
 *
 * @module
 */

import { setTimeout as pause } from "node:timers/promises";
import { EtcdClient, EtcdError } from "../../../../src/server/etcd/mod.ts";
import { PermissionType } from "../../../../src/server/kv/mod.ts";
import type { Target } from "./targets.ts";

/** Credentials of the root user. */
export const ROOT = { user: "root", password: "root" } as const;

/** A key that no client may write. */
const FORBIDDEN_KEY = "forbidden";

const CHURN_INTERVAL_MS = 2_000;

/** Runs `action` with authentication enabled. Each user's password equals its name. */
export async function withUsers<T>(
  { endpoints }: Target,
  names: readonly string[],
  prefixOf: (name: string) => string,
  action: () => Promise<T>,
): Promise<T> {
  const root = new EtcdClient({ endpoints, timeoutMs: 30_000, credentials: ROOT });
  const { auth } = root;
  try {
    for (const name of names) await addUser(root, name, prefixOf(name));
    await auth.addUser(ROOT.user, ROOT.password);
    await auth.grantRole(ROOT.user, "root");
    await auth.enable();
    const result = await action();
    if ((await root.get(FORBIDDEN_KEY)).count > 0) {
      throw new Error("a client wrote a key without permission");
    }
    await auth.disable();
    for (const name of [...names, ROOT.user]) await auth.deleteUser(name);
    for (const name of names) await auth.deleteRole(name);
    return result;
  } finally {
    root.close();
  }
}

/** Adds a user with access to its prefix and to the lock and election keys derived from it. */
async function addUser({ auth }: EtcdClient, name: string, prefix: string): Promise<void> {
  await auth.addUser(name, name);
  await auth.addRole(name);
  for (const start of [prefix, `election/${prefix}`, `/locks/${prefix}`]) {
    const [key, rangeEnd] = [start, start.replace(/\/$/, "0")].map((text) =>
      new TextEncoder().encode(text)
    );
    await auth.grantPermission(name, { type: PermissionType.readWrite, key, rangeEnd });
  }
  await auth.grantRole(name, name);
}

/** Repeatedly adds and deletes a user until `meanwhile` settles. */
export async function churnUsers(
  { endpoints }: Target,
  meanwhile: Promise<unknown>,
): Promise<void> {
  const root = new EtcdClient({ endpoints, timeoutMs: 10_000, credentials: ROOT });
  let isOver = false;
  const over = meanwhile.finally(() => isOver = true);
  const changes = [
    () => root.auth.addUser("passing", "1"),
    () => root.auth.deleteUser("passing"),
  ];
  const change = async (): Promise<void> => {
    for (let number = 0; !isOver; number++) {
      await changes[number % 2]().catch((error) => {
        // Calls may fail under fault injection.
        if (!(error instanceof EtcdError)) throw error;
      });
      await pause(CHURN_INTERVAL_MS);
    }
  };
  try {
    await Promise.all([over, change()]);
  } finally {
    root.close();
  }
}
