/** HTTP routes on the client port, and their Host and Origin checks. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { request as httpRequest } from "node:http";
import { connect, type OutgoingHttpHeaders } from "node:http2";
import { request as httpsRequest } from "node:https";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import { EtcdClient } from "../../../../src/server/etcd/mod.ts";
import { TimedOutError } from "../../../../src/node/contract/errors.ts";
import { BareClient, framed, outcomeOf } from "../../client_port/support.ts";
import { createTestCa, issue } from "../../../transport/tls/support.ts";
import { AlarmAction, AlarmType, encodeCommand } from "../../../../src/server/kv/mod.ts";
import { Lines } from "../../../transport/support.ts";
import { withServer } from "../support.ts";
import { until } from "../../../harness/wait.ts";

interface HttpResult {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

/** Sends an HTTP/1.1 request, over TLS if `ca` is given. */
function send(
  address: string,
  path: string,
  headers: Record<string, string> = {},
  { method = "GET", ca }: { method?: string; ca?: string | Uint8Array } = {},
): Promise<HttpResult> {
  return new Promise((resolve, reject) => {
    const [host, port] = address.split(":");
    const options = { host, port, path, method, headers, agent: false as const };
    const sent = ca === undefined
      ? httpRequest(options)
      : httpsRequest({ ...options, ca: Buffer.from(ca) });
    sent.on("error", reject);
    sent.on("response", (response) => {
      let body = "";
      response.on("data", (chunk) => body += chunk);
      response.on("end", () => {
        resolve({ status: response.statusCode!, body, headers: response.headers });
      });
    });
    sent.end();
  });
}

test("health, readiness and version endpoints match etcd and share the gRPC port", () =>
  withServer(async ({ address, client }) => {
    await client.put("a", "1");
    const cases: [string, number, string][] = [
      ["/health", 200, '{"health":"true","reason":""}'],
      ["/health?serializable=true", 200, '{"health":"true","reason":""}'],
      ["/livez", 200, "ok\n"],
      ["/livez?verbose", 200, "[+]serializable_read ok\nok\n"],
      ["/readyz/linearizable_read", 200, "ok\n"],
      [
        "/readyz?verbose&exclude=non_learner&exclude=data_corruption",
        200,
        "[+]serializable_read ok\n[+]linearizable_read ok\nok\n",
      ],
      [
        "/version",
        200,
        '{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.7.0"}',
      ],
      ["/livez/non_learner", 404, "404 page not found\n"],
      ["/readyz/", 404, "404 page not found\n"],
      ["/", 404, "404 page not found\n"],
      ["/etcdserverpb.KV/Range", 404, "404 page not found\n"],
    ];
    for (const [path, status, body] of cases) {
      const result = await send(address, path);
      assert.deepEqual([result.status, result.body], [status, body], path);
    }
    const posted = await send(address, "/health", {}, { method: "POST" });
    assert.deepEqual([posted.status, posted.headers.allow], [405, "GET"]);
  }));

test("a member without a leader is live but not ready", () =>
  withServer(async ({ address, node }) => {
    node.leaderNodeId = 0;
    node.failure = new TimedOutError("read", false);
    assert.deepEqual((await send(address, "/livez")).status, 200);
    const health = await send(address, "/health");
    assert.deepEqual([health.status, health.body], [
      503,
      '{"health":"false","reason":"RAFT NO LEADER"}',
    ]);
    const ready = await send(address, "/readyz?exclude=data_corruption&exclude=non_learner");
    assert.deepEqual([ready.status, ready.body], [
      503,
      "[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no leader\n",
    ]);
  }));

test("requests with a foreign Host or Origin are rejected", () =>
  withServer(async ({ address }) => {
    const port = address.split(":")[1]!;
    const statusFor = async (headers: Record<string, string>) =>
      (await send(address, "/page", headers)).status;
    for (const host of ["localhost", `localhost:${port}`, "10.1.2.3:2379", "[::1]:2379"]) {
      assert.equal(await statusFor({ host }), 200, host);
    }
    assert.equal(await statusFor({ host: "db.example:2379" }), 200, "a name in hostNames");
    assert.equal(await statusFor({ host: "DB1.internal" }), 200, "a name in a member's URL");
    for (
      const host of ["evil.example", "localhost.evil.example", "127.0.0.1.evil.example", "a b"]
    ) {
      assert.equal(await statusFor({ host }), 421, host);
    }
    assert.equal(await statusFor({ origin: `http://${address}` }), 200);
    assert.equal(await statusFor({ host: "db.example", origin: "https://db.example" }), 200);
    const local = ["http://127.0.0.1:1", `http://a.localhost:${port}`, `https://${address}`];
    for (
      const origin of [...local, "http://evil.example", "http://203.0.113.5", "null", "file://"]
    ) {
      assert.equal(await statusFor({ origin }), 403, origin);
    }
  }, {
    paths: { "/page": () => ({ status: 200, headers: {}, body: "" }) },
    hostNames: ["db.example"],
    members: () => [{
      nodeId: 2,
      name: "two",
      peerUrls: [],
      clientUrls: ["http://db1.internal:2379"],
    }],
  }));

