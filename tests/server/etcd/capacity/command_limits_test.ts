/** Limits that travel with commands: the server attaches them, and the store enforces them. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ALARMS_MAX,
  AUTH_BYTES_MAX,
  COMPARED_BYTES_MAX,
  LEASES_MAX,
} from "../../../../src/server/etcd/capacity/command_limits.ts";
import { memoryBudget } from "../../../../src/server/base/memory.ts";
import { decodeCommand, encodeCommand, withCaller } from "../../../../src/server/kv/mod.ts";
import { ANONYMOUS, CERTIFICATE_REVISION } from "../../../../src/server/kv/model/caller.ts";
import { withUsers } from "../users.ts";
import type { Plain, ReferenceClient } from "../reference_client.ts";

/** Runs `action` as root with each attached limit replaced by `limit`. Returns the originals. */
async function withLowLimit(limit: number, action: (client: ReferenceClient) => Promise<void>) {
  const attached = new Set<number>();
  await withUsers({}, async ({ node, as }) => {
    const propose = node.propose.bind(node);
    node.propose = (bytes, options) => {
      const command = decodeCommand(bytes);
      if (command.kind === "rejected" || command.limit === undefined) {
        return propose(bytes, options);
      }
      attached.add(command.limit);
      const { caller = ANONYMOUS, ignoreValueLimit } = command;
      return propose(
        withCaller(
          encodeCommand(command.kind, command.request, { limit, ignoreValueLimit }),
          caller,
        ),
        options,
      );
    };
    await action(as("root"));
  });
  return [...attached];
}

function exhausted(call: Promise<Plain>, text: RegExp): Promise<void> {
  return assert.rejects(call, { code: 8, text });
}

test("a transaction that compares too much is rejected", async () => {
  const attached = await withLowLimit(1000, async (client) => {
    await client.call("KV/Put", { key: "a", value: "v".repeat(600) });
    const compare = { key: "a", target: 3, result: 1, value: "a" };
    const success = [{ requestPut: { key: "b" } }];
    await client.call("KV/Txn", { compare: [compare], success });
    const twice = client.call("KV/Txn", { compare: [compare, compare], success });
    await exhausted(twice, /compares too much/);
  });
  assert.deepEqual(attached, [COMPARED_BYTES_MAX]);
});

test("a lease beyond the limit is rejected until another is revoked", async () => {
  const attached = await withLowLimit(2, async (client) => {
    const grant = (ID: number) => client.call("Lease/LeaseGrant", { ID, TTL: 600 });
    await grant(1);
    await grant(2);
    await exhausted(grant(3), /too many leases/);
    await assert.rejects(client.call("Lock/Lock", { name: "m" }), { text: /too many leases/ });
    await client.call("Lease/LeaseRevoke", { ID: 1 });
    await grant(3);
  });
  assert.deepEqual(attached, [memoryBudget(LEASES_MAX)]);
});

test("users, roles and permissions beyond the limit are rejected until some are deleted", async () => {
  const attached = await withLowLimit(2000, async (client) => {
    const perm = { key: "k".repeat(2000) };
    await client.call("Auth/RoleAdd", { name: "a" });
    await client.call("Auth/RoleGrantPermission", { name: "a", perm });
    const additions = [
      ["Auth/RoleAdd", { name: "b" }],
      ["Auth/UserAdd", { name: "b", password: "b" }],
      ["Auth/UserGrantRole", { user: "root", role: "a" }],
      ["Auth/RoleGrantPermission", { name: "a", perm: { key: "b" } }],
    ] as const;
    for (const [method, request] of additions) {
      await exhausted(client.call(method, request), /too many users/);
    }
    await client.call("Auth/RoleDelete", { role: "a" });
    await client.call("Auth/RoleAdd", { name: "b" });
  });
  assert.deepEqual(attached, [memoryBudget(AUTH_BYTES_MAX)]);
});

test("an alarm beyond the limit is rejected", async () => {
  const attached = await withLowLimit(1, async (client) => {
    const alarm = (action: number, memberID: number) =>
      client.call("Maintenance/Alarm", { action, memberID, alarm: 1 });
    await alarm(1, 1);
    await exhausted(alarm(1, 2), /too many alarms/);
    await alarm(2, 1);
  });
  assert.deepEqual(attached, [ALARMS_MAX]);
});

test("the certificate of a deleted user cannot grant or revoke leases", () =>
  withUsers({ ann: [] }, async ({ node, change }) => {
    const asAnn = async (command: Uint8Array) => {
      const caller = { user: "ann", revision: CERTIFICATE_REVISION };
      const { result } = await node.propose(withCaller(command, caller));
      return result.kind === "failure" ? result.reason : result.kind;
    };
    assert.equal(await asAnn(encodeCommand("lease-grant", { id: 1n, ttl: 60 })), "done");
    await change({ method: "UserDelete", request: { name: "ann" } });
    const denied = "permission-denied";
    assert.equal(await asAnn(encodeCommand("lease-grant", { id: 2n, ttl: 60 })), denied);
    assert.equal(await asAnn(encodeCommand("lease-revoke", { id: 1n })), denied);
  }));
