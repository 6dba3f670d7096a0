/** What the port of the clients answers to requests of HTTP, and whom it refuses. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { request as httpRequest } from "node:http";
import { connect, type OutgoingHttpHeaders } from "node:http2";
import { request as httpsRequest } from "node:https";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import { EtcdClient } from "../../../src/etcd/mod.ts";
import { TimedOutError } from "../../../src/node/contract/errors.ts";
import { BareClient, framed, outcomeOf } from "../../grpc/support.ts";
import { issue, newAuthority } from "../../tls/support.ts";
import { until } from "../../process/support.ts";
import { AlarmAction, AlarmType, encodeCommand } from "../../../src/kv/mod.ts";
import { withServer } from "../support.ts";

interface Answer {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

/** A request of HTTP/1, over TLS where there is an authority to trust. */
function ask(
  address: string,
  path: string,
  headers: Record<string, string> = {},
  { method = "GET", ca }: { method?: string; ca?: string | Uint8Array } = {},
): Promise<Answer> {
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

test("health, readiness and version are told as etcd tells them, beside gRPC on one port", () =>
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
      const answer = await ask(address, path);
      assert.deepEqual([answer.status, answer.body], [status, body], path);
    }
    const posted = await ask(address, "/health", {}, { method: "POST" });
    assert.deepEqual([posted.status, posted.headers.allow], [405, "GET"]);
  }, { version: "3.7.4+flaredb.0.1.0" }));

test("a member without a leader is alive, and not ready", () =>
  withServer(async ({ address, node }) => {
    node.leaderNodeId = 0;
    node.failure = new TimedOutError("read", false);
    assert.deepEqual((await ask(address, "/livez")).status, 200);
    const health = await ask(address, "/health");
    assert.deepEqual([health.status, health.body], [
      503,
      '{"health":"false","reason":"RAFT NO LEADER"}',
    ]);
    const ready = await ask(address, "/readyz?exclude=data_corruption&exclude=non_learner");
    assert.deepEqual([ready.status, ready.body], [
      503,
      "[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no leader\n",
    ]);
  }));

test("pages of other sites cannot ask a server on the machine of their readers", () =>
  withServer(async ({ address }) => {
    const port = address.split(":")[1]!;
    const statusFor = async (headers: Record<string, string>) =>
      (await ask(address, "/version", headers)).status;
    for (const host of ["localhost", `localhost:${port}`, "10.1.2.3:2379", "[::1]:2379"]) {
      assert.equal(await statusFor({ host }), 200, host);
    }
    assert.equal(await statusFor({ host: "db.example:2379" }), 200, "a name of its own");
    assert.equal(await statusFor({ host: "DB1.internal" }), 200, "a name in a member's URL");
    for (
      const host of ["evil.example", "localhost.evil.example", "127.0.0.1.evil.example", "a b"]
    ) {
      assert.equal(await statusFor({ host }), 421, host);
    }
    const ours = ["http://localhost:3000", "http://127.0.0.1", `http://${address}`];
    for (const origin of ours) assert.equal(await statusFor({ origin }), 200, origin);
    for (const origin of ["http://evil.example", "http://203.0.113.5", "null", "file://"]) {
      assert.equal(await statusFor({ origin }), 403, origin);
    }
  }, {
    hostNames: ["db.example"],
    members: () => [{
      nodeId: 2,
      name: "two",
      peerUrls: [],
      clientUrls: ["http://db1.internal:2379"],
    }],
  }));

test("over TLS both versions of HTTP are served, under any name of the certificate", async () => {
  const authority = await newAuthority();
  const certificates = await issue(authority, ["db.example"], { ipAddresses: ["127.0.0.1"] });
  const ca = authority.keyPair.certificate;
  await withServer(async ({ address }) => {
    const first = await ask(address, "/livez", { host: "db.example" }, { ca });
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

test("over TLS a place is free again when its connection has ended, came to nothing or is silent", async () => {
  const authority = await newAuthority();
  const certificates = await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.1"] });
  const ca = authority.keyPair.certificate;
  await withServer(async ({ address }) => {
    const served = () =>
      until("a place", async () => {
        const answer = await ask(address, "/livez", {}, { ca }).catch(() => undefined);
        return answer?.status === 200;
      });
    const silent = connectSocket(Number(address.split(":")[1]), "127.0.0.1");
    silent.on("error", () => {});
    await new Promise<void>((resolve) => silent.once("connect", resolve));
    await served();
    silent.destroy();
    // It speaks no TLS.
    await ask(address, "/livez").catch(() => {});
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

test("the health service of gRPC knows the server as a whole", () =>
  withServer(async ({ address }) => {
    const client = new BareClient(address);
    const path = "/grpc.health.v1.Health";
    const unknown = framed(Buffer.from("\n\x04nope"));
    const serving = framed(Buffer.of(8, 1));
    assert.deepEqual((await client.call(`${path}/Check`, framed(Buffer.alloc(0)))).body, serving);
    assert.equal((await client.call(`${path}/Check`, unknown)).status, "5");
    // A map from the empty name to the same.
    assert.deepEqual(
      (await client.call(`${path}/List`, framed(Buffer.alloc(0)))).body,
      framed(Buffer.of(10, 4, 18, 2, 8, 1)),
    );
    const watch = client.open(`${path}/Watch`);
    watch.end(framed(Buffer.alloc(0)));
    const first = await new Promise((resolve) => watch.once("data", resolve));
    assert.deepEqual(first, serving);
    client.session.destroy();
  }));

test("alarms make a member unhealthy, and different data makes it unready", () =>
  withServer(async ({ address, node }) => {
    const raise = (type: number) =>
      node.propose(
        encodeCommand("alarm", { action: AlarmAction.activate, memberId: 7n, type }),
      );
    const answers = (...paths: string[]) =>
      Promise.all(paths.map(async (path) => {
        const { status, body } = await ask(address, path);
        return `${status} ${body.trim()}`;
      }));
    await raise(AlarmType.noSpace);
    assert.deepEqual(await answers("/health", "/health?exclude=NOSPACE", "/readyz"), [
      '503 {"health":"false","reason":"ALARM NOSPACE"}',
      '200 {"health":"true","reason":""}',
      "200 ok",
    ]);
    await raise(AlarmType.corrupt);
    assert.deepEqual(
      await answers("/health?exclude=NOSPACE", "/readyz/data_corruption", "/livez"),
      [
        '503 {"health":"false","reason":"ALARM CORRUPT"}',
        "503 [-]data_corruption failed: alarm activated: CORRUPT",
        "200 ok",
      ],
    );
  }));

test("a connection of HTTP/1 serves one request after the other", () =>
  withServer(async ({ address }) => {
    const [host, port] = address.split(":");
    const socket = connectSocket(Number(port), host);
    let received = "";
    socket.setEncoding("utf8").on("data", (text) => received += text);
    const body = '{"key":"YQ=="}';
    const head = `POST /v3/kv/range HTTP/1.1\r\nhost: ${address}\r\ncontent-length: ${body.length}`;
    for (let answers = 1; answers <= 3; answers++) {
      socket.write(`${head}\r\n\r\n${body}`);
      await until("an answer", () => received.split('"header"').length === answers + 1);
    }
    assert.doesNotMatch(received, /connection: close/i);
    socket.destroy();
  }));