test("monitoring answers under any host name, and the API under the member's own names", () => {
  const logger = new Lines();
  const member = (nodeId: number, name: string) => (
    { nodeId, name, peerUrls: [`http://${name}.peers:2380`], clientUrls: [] }
  );
  return withServer(async ({ address }) => {
    const get = (path: string, host: string) => send(address, path, { host });
    const probes = ["/health?serializable=true", "/livez", "/readyz/non_learner", "/metrics"];
    for (const path of [...probes, "/version"]) {
      assert.equal((await get(path, "any.example")).status, 200, path);
    }
    for (const host of ["two:2379", "two.peers"]) {
      assert.equal((await get("/unknown", host)).status, 404, host);
    }
    for (const path of ["/v3/kv/range", "/health/../v3/kv/range", "/healthy"]) {
      const { status, body } = await get(path, "one:2379");
      assert.equal(status, 421, path);
      assert.match(body, /"one:2379".*--host-whitelist/);
    }
    assert.equal(
      logger.warnings.filter((line) => /one:2379.*--host-whitelist/.test(line)).length,
      1,
    );
  }, { logger, members: () => [member(1, "One"), member(2, "Two")] });
});

test("HTTP/1.1 and HTTP/2 work over TLS with any name in the certificate", async () => {
  const authority = await createTestCa();
  const certificates = await issue(authority, ["db.example"], { ipAddresses: ["127.0.0.1"] });
  const ca = authority.keyPair.certificate;
  await withServer(async ({ address }) => {
    const first = await send(address, "/livez", { host: "db.example" }, { ca });
    assert.deepEqual([first.status, first.body], [200, "ok\n"]);
    const session = connect(`https://${address}`, { ca: Buffer.from(ca) });
    const headers: OutgoingHttpHeaders = { ":path": "/livez", ":authority": "db.example" };
    const { headers: received, body } = await outcomeOf(session.request(headers));
    assert.deepEqual([received[":status"], body.toString()], [200, "ok\n"]);
    session.destroy();
    const client = new EtcdClient({ endpoints: [address], tls: { ca } });
    await client.put("a", "1");
    client.close();
  }, { tls: { certificates, clientCertificates: "none" } });
});

test("a TLS connection slot is freed after a close, a failed handshake or an idle timeout", async () => {
  const authority = await createTestCa();
  const certificates = await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.1"] });
  const ca = authority.keyPair.certificate;
  await withServer(async ({ address }) => {
    const served = () =>
      until("a free connection slot", async () => {
        const result = await send(address, "/livez", {}, { ca }).catch(() => undefined);
        return result?.status === 200;
      });
    const silent = connectSocket(Number(address.split(":")[1]), "127.0.0.1");
    silent.on("error", () => {});
    await new Promise<void>((resolve) => silent.once("connect", resolve));
    await served();
    silent.destroy();
    // A plaintext request fails the TLS handshake.
    await send(address, "/livez").catch(() => {});
    await served();
    const client = new EtcdClient({ endpoints: [address], tls: { ca } });
    await client.put("a", "1");
    client.close();
    await served();
  }, {
    tls: { certificates, clientCertificates: "none" },
    limits: { connectionsMax: 1, firstByteTimeoutMs: 500 },
  });
});

test("the gRPC health service knows only the empty service name", () =>
  withServer(async ({ address }) => {
    const client = new BareClient(address);
    const path = "/grpc.health.v1.Health";
    const unknown = framed(Buffer.from("\n\x04nope"));
    const serving = framed(Buffer.of(8, 1));
    assert.deepEqual((await client.call(`${path}/Check`, framed(Buffer.alloc(0)))).body, serving);
    assert.equal((await client.call(`${path}/Check`, unknown)).status, "5");
    // The expected bytes encode a map from the empty name to SERVING.
    assert.deepEqual(
      (await client.call(`${path}/List`, framed(Buffer.alloc(0)))).body,
      framed(Buffer.of(10, 4, 18, 2, 8, 1)),
    );
    const watch = client.open(`${path}/Watch`);
    watch.end(framed(Buffer.alloc(0)));
    const first = await new Promise((resolve) => watch.once("data", resolve));
    assert.deepEqual(first, serving);
    await client.destroy();
  }));

test("any alarm fails /health, and CORRUPT also fails /readyz", () =>
  withServer(async ({ address, node }) => {
    const raise = (type: number) =>
      node.propose(
        encodeCommand("alarm", { action: AlarmAction.activate, memberId: 7n, type }),
      );
    const responses = (...paths: string[]) =>
      Promise.all(paths.map(async (path) => {
        const { status, body } = await send(address, path);
        return `${status} ${body.trim()}`;
      }));
    await raise(AlarmType.noSpace);
    assert.deepEqual(await responses("/health", "/health?exclude=NOSPACE", "/readyz"), [
      '503 {"health":"false","reason":"ALARM NOSPACE"}',
      '200 {"health":"true","reason":""}',
      "200 ok",
    ]);
    await raise(AlarmType.corrupt);
    assert.deepEqual(
      await responses("/health?exclude=NOSPACE", "/readyz/data_corruption", "/livez"),
      [
        '503 {"health":"false","reason":"ALARM CORRUPT"}',
        "503 [-]data_corruption failed: alarm activated: CORRUPT",
        "200 ok",
      ],
    );
  }));

test("an HTTP/1.1 connection is kept alive across requests", () =>
  withServer(async ({ address }) => {
    const [host, port] = address.split(":");
    const socket = connectSocket(Number(port), host);
    let received = "";
    socket.setEncoding("utf8").on("data", (text) => received += text);
    const body = '{"key":"YQ=="}';
    const head = `POST /v3/kv/range HTTP/1.1\r\nhost: ${address}\r\ncontent-length: ${body.length}`;
    for (let responses = 1; responses <= 3; responses++) {
      socket.write(`${head}\r\n\r\n${body}`);
      await until("a response", () => received.split('"header"').length === responses + 1);
    }
    assert.doesNotMatch(received, /connection: close/i);
    socket.destroy();
  }));
