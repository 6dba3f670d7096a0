/**
 * Users for the clients: each may do everything with its own keys, and nothing else. Meanwhile another user
 * comes and goes.
 *
 * @module
 */

import { setTimeout as pause } from "node:timers/promises";
import { EtcdClient, EtcdError } from "../../../../src/etcd/mod.ts";
import { PermissionType } from "../../../../src/kv/mod.ts";
import type { Target } from "./targets.ts";

/** Who may do everything. */
export const ROOT = { user: "root", password: "root" } as const;

/** What no client may write. */
const FORBIDDEN_KEY = "forbidden";

const PASSING_MS = 2_000;

/** Has users count, `names` among them, each with its name as password, while `action` runs. */
export async function withUsers<T>(
  { endpoints }: Target,
  names: readonly string[],
  prefixOf: (name: string) => string,
  action: () => Promise<T>,
): Promise<T> {
  const root = new EtcdClient({ endpoints, deadlineMs: 30_000, credentials: ROOT });
  const { auth } = root;
  try {
    for (const name of names) await addUser(root, name, prefixOf(name));
    await auth.addUser(ROOT.user, ROOT.password);
    await auth.grantRole(ROOT.user, "root");
    await auth.enable();
    const result = await action();
    if ((await root.get(FORBIDDEN_KEY)).count > 0) {
      throw new Error("a client wrote what it may not");
    }
    await auth.disable();
    for (const name of [...names, ROOT.user]) await auth.deleteUser(name);
    for (const name of names) await auth.deleteRole(name);
    return result;
  } finally {
    root.close();
  }
}

/** The keys of a client, and those that clients make of the names of locks and elections. */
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

/** Changes users until `meanwhile` is over. */
export async function disturb({ endpoints }: Target, meanwhile: Promise<unknown>): Promise<void> {
  const root = new EtcdClient({ endpoints, deadlineMs: 10_000, credentials: ROOT });
  let isOver = false;
  const over = meanwhile.finally(() => isOver = true);
  const changes = [
    () => root.auth.addUser("passing", "1"),
    () => root.auth.deleteUser("passing"),
  ];
  const change = async (): Promise<void> => {
    for (let number = 0; !isOver; number++) {
      await changes[number % 2]().catch((error) => {
        // Faults may keep an answer away.
        if (!(error instanceof EtcdError)) throw error;
      });
      await pause(PASSING_MS);
    }
  };
  try {
    await Promise.all([over, change()]);
  } finally {
    root.close();
  }
}
