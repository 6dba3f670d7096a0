/** Watches and leases of the client. */

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import {
  EtcdClient,
  EtcdServer,
  type EtcdWatch,
  type WatchEvent,
} from "../../../../src/server/etcd/mod.ts";
import { CallRejection } from "../../../../src/server/client_port/mod.ts";
import { streaming, unary, withMethods } from "../../client_port/support.ts";
import { LOOPBACK, withServer } from "../support.ts";

const decoder = new TextDecoder();

function describe({ type, kv, prevKv }: WatchEvent): string {
  const before = prevKv === undefined ? "" : ` was ${decoder.decode(prevKv.value)}`;
  return `${type} ${decoder.decode(kv.key)}=${decoder.decode(kv.value)}${before}`;
}

async function take(watch: EtcdWatch, count: number): Promise<string[]> {
  const taken: string[] = [];
  for await (const event of watch) {
    taken.push(describe(event));
    if (taken.length === count) break;
  }
  return taken;
}

test("a watch starts at the watch() call, not at the first iteration", () =>
  withServer(async ({ client }) => {
    await client.put("a/1", "0");
    const watch = client.watch("a/", { prefix: true, prevKv: true });
    assert.equal(await watch.created, 2);
    await client.put("a/1", "1");
    await client.put("b", "1");
    await client.delete("a/1");
    assert.deepEqual(await take(watch, 2), ["put a/1=1 was 0", "delete a/1= was 1"]);
    assert.deepEqual(await take(client.watch("a/1", { startRevision: 2 }), 3), [
      "put a/1=0",
      "put a/1=1",
      "delete a/1=",
    ]);
  }));

test("a watch ends when its signal is aborted, or the iteration is left", () =>
  withServer(async ({ client }) => {
    const controller = new AbortController();
    const watch = client.watch("a", { signal: controller.signal });
    await watch.created;
    const reading = take(watch, 1);
    controller.abort();
    assert.deepEqual(await reading, []);
    assert.deepEqual(await take(client.watch("a", { signal: controller.signal }), 1), []);
  }));

test("a watch that is cancelled before its creation rejects its creation promise", async () => {
  const client = new EtcdClient({ endpoints: ["127.0.0.1:1"], timeoutMs: 300 });
  const watches = [client.watch("a", { signal: AbortSignal.abort() }), client.watch("a")];
  for (const watch of watches) {
    watch.end();
    assert.deepEqual(await take(watch, 1), []);
    await assert.rejects(Promise.race([watch.created, "pending"]), { code: "CANCELLED" });
  }
  client.close();
});

test("a finished watch removes its listener from the caller's signal", () =>
  withServer(async ({ client }) => {
    const { signal } = new AbortController();
    for (let i = 0; i < 3; i++) await client.put("a", `${i}`);
    await client.compact(4);
    await take(client.watch("a", { signal, startRevision: 4 }), 1);
    await assert.rejects(take(client.watch("a", { signal, startRevision: 2 }), 1));
    assert.equal(getEventListeners(signal, "abort").length, 0);
  }));

test("a watch backs off and times out if the server ends each stream with OK", async () => {
  let streams = 0;
  const methods = {
    "/etcdserverpb.Watch/Watch": streaming(() => {
      if (++streams <= 20) return Promise.resolve();
      throw new CallRejection({ code: 3, details: "too many streams" });
    }),
  };
  await withMethods(methods, async ({ address }) => {
    const client = new EtcdClient({ endpoints: [address], timeoutMs: 500 });
    await client.watch("a").created.catch(() => {});
    client.close();
    assert.ok(streams <= 6, `${streams} streams`);
  });
});

test("a watch on a compacted revision fails with OUT_OF_RANGE", () =>
  withServer(async ({ client }) => {
    for (let i = 0; i < 5; i++) await client.put("a", `${i}`);
    await client.compact(4);
    await assert.rejects(take(client.watch("a", { startRevision: 2 }), 1), {
      code: "OUT_OF_RANGE",
      message: /the oldest available revision is 4/,
    });
  }));

