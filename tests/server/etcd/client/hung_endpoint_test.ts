/** Client failover from unhealthy endpoints, such as those that accept connections and hang. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { EtcdClient, type EtcdError, EtcdSession } from "../../../../src/server/etcd/mod.ts";
import { reservePorts } from "../../../harness/reserved_ports.ts";
import { LoopbackProxy } from "../../../transport/loopback_proxy.ts";
import { withListener } from "../listener.ts";
import { withServer } from "../support.ts";

const hang = (): void => {};

/** Makes each kind of call, including a session write. */
async function useAll(endpoints: string[], timeoutMs: number): Promise<void> {
  const session = new EtcdSession();
  const [plain, once] = [undefined, session].map((session) =>
    new EtcdClient({ endpoints, timeoutMs, session })
  );
  try {
    await plain!.put("a", "1");
    assert.equal((await plain!.get("a")).count, 1);
    assert.equal((await plain!.get("a", { serializable: true })).count, 1);
    assert.equal((await plain!.memberList()).members.length, 2);
    assert.equal((await plain!.status()).nodeId, 2);
    await once!.put("a", "2");
    const blobs: Uint8Array[] = [];
    for await (const blob of plain!.snapshot()) blobs.push(blob);
    assert.equal(Buffer.concat(blobs).subarray(0, 8).toString(), "flarebak");
  } finally {
    plain!.close();
    once!.close();
  }
}

test("calls succeed although the first endpoint accepts connections and never responds", () =>
  withListener(hang, (hung) =>
    withServer(async ({ address }) => {
      await useAll([hung, address], 5_000);
      await useAll([hung, hung.replace("127.0.0.1", "localhost"), address], 5_000);
    })));

test("an endpoint that hangs after connecting uses only part of a read's timeout", () =>
  withServer(async ({ address }) => {
    const proxy = await LoopbackProxy.start(address);
    const client = new EtcdClient({ endpoints: [proxy.address, address], timeoutMs: 3_000 });
    try {
      await client.put("a", "1");
      proxy.backward.hold();
      assert.equal((await client.get("a")).count, 1);
      // The client now uses the second endpoint.
      await client.put("a", "2", { timeoutMs: 1_000 });
    } finally {
      client.close();
      await proxy.close();
    }
  }));

test("a client that reaches no endpoint reports the cause for each", () =>
  withListener(hang, (hung) =>
    withListener((socket) => socket.destroy(), async (full) => {
      const [port] = await reservePorts(1);
      const endpoints = [`127.0.0.1:${port}`, hung, full];
      const client = new EtcdClient({ endpoints, timeoutMs: 1_000 });
      try {
        await assert.rejects(client.put("a", "1"), (error: EtcdError) => {
          const found = error.unreachable.map(({ endpoint, kind }) => [endpoint, kind]);
          const kinds = ["refused", "silent", "closed"];
          assert.deepEqual(found.sort(), endpoints.map((name, at) => [name, kinds[at]]).sort());
          assert.deepEqual([error.code, error.mayHaveTakenEffect], ["UNAVAILABLE", false]);
          assert.match(error.message, /connection refused/);
          return true;
        });
      } finally {
        client.close();
      }
    })));

test("a call times out even if the system clock is set back", {
  timeout: 120_000,
}, async () => {
  const { now } = Date;
  // A deadline based on the wall clock would expire a day late.
  const setBack = (): void => void (Date.now = () => now() - 86_400_000);
  await withListener(setBack, async (hung) => {
    const client = new EtcdClient({ endpoints: [hung], timeoutMs: 200 });
    try {
      await assert.rejects(client.get("a"), { code: "UNAVAILABLE" });
    } finally {
      client.close();
      Date.now = now;
    }
  });
});
