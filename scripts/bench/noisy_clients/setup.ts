/**
 * The users and keys that the noisy-client benchmark starts with.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Credentials, EtcdClient } from "../../../src/server/etcd/mod.ts";
import { putRequest, type TxnOperation } from "../../../src/server/kv/mod.ts";

const PUTS_PER_TXN = 128;
const TXNS_IN_FLIGHT = 8;

/** The user of all authenticated clients. */
export const ROOT: Credentials = { user: "root", password: "benchmark" };

/** Prefix of the keys for mass deletions. Sorts after all other keys. */
export const BULK_PREFIX = "~";

/** Creates the root user and enables authentication. */
export async function enableAuth({ auth }: EtcdClient): Promise<void> {
  await auth.addUser(ROOT.user, ROOT.password);
  await auth.addRole("root");
  await auth.grantRole(ROOT.user, "root");
  await auth.enable();
}

/** Writes `count` numbered keys under `prefix`. */
export async function fill(
  client: EtcdClient,
  prefix: string,
  count: number,
  valueBytes = 16,
): Promise<void> {
  let next = 0;
  const nextPut = (): TxnOperation => {
    const value = new Uint8Array(valueBytes).fill(next);
    return { kind: "put", request: putRequest({ key: Buffer.from(`${prefix}${next++}`), value }) };
  };
  await Promise.all(Array.from({ length: TXNS_IN_FLIGHT }, async () => {
    while (next < count) {
      const success = Array.from({ length: Math.min(PUTS_PER_TXN, count - next) }, nextPut);
      await client.txn({ compare: [], success, failure: [] });
    }
  }));
}