test("a watch that reaches no server rejects both its creation promise and its iterator", async () => {
  const client = new EtcdClient({ endpoints: ["127.0.0.1:1"], timeoutMs: 300 });
  const watch = client.watch("a");
  await assert.rejects(watch.created, { code: "UNAVAILABLE" });
  await assert.rejects(take(watch, 1), { code: "UNAVAILABLE" });
  client.close();
});

test("a watch resumes on another server without gaps or duplicates", () =>
  withServer(async ({ node, store, address, server }) => {
    const other = new EtcdServer({
      node,
      store,
      clusterId: "test",
      members: () => [],
      ...LOOPBACK,
    });
    const endpoints = [address, await other.start()];
    const client = new EtcdClient({ endpoints, timeoutMs: 5_000 });
    try {
      const watch = client.watch("a");
      await watch.created;
      const writer = new EtcdClient({ endpoints: endpoints.slice(1) });
      const taken: string[] = [];
      await writer.put("a", "0");
      for await (const event of watch) {
        taken.push(describe(event));
        if (taken.length === 20) break;
        // Halfway through, stop the member that serves the watch.
        if (taken.length === 10) await server.close();
        await writer.put("a", `${taken.length}`);
      }
      writer.close();
      assert.deepEqual(taken, Array.from({ length: 20 }, (_, i) => `put a=${i}`));
    } finally {
      client.close();
      await other.close();
    }
  }));

test("a watch survives a transient login failure", async () => {
  const logins: string[] = [];
  const methods = {
    "/etcdserverpb.Auth/Authenticate": unary((_request, _call, respond) => {
      const token = `${logins.push("login")}`;
      if (token === "2") return respond({ code: 14, details: "the connection broke off" });
      const [field, length] = [2 << 3 | 2, token.length];
      respond(null, Uint8Array.of(field, length, ...new TextEncoder().encode(token)));
    }),
    "/etcdserverpb.Watch/Watch": streaming(async (call) => {
      if (call.metadata["token"] !== "3") {
        throw new CallRejection({ code: 16, details: "etcdserver: invalid auth token" });
      }
      const created = 3 << 3;
      await call.send(Uint8Array.of(created, 1));
      await new Promise((resolve) => call.signal.addEventListener("abort", resolve));
    }),
  };
  await withMethods(methods, async ({ address }) => {
    const credentials = { user: "ann", password: "secret" };
    const client = new EtcdClient({ endpoints: [address], credentials, timeoutMs: 30_000 });
    try {
      await client.watch("a").created;
      assert.equal(logins.length, 3);
    } finally {
      client.close();
    }
  });
});

test("a lease is granted, renewed, listed and revoked", () =>
  withServer(async ({ client }) => {
    const { id, ttl } = await client.leaseGrant(60);
    assert.equal(ttl, 60);
    await client.put("a", "1", { lease: id });
    assert.equal(await client.leaseKeepAlive(id), 60);
    const { keys, grantedTtl } = await client.leaseTimeToLive(id, { keys: true });
    assert.deepEqual([keys.map((key) => decoder.decode(key)), grantedTtl], [["a"], 60]);
    const exact = 2n ** 63n - 1n;
    await client.leaseGrant(600, { id: exact });
    assert.deepEqual(await client.leases(), [id, exact]);
    await client.leaseRevoke(id);
    assert.equal((await client.get("a")).count, 0);
    assert.equal(await client.leaseKeepAlive(id), 0);
    await assert.rejects(client.leaseRevoke(id), { code: "NOT_FOUND" });
  }));

test("alarms are listed and cleared, and a member defragments and hashes", () =>
  withServer(async ({ client, node }) => {
    const { AlarmAction, encodeCommand } = await import("../../../../src/server/kv/mod.ts");
    const alarm = { memberId: 2n ** 64n - 1n, type: 1 };
    await node.propose(
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
    );
    assert.deepEqual(await client.alarms(), [alarm]);
    assert.deepEqual(await client.clearAlarm(alarm), [alarm]);
    assert.deepEqual(await client.alarms(), []);
    await client.defragment();
    assert.equal((await client.hashKv()).hashRevision, 1);
  }));
