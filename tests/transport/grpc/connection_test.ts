/** Connection handling that differs from the defaults of grpc-js. */
import * as grpc from "@grpc/grpc-js";
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import process from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";
import type { ServerStream } from "../../../src/transport/grpc/server.ts";
import { RAFT_SERVICE } from "../../../src/transport/grpc/service.ts";
import { nodeCertificateName } from "../../../src/transport/tls/mod.ts";
import { createTestCa, issue, trusting } from "../tls/support.ts";
import { withTransports } from "./support.ts";
import { LoopbackProxy } from "../loopback_proxy.ts";
import { heartbeat, Lines } from "../support.ts";
import { until } from "../../harness/wait.ts";

test("peer connections ignore proxy variables and service configs in DNS", () =>
  withTransports(async (start) => {
    const [a, b] = [await start(1), await start(2)];
    // These take precedence over http_proxy and no_proxy, and affect nothing but gRPC.
    Object.assign(process.env, { grpc_proxy: "http://127.0.0.1:1", no_grpc_proxy: "none.invalid" });
    const { lookup, resolveTxt } = dns.promises;
    const queries: string[] = [];
    const fakeQuery = (type: string, records: unknown[]) => (name: string) => {
      queries.push(`${type} ${name}`);
      return Promise.resolve(records);
    };
    Object.assign(dns.promises, {
      lookup: fakeQuery("A", [{ address: "127.0.0.1", family: 4 }]),
      resolveTxt: fakeQuery("TXT", []),
    });
    try {
      // The host name is also a gRPC target scheme.
      a.transport.addNode(2, b.transport.address().replace("127.0.0.1", "unix"));
      a.transport.send(2, [heartbeat(1)]);
      await until(
        "the outcome",
        () => b.recorder.items.length + a.recorder.unreachableNodes.length > 0,
      );
      assert.deepEqual(b.recorder.commits, [1]);
      // Each lane has its own connection, and may look the name up again.
      assert.deepEqual(new Set(queries), new Set(["A unix"]));
    } finally {
      Object.assign(dns.promises, { lookup, resolveTxt });
      delete process.env.grpc_proxy;
      delete process.env.no_grpc_proxy;
    }
  }));

test("a failed connection attempt is logged with its cause", () =>
  withTransports(async (start) => {
    const logger = new Lines();
    const { transport } = await start(1, { logger });
    transport.addNode(2, "127.0.0.1:1");
    transport.send(2, [heartbeat(1)]);
    await until("the warning", () => logger.warnings.length > 0);
    assert.match(logger.warnings[0]!, /cannot be reached: connect ECONNREFUSED 127.0.0.1:1$/);
  }));

for (const protocol of ["plaintext", "TLS"]) {
  test(`a cancelled ${protocol} connection attempt closes its socket`, () =>
    withTransports(async (start) => {
      const ca = await createTestCa();
      const certificates = trusting(ca, await issue(ca, [nodeCertificateName("test", 1)]));
      const { transport } = await start(1, protocol === "TLS" ? { tls: { certificates } } : {});
      let isClosed = false;
      const server = createServer((socket) => {
        socket.on("error", () => {}).on("close", () => isClosed = true);
        socket.on("data", () => transport.removeNode(2));
      });
      try {
        await once(server.listen(0, "127.0.0.1"), "listening");
        transport.addNode(2, `127.0.0.1:${(server.address() as AddressInfo).port}`);
        transport.send(2, [heartbeat(1)]);
        await until("the socket closes", () => isClosed);
      } finally {
        server.close();
      }
    }));
}

for (const side of ["client", "server"]) {
  test(`the ${side} closes a connection when its keepalive ping times out`, () =>
    withTransports(async (start) => {
      const keepalive = (name: string) => ({
        keepaliveMs: name === side ? 1000 : 600_000,
        keepaliveTimeoutMs: 200,
      });
      const [a, b] = [await start(1, keepalive("client")), await start(2, keepalive("server"))];
      const proxy = await LoopbackProxy.start(b.transport.address());
      try {
        a.transport.addNode(2, proxy.address);
        a.transport.send(2, [heartbeat(1)]);
        await until("the connection", () => a.transport.counters().connectionsOpened > 0);
        proxy.forward.hold();
        await until("its loss", () => a.transport.counters().connectionsLost > 0);
      } finally {
        await proxy.close();
      }
    }));
}

test("a request that ends without a response may have arrived", () =>
  withTransports(async (start) => {
    const { transport } = await start(1);
    const server = new grpc.Server();
    server.addService({ ask: { ...RAFT_SERVICE.ask, responseStream: true } }, {
      ask: (call: ServerStream) => call.end(),
    });
    try {
      const bind = promisify(server.bindAsync.bind(server));
      const port = await bind("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
      transport.addNode(2, `127.0.0.1:${port}`);
      await assert.rejects(transport.request(2, new Uint8Array(1), 30_000), {
        mayHaveArrived: true,
        message: /No message received/,
      });
    } finally {
      server.forceShutdown();
    }
  }));

test("connection reuse is opt-in for requests, and stops after a failure", () =>
  withTransports(async (start) => {
    const { transport } = await start(1);
    const server = new grpc.Server();
    const peers: string[] = [];
    const ask: grpc.handleUnaryCall<Uint8Array, Uint8Array> = (call, respond) => {
      const fails = peers.push(call.getPeer()) === 4;
      respond(fails ? new Error("failed") : null, new Uint8Array());
    };
    server.addService({ ask: RAFT_SERVICE.ask }, { ask });
    try {
      const bind = promisify(server.bindAsync.bind(server));
      const port = await bind("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
      transport.addNode(2, `127.0.0.1:${port}`);
      for (const reuseConnection of [true, true, false, true, true]) {
        await transport.request(2, new Uint8Array(1), 30_000, { reuseConnection }).catch(() => {});
      }
      assert.deepEqual(peers.map((peer) => peers.indexOf(peer)), [0, 0, 2, 0, 4]);
    } finally {
      server.forceShutdown();
    }
  }));

test("a request from a node without a cluster identity ends the backoff of the link to it", () =>
  withTransports(async (start) => {
    const { transport, recorder } = await start(1, {
      backoffMs: 3_600_000,
      backoffMsMax: 3_600_000,
    });
    const joining = await start(2);
    Object.assign(recorder, { respond: () => Promise.resolve(new Uint8Array()) });
    const refusing = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    try {
      await once(refusing, "listening");
      transport.identify("one");
      transport.addNode(2, `127.0.0.1:${(refusing.address() as AddressInfo).port}`);
      await until("the first attempt", () => transport.counters().connectionsFailed === 1);
      joining.transport.addNode(1, transport.address());
      await joining.transport.request(1, new Uint8Array(1), 30_000);
      await until("another attempt", () => transport.counters().connectionsFailed > 1);
    } finally {
      refusing.close();
    }
  }));
