/**
 * Checks the memory accounting of every gRPC method and HTTP route, on the client, metrics and admin
 * listeners. The targets come from the tables that the servers dispatch on.
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Socket } from "node:net";
import process from "node:process";
import { serveAdmin } from "../../../src/server/etcd/admin_server.ts";
import { API_METHODS } from "../../../src/server/etcd/protocol/services.ts";
import { fromJson } from "../../../src/server/etcd/http/json_codec.ts";
import { ROUTES } from "../../../src/server/etcd/http/json_gateway.ts";
import { MONITORING_PATHS } from "../../../src/server/etcd/http/routes.ts";
import { checkServerOptions } from "../../../src/server/etcd/mod.ts";
import { GrpcServer } from "../../../src/server/client_port/mod.ts";
import { dashboardRoutes } from "../../../src/server/dashboard/routes.ts";
import { http1Bytes, http2Bytes, type RawRequest } from "../client_port/raw_requests.ts";
import { framed } from "../client_port/support.ts";
import { LOOPBACK } from "./support.ts";
import { garbageCollector } from "../../harness/garbage_collector.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { type ServedUsers, withUsers } from "./users.ts";

const KIB = 1024;

/** Measured memory may be this multiple of the charged memory, plus `NOISE_BYTES`. */
const FACTOR = 2;

/** Allowance for compiled code, caches and the test's own sockets. */
const NOISE_BYTES = 1536 * KIB;

/** Targets per measurement. Each measurement needs full garbage collections. */
const BATCH = 16;

const LIMITS = {
  streamsMax: 512,
  requestsBytesMax: 1024 * KIB,
  responsesBytesMax: 1024 * KIB,
  watchesBytesMax: 1024 * KIB,
  receiveTimeoutMs: 5_000,
};

/** Requests that return the large value of key `k`, by method. Other methods get an empty one. */
const REQUESTS: Readonly<Record<string, string>> = {
  "/etcdserverpb.KV/Range": '{"key":"aw=="}',
  "/etcdserverpb.KV/RangeStream": '{"key":"aw=="}',
  "/etcdserverpb.KV/Txn": '{"success":[{"request_range":{"key":"aw=="}}]}',
  "/etcdserverpb.Watch/Watch": '{"create_request":{"key":"aw==","start_revision":1}}',
};

/** A gRPC message prefix, or the start of a JSON body, that announces more than is sent. */
const LONG_PREFIX = Uint8Array.of(0, 0, 0, 8, 0);

/** How a client misbehaves: the requests that it sends instead of one. It never reads. */
const BEHAVIORS: Readonly<Record<string, (request: RawRequest) => RawRequest[]>> = {
  unread: (request) => [request],
  unfinished: (request) => [{
    ...request,
    headers: { ...request.headers, padding: "x".repeat(12 * KIB) },
    pieces: [LONG_PREFIX, new Uint8Array(KIB)],
    isFinished: false,
  }],
  fragmented: (request) => [{
    ...request,
    pieces: [LONG_PREFIX, ...Array(1_000).fill(new Uint8Array(1))],
    isFinished: false,
  }],
  pipelined: (request) => Array(24).fill(request),
  abandoned: (request) => Array(8).fill(request),
};

function post(path: string, contentType: string, body: Uint8Array): RawRequest {
  const headers = { "content-type": contentType };
  return { method: "POST", path, headers, pieces: [body], isFinished: true };
}

function grpcRequest(path: string): RawRequest {
  const json = REQUESTS[path];
  const message = json && fromJson(API_METHODS.get(path)!.request, json, false)[0];
  return post(path, "application/grpc", framed(message || new Uint8Array()));
}

function jsonRequest([route, method]: [string, string]): RawRequest {
  return post(`/v3/${route}`, "application/json", Buffer.from(REQUESTS[`/${method}`] ?? "{}"));
}

function getRequest(path: string): RawRequest {
  return { method: "GET", path, headers: {}, pieces: [], isFinished: true };
}

const DASHBOARD = dashboardRoutes(
  {},
  "test",
  { nodeId: 2, members: () => [{ nodeId: 2, voter: true }] } as never,
  { of: () => Promise.resolve([]) } as never,
);

const UNKNOWN = post("/unknown", "text/plain", new Uint8Array(1));
const PROBES = [...MONITORING_PATHS.map(getRequest), UNKNOWN];

/** The HTTP requests of each listener. */
const HTTP_TARGETS = {
  client: [
    ...Object.entries(ROUTES).map(jsonRequest),
    ...Object.keys(DASHBOARD).map(getRequest),
    ...PROBES,
  ],
  metrics: PROBES,
  admin: PROBES,
};

type ListenerName = keyof typeof HTTP_TARGETS;

/** A listener, and the server that accounts for it. */
interface Listener {
  readonly server: GrpcServer;
  readonly port: number;
}

/** Runs `action` on a member with authentication, a large value and all three listeners. */
async function withListeners(
  action: (listeners: Record<ListenerName, Listener>, served: ServedUsers) => Promise<void>,
): Promise<void> {
  const listeners: Listener[] = [];
  const { listen } = GrpcServer.prototype;
  GrpcServer.prototype.listen = async function (...args) {
    const port = await listen.apply(this, args);
    listeners.push({ server: this, port });
    return port;
  };
  try {
    await withUsers({}, async (served) => {
      const { node, store, address } = served;
      const stored = await fetch(`http://${address}/v3/kv/put`, {
        method: "POST",
        headers: { authorization: served.logIn("root"), connection: "close" },
        body: JSON.stringify({ key: "aw==", value: "A".repeat(256 * KIB) }),
      });
      assert.equal(stored.status, 200, await stored.text());
      const member = { node, store, clusterId: "test", members: () => [] };
      const closeAdmin = await serveAdmin({
        ...checkServerOptions({ ...member, ...LOOPBACK }),
        dataBytes: () => 0,
        backup: () => ({ chunks: endlessBackup(), estimatedBytes: 0, logBytes: () => 0 }),
      });
      const [client, metrics, admin] = listeners;
      await action({ client, metrics, admin }, served).finally(closeAdmin);
    }, { limits: LIMITS, metricsListen: ["127.0.0.1:0"], paths: DASHBOARD, closeGraceMs: 1 });
  } finally {
    GrpcServer.prototype.listen = listen;
  }
}

