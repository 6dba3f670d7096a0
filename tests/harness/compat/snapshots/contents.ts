/**
 * Sample data for snapshot conversion, and a description of a store as its clients see it.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { type EtcdClient, EtcdError } from "../../../../src/server/etcd/mod.ts";
import { putRequest } from "../../../../src/server/kv/model/mod.ts";
import { withClient } from "../../process_cluster.ts";

/** Passwords by user. They include multibyte characters and the maximum length. */
const PASSWORDS = { root: "secret", "zoë": "pässwörd ✓", long: "p".repeat(72), added: "later" };

const bytes = (text: string) => Buffer.from(text, "latin1");

/** Runs `body` with a client of the root user. */
export function asRoot<T>(endpoint: string, body: (client: EtcdClient) => Promise<T>): Promise<T> {
  const credentials = { user: "root", password: PASSWORDS.root };
  return withClient([endpoint], body, { credentials, timeoutMs: 60_000 });
}

/** Writes `count` keys in one transaction. */
export async function putMany(client: EtcdClient, prefix: string, count: number): Promise<void> {
  const success = Array.from({ length: count }, (_, at) => ({
    kind: "put" as const,
    request: putRequest({ key: bytes(`${prefix}${at}`), value: bytes(`${at},`.repeat(30)) }),
  }));
  await client.txn({ compare: [], success, failure: [] });
}

/** Fills an empty store with every kind of record, and enables authentication. */
export async function populate(client: EtcdClient): Promise<void> {
  for (const [id, ttl] of [[1n, 3600], [-7n, 7200], [2n ** 63n - 1n, 9000]] as const) {
    await client.leaseGrant(ttl, { id });
    await client.put(`leased/${id}`, "x", { lease: id });
  }
  for (const prefix of ["a/", "b/", "a/"]) await putMany(client, prefix, 100);
  await client.delete("b/1", { prefix: true });
  const { header } = await client.put("large", "0123456789".repeat(2000));
  await client.compact(header.revision, { physical: true });
  await client.put(bytes("\x00\xff"), bytes("\xff\x00"));
  await client.put("empty", "");
  await client.delete("a/2", { prefix: true });
  await putMany(client, "a/", 25);
  await client.leaseRevoke(1n);
  const { auth } = client;
  for (const role of ["reader", "unused"]) await auth.addRole(role);
  for (const [type, key, end] of [[0, "a/", "a0"], [1, "k", ""], [2, "x", "\0"]] as const) {
    await auth.grantPermission("reader", { type, key: bytes(key), rangeEnd: bytes(end) });
  }
  for (const name of ["root", "zoë", "long"] as const) await auth.addUser(name, PASSWORDS[name]);
  await auth.addUser("certificate", undefined);
  await auth.grantRole("zoë", "reader");
  await auth.grantRole("root", "root");
  await auth.enable();
}

/** Adds keys, a deletion, a lease and a user to a populated store. */
export async function writeMore(client: EtcdClient): Promise<void> {
  await putMany(client, "c/", 50);
  await client.delete("a/5", { prefix: true });
  await client.leaseGrant(5000, { id: 42n });
  await client.put("leased/42", "y", { lease: 42n });
  await client.auth.addUser("added", PASSWORDS.added);
}

/**
 * Describes a populated store through its API: the keys at every readable revision, all watch
 * events, the leases, users and roles, and what each user may read after logging in.
 */
export function describeStore(endpoint: string): Promise<string[]> {
  return asRoot(endpoint, async (client) => {
    const lines: string[] = [];
    const { revision: newest } = (await client.get("k")).header;
    let revision = newest;
    for (; revision > 0; revision--) {
      const range = await client.get("", { prefix: true, revision }).catch(unless(/compacted/));
      if (range === undefined) break;
      lines.push(`revision ${revision}: ${digest(range.kvs)}`);
    }
    const events = [];
    if (revision + 1 < newest) {
      // Versions of etcd differ in the events of the compacted revision itself.
      const options = { prefix: true, startRevision: revision + 2, prevKv: true };
      const watch = client.watch("", options);
      for await (const event of watch) {
        events.push(event);
        if (event.kv.modRevision === newest) break;
      }
    }
    lines.push(`events: ${digest(events)}`);
    for (const id of (await client.leases()).sort()) {
      const { grantedTtl, keys } = await client.leaseTimeToLive(id, { keys: true });
      lines.push(`lease ${id}: ${grantedTtl} s, ${keys.map((key) => Buffer.from(key))}`);
    }
    for (const role of await client.auth.roles()) {
      lines.push(`role ${role}: ${digest(await client.auth.permissionsOf(role))}`);
    }
    for (const user of await client.auth.users()) {
      const access = await accessOf(endpoint, user, PASSWORDS[user as keyof typeof PASSWORDS]);
      lines.push(`user ${user}: roles [${await client.auth.rolesOf(user)}], ${access}`);
    }
    return [...lines, `wrong password: ${await accessOf(endpoint, "root", "wrong")}`];
  });
}

async function accessOf(endpoint: string, user: string, password?: string): Promise<string> {
  if (password === undefined) return "no password";
  const read = (client: EtcdClient) => client.get("a/0").then(() => "may read");
  return await withClient([endpoint], read, { credentials: { user, password }, timeoutMs: 60_000 })
    .catch((error) => /permission denied|authentication failed/.exec(error.message)?.[0] ?? error);
}

function unless(expected: RegExp): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof EtcdError && expected.test(error.message))) throw error;
  };
}

function digest(items: readonly unknown[]): string {
  const text = JSON.stringify(items, function (this: Record<string, unknown>, name, value) {
    const raw = this[name];
    if (raw instanceof Uint8Array) return Buffer.from(raw).toString("hex");
    return typeof value === "bigint" ? `${value}` : value;
  });
  return `${items.length} with hash ${
    createHash("sha256").update(text).digest("hex").slice(0, 16)
  }`;
}
