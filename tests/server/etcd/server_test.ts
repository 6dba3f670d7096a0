import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect } from "node:http2";
import { once } from "node:events";
import { test } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { steadyNow } from "../../../src/server/channel/mod.ts";
import { ClientCalls } from "../../../src/server/etcd/client/calls.ts";
import { EndpointPool } from "../../../src/server/etcd/client/endpoint_pool.ts";
import { METHODS } from "../../../src/server/etcd/protocol/methods.ts";
import {
  EtcdClient,
  type EtcdError,
  memberIdOf,
  type TxnResponse,
} from "../../../src/server/etcd/mod.ts";
import {
  encodeCommand,
  putRequest,
  rangeRequest,
  type TxnRequest,
} from "../../../src/server/kv/mod.ts";
import { BareClient } from "../client_port/support.ts";
import {
  MembershipError,
  OverloadedError,
  StoppedError,
  TimedOutError,
} from "../../../src/node/contract/errors.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type Served, withServer } from "./support.ts";
import { withReference } from "./oracle.ts";

function key(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function putOf(name: string, value: string) {
  return putRequest({ key: key(name), value: key(value) });
}

function txnClient(address: string) {
  const client = new grpc.Client(address, grpc.credentials.createInsecure());
  const serialize = (request: TxnRequest) => Buffer.from(METHODS.txn.request.encode(request));
  const deserialize = (bytes: Buffer) => METHODS.txn.response.decode(bytes);
  const txn = (request: TxnRequest) =>
    new Promise<TxnResponse>((resolve, reject) => {
      const done = (error: grpc.ServiceError | null, response?: TxnResponse) => {
        if (error === null) resolve(response!);
        else reject(error);
      };
      client.makeUnaryRequest("/etcdserverpb.KV/Txn", serialize, deserialize, request, done);
    });
  return { txn, close: () => client.close() };
}

async function statusOf(call: Promise<unknown>): Promise<[string, string, boolean]> {
  const error = await call.then(
    () => assert.fail("the call succeeded"),
    (error: EtcdError) => error,
  );
  return [error.code, error.reason, error.mayHaveTakenEffect];
}

test("a linearizable get returns a put's value and the responding member's header", () =>
  withServer(async ({ client, node }) => {
    const { header } = await client.put("a", "1");
    const read = await client.get("a");
    assert.deepEqual(read.header, header);
    const memberId = memberIdOf("test", 2);
    assert.deepEqual([header.memberId, header.revision, header.raftTerm], [memberId, 2, 3]);
    assert.ok(header.clusterId > 0n);
    assert.equal(new TextDecoder().decode(read.kvs[0]!.value), "1");
    assert.equal(node.reads, 1);
  }));

test("a serializable get skips the read barrier", () =>
  withServer(async ({ client, node }) => {
    node.failure = new TimedOutError("read", false);
    assert.equal((await client.get("a", { serializable: true })).count, 0);
    assert.equal(node.reads, 0);
  }));

test("a serializable get makes the member request immediate commit notifications", () =>
  withServer(async ({ client, store }) => {
    await client.get("a");
    assert.equal(store.isWatched(), false);
    await client.get("a", { serializable: true });
    assert.equal(store.isWatched(), true);
  }));

test("a serializable get at a revision that is not yet applied uses a read barrier", () =>
  withServer(async ({ client, node }) => {
    const read = node.read.bind(node);
    node.read = async (options) => {
      if (node.reads === 0) {
        await node.propose(encodeCommand("put", putOf("a", "1")));
      }
      return read(options);
    };
    const range = rangeRequest({ key: key("a"), serializable: true, revision: 2 });
    assert.equal((await client.range(range)).count, 1);
    assert.equal((await client.range(range)).count, 1);
    assert.equal(node.reads, 1);
    const future = client.range({ ...range, revision: 3 });
    assert.deepEqual((await statusOf(future)).slice(0, 2), [
      "OUT_OF_RANGE",
      "etcdserver: mvcc: required revision is a future revision",
    ]);
  }));

test("invalid requests are rejected with etcd's errors", () =>
  withServer(async ({ client, store }) => {
    const cases: [() => Promise<unknown>, string, string][] = [
      [() => client.put("", "1"), "INVALID_ARGUMENT", "etcdserver: key is not provided"],
      [() => client.get(""), "INVALID_ARGUMENT", "etcdserver: key is not provided"],
      [() => client.delete(""), "INVALID_ARGUMENT", "etcdserver: key is not provided"],
      [
        () => client.put("a", "1", { ignoreValue: true }),
        "INVALID_ARGUMENT",
        "etcdserver: value is provided",
      ],
      [
        () => client.put("a", "", { ignoreLease: true, lease: 5n }),
        "INVALID_ARGUMENT",
        "etcdserver: lease is provided",
      ],
      [
        () => client.put("a", "", { ignoreValue: true }),
        "INVALID_ARGUMENT",
        "etcdserver: key not found",
      ],
      [
        () => client.put("a", "1", { lease: 0x7000_0000_0000_0001n }),
        "NOT_FOUND",
        "etcdserver: requested lease not found",
      ],
      [
        () => client.range({ ...rangeRequest({ key: key("a") }), sortOrder: 3 }),
        "INVALID_ARGUMENT",
        "etcdserver: invalid sort option",
      ],
      [
        () => client.range({ ...rangeRequest({ key: key("a") }), sortTarget: 5 }),
        "INVALID_ARGUMENT",
        "etcdserver: invalid sort option",
      ],
      [
        () => client.get("a", { revision: 100 }),
        "OUT_OF_RANGE",
        "etcdserver: mvcc: required revision is a future revision",
      ],
    ];
    for (const [call, code, reason] of cases) {
      assert.deepEqual(await statusOf(call()), [code, reason, false]);
    }
    assert.equal(store.revision, 1);
  }));

test("an oversized request is rejected, whether or not it fits in a gRPC message", () =>
  withServer(async ({ client }) => {
    const within = new Uint8Array(1000);
    await client.put("a", within);
    assert.deepEqual(await statusOf(client.put("a", new Uint8Array(1200))), [
      "INVALID_ARGUMENT",
      "etcdserver: request is too large",
      false,
    ]);
    const [code] = await statusOf(client.put("a", new Uint8Array(600 * 1024)));
    assert.equal(code, "RESOURCE_EXHAUSTED");
  }, { requestBytesMax: 1100 }));

test("a 1 MB value round-trips", () =>
  withServer(async ({ client }) => {
    const value = Uint8Array.from({ length: 1_000_000 }, (_, i) => i % 251);
    await client.put("big", value);
    assert.deepEqual((await client.get("big")).kvs[0]!.value, value);
  }));

test("node errors map to etcd's errors and set mayHaveTakenEffect", () =>
  withServer(async ({ address, node }) => {
    const outcomes: [Error, string, string, boolean][] = [
      [new OverloadedError("proposals", 1, 1), "RESOURCE_EXHAUSTED", "too many requests", false],
      [new TimedOutError("proposal", true), "UNAVAILABLE", "request timed out", true],
      [new StoppedError(true), "UNAVAILABLE", "server stopped", true],
      [
        new MembershipError("DROPPED", "it was lost", false),
        "UNAVAILABLE",
        "leader changed",
        false,
      ],
      [new TimedOutError("proposal", false), "UNAVAILABLE", "no leader", false],
    ];
    // Each attempt uses half of the timeout, so that retries end without racing a real deadline.
    const timeoutMs = 60_000;
    const propose = node.propose.bind(node);
    let skippedMs = 0;
    const endpoints = [address];
    const pool = new EndpointPool(endpoints, undefined, undefined);
    const calls = new ClientCalls(pool, { endpoints }, { now: () => steadyNow() + skippedMs });
    const request = putRequest({ key: Buffer.from("a"), value: Buffer.from("1") });
    node.propose = (...call) => {
      skippedMs += timeoutMs / 2;
      return propose(...call);
    };
    try {
      for (const [failure, code, reason, mayHaveTakenEffect] of outcomes) {
        node.failure = failure;
        node.leaderNodeId = reason === "no leader" ? 0 : 2;
        assert.deepEqual(await statusOf(calls.call(METHODS.put, request, { timeoutMs })), [
          code,
          `etcdserver: ${reason}`,
          mayHaveTakenEffect,
        ]);
      }
    } finally {
      pool.close();
    }
  }));

test("the client's deadline reaches the node", () =>
  withServer(async ({ client, node }) => {
    await client.get("a", { timeoutMs: 2_000 });
    const timeoutMs = node.lastCall!.timeoutMs!;
    assert.ok(timeoutMs > 0 && timeoutMs <= 2_000, `found ${timeoutMs}`);
    await client.get("a", { timeoutMs: 60_000 });
    assert.equal(node.lastCall!.timeoutMs, 7_000);
  }));

test("calls on a closed store fail with etcd's server stopped error", () => {
  const errors: string[] = [];
  const logger = { ...SILENT_LOGGER, error: (text: string) => void errors.push(text) };
  return withReference(async (client, { store }) => {
    store.close();
    const stopped = { code: grpc.status.UNAVAILABLE, text: "etcdserver: server stopped" };
    for (
      const [method, request] of [
        ["KV/Range", { key: "a" }],
        ["KV/Put", { key: "a" }],
        ["Maintenance/Status", {}],
      ] as const
    ) assert.deepEqual(await client.rejection(method, request), stopped, method);
    assert.deepEqual(errors, []);
  }, { logger });
});

test("an internal error is redacted for the client and logged in full", () => {
  const errors: string[] = [];
  const logger = { ...SILENT_LOGGER, error: (text: string) => void errors.push(text) };
  return withServer(async ({ client, node }) => {
    node.failure = new RangeError("cannot read /secret");
    const details = "etcdserver: internal error 1; see this member's log for details";
    assert.deepEqual(await statusOf(client.put("a", "1")), ["UNKNOWN", details, true]);
    assert.equal(errors.length, 1);
    assert.match(errors[0]!, /^internal error 1: RangeError: cannot read \/secret/);
  }, { logger });
});

test("a method without a handler returns UNIMPLEMENTED with its path", () =>
  withServer(async ({ address }) => {
    const client = new grpc.Client(address, grpc.credentials.createInsecure());
    for (const name of ["MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote"]) {
      const path = `/etcdserverpb.Cluster/${name}`;
      const status = await statusOfStream(client, path);
      assert.equal(status.code, grpc.status.UNIMPLEMENTED, path);
      assert.equal(status.details, `flaredb does not implement ${path}`);
    }
    client.close();
  }));

function statusOfStream(
  client: grpc.Client,
  path: string,
  message = Buffer.alloc(0),
): Promise<grpc.StatusObject> {
  const identity = (value: Buffer) => value;
  return new Promise((resolve) => {
    const call = client.makeBidiStreamRequest(path, identity, identity, {
      deadline: Date.now() + 10_000,
    });
    call.on("data", () => {});
    call.on("error", () => {});
    call.on("status", resolve);
    call.write(message);
    call.end();
  });
}

test("a malformed message fails only its own call", () =>
  withServer(async ({ address, client }) => {
    const raw = new grpc.Client(address, grpc.credentials.createInsecure());
    const identity = (value: Buffer) => value;
    const garbage = Buffer.from([0x0a, 0xff]);
    const code = await new Promise((resolve) => {
      raw.makeUnaryRequest("/etcdserverpb.KV/Put", identity, identity, garbage, (error) => {
        resolve(error?.code);
      });
    });
    assert.equal(code, grpc.status.INTERNAL);
    for (const name of ["Watch/Watch", "Lease/LeaseKeepAlive"]) {
      const status = await statusOfStream(raw, `/etcdserverpb.${name}`, garbage);
      assert.equal(status.code, grpc.status.INTERNAL, name);
    }
    raw.close();
    await client.put("a", "1");
  }));

test("a transaction compares, then puts, reads and deletes as one revision", () =>
  withServer(async ({ store, client, address }) => {
    await client.put("a", "1");
    const { txn, close } = txnClient(address);
    const response = await txn({
      compare: [{ result: 0, target: 2, key: key("a"), rangeEnd: key(""), operand: 2 }],
      success: [
        { kind: "put", request: putOf("b", "2") },
        { kind: "range", request: rangeRequest({ key: key("b") }) },
        { kind: "delete-range", request: { key: key("a"), rangeEnd: key(""), prevKv: true } },
      ],
      failure: [],
    });
    assert.equal(response.succeeded, true);
    assert.deepEqual(response.responses.map((operation) => operation.kind), [
      "put",
      "range",
      "delete-range",
    ]);
    assert.equal(response.header.revision, 3);
    assert.equal(store.revision, 3);
    close();
  }));

test("a transaction that writes a key twice is rejected", () =>
  withServer(async ({ address }) => {
    const { txn, close } = txnClient(address);
    const request = {
      compare: [],
      success: [
        { kind: "put" as const, request: putOf("b", "1") },
        {
          kind: "delete-range" as const,
          request: { key: key("a"), rangeEnd: key("c"), prevKv: false },
        },
      ],
      failure: [],
    };
    await assert.rejects(txn(request), {
      details: "etcdserver: duplicate key given in txn request",
    });
    close();
  }));

test("close() does not wait for idle connections and rejects new calls", () =>
  withServer(async ({ server, client, address }) => {
    await client.put("a", "1");
    const idle = connect(`http://${address}`);
    idle.on("error", () => {});
    await new Promise((resolve) => idle.once("connect", resolve));
    await server.close();
    await server.close();
    const closed = new EtcdClient({ endpoints: [address], timeoutMs: 300 });
    assert.equal((await statusOf(closed.get("a")))[0], "UNAVAILABLE");
    closed.close();
    idle.destroy();
  }, { closeGraceMs: 100 }));

test("start() fails with LISTEN if the address is in use", () =>
  withServer(async (served: Served) => {
    await assert.rejects(
      withServer(() => Promise.resolve(), { listen: served.address }),
      { code: "LISTEN" },
    );
  }));

test("a call that half-closes without a request fails as in etcd", () =>
  withServer(async ({ address }) => {
    const cardinality =
      "cardinality violation: received no request message from non-client-streaming RPC";
    const client = new BareClient(address);
    try {
      for (
        const [path, ...expected] of [
          ["/v3lockpb.Lock/Lock", "2", "EOF"],
          ["/v3electionpb.Election/Campaign", "2", "EOF"],
          ["/v3electionpb.Election/Observe", "13", cardinality],
          ["/etcdserverpb.KV/RangeStream", "13", cardinality],
          ["/etcdserverpb.Maintenance/Snapshot", "13", cardinality],
          ["/grpc.health.v1.Health/Watch", "13", cardinality],
        ]
      ) {
        const { status, message } = await client.call(path, Buffer.alloc(0));
        assert.deepEqual([status, message], expected, path);
      }
    } finally {
      await client.destroy();
    }
    // In the JSON gateway, an empty body is an empty request.
    for (const route of ["maintenance/snapshot", "lock/lock"]) {
      const response = await fetch(`http://${address}/v3/${route}`, { method: "POST" });
      assert.match(await response.text(), /"(blob|key)":/, route);
    }
  }));

test("close() answers accepted gRPC and HTTP/1 writes after it has ended the streams", () =>
  withServer(async ({ client, node, server, address }) => {
    const [arrived, commit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const propose = node.propose.bind(node);
    let proposals = 0;
    node.propose = (command) => {
      if (++proposals === 2) arrived.resolve();
      return commit.promise.then(() => propose(command));
    };
    const session = connect(`http://${address}`).on("error", () => {});
    const watch = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.Watch/Watch",
      "content-type": "application/grpc",
    });
    watch.on("error", () => {}).write(Uint8Array.of(0, 0, 0, 0, 5, 10, 3, 10, 1, 122));
    await once(watch, "data");
    watch.on("trailers", () => (session.destroy(), commit.resolve())).resume();
    const put = client.put("a", "1");
    const post = fetch(`http://${address}/v3/kv/put`, { method: "POST", body: '{"key":"Yg=="}' })
      .then((response) => response.text());
    await arrived.promise;
    const [text] = await Promise.all([post, put, server.close()]);
    assert.match(text, /"revision"/);
  }, { closeGraceMs: 1, drainMs: 60_000 }));