async function* endlessBackup() {
  for (;;) yield { bytes: new Uint8Array(64 * KIB), isEnd: false };
}

/** Opens a connection that never reads, and resolves once `bytes` are written or it has closed. */
function send(port: number, bytes: Uint8Array): Promise<Socket> {
  // Pausing before the socket connects keeps it from filling its read buffer.
  const socket = new Socket().on("error", () => {}).pause().connect(port, "127.0.0.1");
  return new Promise((resolve) => {
    socket.once("close", () => resolve(socket)).write(bytes, () => resolve(socket));
  });
}

/** Waits until a server's counters stay the same over a round trip on another connection. */
async function settle({ server, port }: Listener): Promise<void> {
  let previous = "";
  await until("the server to settle", async () => {
    const socket = await send(port, Buffer.from("HEAD /unknown HTTP/1.0\r\n\r\n"));
    if (!socket.destroyed) await new Promise((resolve) => socket.once("close", resolve).resume());
    const { memory, traffic } = server.counts();
    const [before, now] = [previous, JSON.stringify([memory, traffic])];
    previous = now;
    return before === now;
  });
}

function charges({ server }: Listener): Record<string, number> {
  const used = server.counts().memory.filter(({ used }) => used !== 0);
  return Object.fromEntries(used.map(({ budget, used }) => [budget, used]));
}

const collect = garbageCollector();

/** Returns the memory in use. Only a second collection reliably frees the buffers of the first. */
function measuredBytes(collections: 1 | 2): number {
  for (let i = 0; i < collections; i++) collect("full");
  const { heapUsed, external } = process.memoryUsage();
  // Bun's heap includes the external memory.
  return process.versions.bun === undefined ? heapUsed + external : heapUsed;
}

/**
 * Sends each element of `connections` on its own connection, and checks that all budgets return to
 * 0 after the disconnect. Returns a description of the excess if memory exceeded its charge.
 */
async function excessOf(
  listener: Listener,
  connections: readonly Uint8Array[],
  disconnectsEarly: boolean,
  baseline: number,
  name: string,
): Promise<string | undefined> {
  const sockets = await Promise.all(connections.map((bytes) => send(listener.port, bytes)));
  if (disconnectsEarly) { for (const socket of sockets) socket.destroy(); }
  await settle(listener);
  const charged = Object.values(charges(listener)).reduce((sum, bytes) => sum + bytes, 0);
  const allowed = FACTOR * charged + NOISE_BYTES;
  let measured = measuredBytes(1) - baseline;
  if (measured > allowed) measured = measuredBytes(2) - baseline;
  for (const socket of sockets) socket.destroy();
  await until(
    () => `the release of ${JSON.stringify(charges(listener))} after ${name}`,
    () => Object.keys(charges(listener)).length === 0,
  );
  if (measured <= allowed) return undefined;
  return `${name}: ${measured} bytes in use, but ${charged} charged`;
}

for (const name of Object.keys(HTTP_TARGETS) as ListenerName[]) {
  for (const protocol of ["HTTP/1", "HTTP/2", "gRPC"]) {
    fullTest(`${protocol} calls on the ${name} listener are charged and released`, {
      timeout: 600_000,
    }, () =>
      withListeners(async ({ [name]: listener }, { store, change, logIn }) => {
        const methods = name === "metrics" ? [] : listener.server.counts().calls.keys();
        const targets = protocol === "gRPC"
          ? [...methods, "/unknown.Service/Method"].map(grpcRequest)
          : HTTP_TARGETS[name];
        let baseline = measuredBytes(2);
        const check = async (batch: RawRequest[], behavior: string) => {
          // One of the targets disables authentication.
          if (!store.authState.isEnabled) await change({ method: "AuthEnable", request: {} });
          const callers = name === "client" ? ["", logIn("root")] : [""];
          const isAbandoned = behavior === "abandoned";
          const connections = callers.flatMap((authorization) =>
            batch.map((target) => {
              const headers = { ...target.headers, authorization };
              const requests = BEHAVIORS[behavior]({ ...target, headers });
              return protocol === "HTTP/1"
                ? http1Bytes(requests)
                : http2Bytes(requests, isAbandoned);
            })
          );
          const what = `${behavior} calls of ${batch.map(({ path }) => path).join(", ")}`;
          return await excessOf(
            listener,
            connections,
            isAbandoned && protocol === "HTTP/1",
            baseline,
            what,
          );
        };
        for (let first = 0; first < targets.length; first += BATCH) {
          const batch = targets.slice(first, first + BATCH);
          for (const behavior of Object.keys(BEHAVIORS)) {
            // A first run also loads modules and compiles code. Uncharged memory shows every time.
            let excess = await check(batch, behavior);
            for (let retry = 0; retry < 2 && excess !== undefined; retry++) {
              await settle(listener);
              baseline = measuredBytes(2);
              excess = await check(batch, behavior);
            }
            assert.equal(excess, undefined);
          }
        }
      }));
  }
}
