import assert from "node:assert/strict";
import { test } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { Buffer } from "node:buffer";
import {
  checkServerOptions,
  EtcdClient,
  type EtcdError,
  type EtcdServerOptions,
} from "../../../src/server/etcd/mod.ts";
import { encodeCommand, putRequest, rangeRequest } from "../../../src/server/kv/mod.ts";
import { withServer } from "./support.ts";
import { until } from "../../harness/wait.ts";

/** Reads a key and returns `"OK"` or the error code. */
async function read(client: EtcdClient, timeoutMs = 20_000): Promise<string> {
  try {
    await client.get("a", { serializable: true, timeoutMs });
    return "OK";
  } catch (error) {
    return (error as EtcdError).code;
  }
}

test("the server enforces connectionsMax and frees the slot of a closed connection", () =>
  withServer(async ({ address }) => {
    const clients = [1, 2, 3].map(() => new EtcdClient({ endpoints: [address] }));
    try {
      assert.equal(await read(clients[0]!), "OK");
      assert.equal(await read(clients[1]!), "OK");
      assert.equal(await read(clients[2]!, 1_000), "UNAVAILABLE");
      assert.equal(await read(clients[0]!), "OK");
      assert.equal(await read(clients[1]!), "OK");
      clients[0]!.close();
      await until(
        "a slot for the third client",
        async () => await read(clients[2]!, 1_000) === "OK",
      );
    } finally {
      for (const client of clients) client.close();
    }
  }, { limits: { connectionsMax: 2 } }));

test("calls are queued when a connection reaches its HTTP/2 stream limit", () =>
  withServer(async ({ address, node }) => {
    const waiting: (() => void)[] = [];
    node.read = () => new Promise((resolve) => waiting.push(() => resolve()));
    const client = new EtcdClient({ endpoints: [address], timeoutMs: 20_000 });
    try {
      // The first call opens the connection and receives the server's stream limit.
      const first = client.get("a");
      await until("the first call", () => waiting.length === 1);
      const others = ["b", "c"].map((key) => client.get(key));
      await until("the second call", () => waiting.length === 2);
      waiting.shift()!();
      await first;
      await until("the third call", () => waiting.length === 2);
      for (const release of waiting) release();
      await Promise.all(others);
    } finally {
      client.close();
    }
  }, { limits: { streamsPerConnectionMax: 2 } }));

/** Sends raw bytes as a put and resolves with the gRPC status. */
function putRaw(address: string, bytes: Buffer): Promise<grpc.status> {
  const client = new grpc.Client(address, grpc.credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
  });
  const pass = (value: Buffer): Buffer => value;
  return new Promise((resolve) => {
    client.makeUnaryRequest("/etcdserverpb.KV/Put", pass, pass, bytes, (error) => {
      client.close();
      resolve(error === null ? grpc.status.OK : error.code);
    });
  });
}

test("a gRPC message may exceed requestBytesMax by at most 512 KiB", () =>
  withServer(async ({ address }) => {
    const frameBytesMax = 1000 + 512 * 1024;
    // Both messages are malformed, but only the shorter one reaches the decoder.
    assert.equal(await putRaw(address, Buffer.alloc(frameBytesMax, 0xff)), grpc.status.INTERNAL);
    const longer = await putRaw(address, Buffer.alloc(frameBytesMax + 1, 0xff));
    assert.equal(longer, grpc.status.RESOURCE_EXHAUSTED);
  }, { requestBytesMax: 1000 }));

test("requestBytesMax is an inclusive limit", () => {
  const put = putRequest({ key: new TextEncoder().encode("a"), value: new Uint8Array(1000) });
  const requestBytesMax = encodeCommand("put", put).length;
  return withServer(async ({ client }) => {
    await client.put("a", new Uint8Array(1000));
    await assert.rejects(client.put("a", new Uint8Array(1001)), {
      code: "INVALID_ARGUMENT",
      reason: "etcdserver: request is too large",
    });
  }, { requestBytesMax });
});

test("server limits must be positive integers", () => {
  for (const value of [0, -1, 1.5, Number.NaN, 2 ** 53]) {
    for (const name of ["requestBytesMax", "txnOperationsMax"]) {
      const options = { listen: "127.0.0.1:0", [name]: value } as unknown as EtcdServerOptions;
      assert.throws(() => checkServerOptions(options), { code: "INVALID_CONFIG" }, name);
    }
  }
});

test("requestTimeoutMs caps the client's deadline", () =>
  withServer(async ({ client, node }) => {
    for (const timeoutMs of [600_000, 60_000]) {
      await client.get("a", { timeoutMs });
      const given = node.lastCall?.timeoutMs ?? Infinity;
      assert.ok(given > 0 && given <= 1234, `${given}`);
    }
  }, { requestTimeoutMs: 1234 }));

test("an oversized response is rejected, and a write then reports that it was applied", () =>
  withServer(async ({ client, store }) => {
    await client.put("a", new Uint8Array(1000));
    await client.get("a", { keysOnly: true });
    await assert.rejects(client.get("a"), { code: "RESOURCE_EXHAUSTED", reason: /use limit/ });
    await assert.rejects(client.put("a", "new", { prevKv: true }), {
      reason: /the write took effect/,
      mayHaveTakenEffect: true,
    });
    assert.equal(store.revision, 3);
  }, { responseBytesMax: 1000 }));

test("a read-only transaction uses a read barrier instead of the log", () =>
  withServer(async ({ client, node, store }) => {
    await client.put("a", "1");
    const [applied, barriers] = [store.lastApplied(), node.reads];
    const request = rangeRequest({ key: new TextEncoder().encode("a") });
    const reading = { kind: "range", request } as const;
    const nested = { compare: [], success: [reading], failure: [] };
    const success = [reading, { kind: "txn", request: nested }] as const;
    const { responses } = await client.txn({ compare: [], success, failure: [] });
    assert.equal(responses[0].kind === "range" && responses[0].response.count, 1);
    assert.deepEqual([store.lastApplied(), node.reads], [applied, barriers + 1]);
  }));

test("a multi-chunk response arrives intact during a concurrent write", () =>
  withServer(async ({ client, store }) => {
    const value = (i: number) => new Uint8Array(1_000_000).fill(i);
    for (let i = 0; i < 5; i++) await client.put(`key-${i}`, value(i));
    const all = rangeRequest({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
    const [{ kvs }, { header }] = await Promise.all([client.range(all), client.put("a", "1")]);
    assert.deepEqual(
      kvs.filter(({ key }) => key[0] === 107).map((pair) => pair.value),
      [0, 1, 2, 3, 4].map(value),
    );
    assert.equal(header.revision, store.revision);
  }));
