/** Tests of a server's listeners and TLS settings, with real connections. */

import assert from "node:assert/strict";
import { existsSync, linkSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import { X509Certificate } from "node:crypto";
import { EtcdClient, type EtcdClientTls } from "../../../src/server/etcd/mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type RunningServer, serve } from "../../../src/server/assembly/serve.ts";
import { resolveOptions, type ServerOptions } from "../../../src/server/assembly/options.ts";
import { describeTrust, unprotectedListeners } from "../../../src/server/assembly/security.ts";
import { saveBackup } from "../../../src/embed/backup/mod.ts";
import { restoreBackup } from "../../../src/server/backup/mod.ts";
import { PeerRequest } from "../../../src/proto/generated/raft.ts";
import { encodeHello } from "../../../src/transport/wire/mod.ts";
import { ReferenceClient } from "../etcd/reference_client.ts";
import { HELLO, RawClient, withTransports } from "../../transport/grpc/support.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../../harness/wait.ts";
import { ForeignCa, type Issued } from "../../transport/tls/foreign_pki.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { DashboardReport, ServerRequest } from "../../../src/server/proto/generated/etcd.ts";

const HTTP = "http://127.0.0.1:0";
const HTTPS = "https://127.0.0.1:0";
const SINGLE = { nodeId: 1, clusterId: "shop", members: [{ nodeId: 1, address: HTTP }] };

/** Servers and clients in a temporary directory. */
class Servers {
  readonly log: string[] = [];
  readonly #servers: RunningServer[] = [];
  readonly #clients: EtcdClient[] = [];
  readonly directory: string;
  #files = 0;

  constructor(directory: string) {
    this.directory = directory;
  }

  async serve(options: Partial<ServerOptions>): Promise<RunningServer> {
    const add = (text: string) => void this.log.push(text);
    const server = await serve({
      ...SINGLE,
      data: join(this.directory, `data-${options.nodeId ?? 1}`),
      clientListen: HTTP,
      tickMs: 20,
      logger: { ...SILENT_LOGGER, info: add, warn: add },
      ...options,
    });
    this.#servers.push(server);
    return server;
  }

  client(endpoint: string, given?: EtcdClientTls): EtcdClient {
    // Issued certificates also have a serial number, which is not an option.
    const { ca, certificate, privateKey, serverName } = given ?? {};
    const tls = given && { ca, certificate, privateKey, serverName };
    const client = new EtcdClient({ endpoints: [endpoint], tls, timeoutMs: TIMEOUT_MS });
    this.#clients.push(client);
    return client;
  }

  file(content: string | Uint8Array): string {
    const path = join(this.directory, `file-${++this.#files}`);
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }

  files({ ca, certificate, privateKey }: Issued) {
    const paths = [ca, certificate, privateKey].map((content) => this.file(content));
    return { ca: paths[0], certificate: paths[1], privateKey: paths[2] };
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.#servers.map((server) => server.stop()));
  }
}

function withServers(run: (servers: Servers) => Promise<void>): () => Promise<void> {
  return () =>
    withDirectory((directory) => {
      const servers = new Servers(directory);
      return run(servers).finally(() => servers.close());
    });
}

function statusOf(url: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get(url, { agent: false, headers: { host: "metrics.example" } }, (response) => {
      response.resume().on("end", () => resolve(response.statusCode));
    }).on("error", reject);
  });
}

/** Requests `/livez` over TLS. Returns the version and cipher suite, or "rejected". */
function handshake(url: string, tls: Partial<Issued>, more?: ConnectionOptions): Promise<string> {
  const { ca, certificate: cert, privateKey: key } = tls;
  const port = Number(new URL(url).port);
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, ca, cert, key, ...more }, () => {
      socket.write("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
    });
    socket.on("data", () => {
      resolve(`${socket.getProtocol()} ${socket.getCipher().name}`);
      socket.destroy();
    });
    socket.on("error", () => socket.destroy()).on("close", () => resolve("rejected"));
  });
}

fullTest(
  "serve() serves and advertises http, https, unix and unixs listeners on one member",
  withServers(async (servers) => {
    const issued = new ForeignCa("cfssl").issue({ hosts: ["127.0.0.1", "localhost"] });
    const sockets = ["plain", "secure"].map((name) => join(servers.directory, name));
    const server = await servers.serve({
      clientListen: [HTTP, HTTP, HTTPS, `unix://${sockets[0]}`, `unixs:${sockets[1]}`],
      tls: { trust: "etcd", client: servers.files(issued) },
    });
    assert.equal(new Set(server.clientUrls).size, 5);
    for (const url of server.clientUrls) {
      // Use two concurrent clients, because Unix connections have no address that distinguishes
      // them.
      const clients = [servers.client(url, issued), servers.client(url, issued)];
      await Promise.all(clients.map((client) => client.put("url", url)));
      const { members: [{ clientUrls, peerUrls }] } = await clients[0].memberList();
      assert.deepEqual([clientUrls, peerUrls], [server.clientUrls, server.peerUrls]);
    }
    await server.stop();
    assert.deepEqual(sockets.filter((path) => existsSync(path)), []);
  }),
);

fullTest(
  "a metrics listener serves only metrics and health checks",
  withServers(async (servers) => {
    const server = await servers.serve({ metricsListen: [HTTP] });
    await servers.client(server.clientUrls[0]).put("a", "1");
    const [url] = server.metricsUrls;
    for (const path of ["/metrics", "/health?serializable=true", "/livez", "/readyz"]) {
      assert.equal(await statusOf(url + path), 200, path);
    }
    for (const path of ["/", "/version", "/v3/kv/range"]) {
      assert.equal(await statusOf(url + path), 404, path);
    }
    await assert.rejects(servers.client(url).get("a", { timeoutMs: 500 }));
  }),
);

fullTest(
  "client HTTP listeners serve all HTTP routes, and leave only gRPC to the client listeners",
  withServers(async (servers) => {
    const server = await servers.serve({ clientHttpListen: [HTTP] });
    const [[grpc], [http]] = [server.clientUrls, server.clientHttpUrls];
    const client = servers.client(grpc);
    await client.put("a", "1");
    assert.deepEqual((await client.memberList()).members[0].clientUrls, [grpc]);
    await assert.rejects(servers.client(http).get("a", { timeoutMs: 500 }));
    const range = { method: "POST", body: '{"key":"YQ=="}' };
    for (const path of ["/health", "/readyz", "/metrics", "/version", "/v3/kv/range"]) {
      const statuses: number[] = [];
      for (const url of [http, grpc]) {
        const response = await fetch(url + path, path.startsWith("/v3") ? range : {});
        await response.arrayBuffer();
        statuses.push(response.status);
      }
      assert.deepEqual(statuses, [200, 415], path);
    }
    assert.equal(await statusOf(`${http}/v3/kv/range`), 421, "an unknown host name");
  }),
);

test("client HTTP listeners need the same protection as client listeners", () => {
  const resolve = (address: string) =>
    resolveOptions({ ...SINGLE, data: "unused", clientHttpListen: [address] });
  assert.throws(() => resolve("10.0.0.1:2382"), /requires TLS: clientHttpListen is 10\.0\.0\.1/);
  assert.throws(() => resolve(HTTPS), /clientHttpListen has the TLS address/);
  assert.deepEqual(unprotectedListeners(resolve("http://10.0.0.1:2382")), [
    "client HTTP listener http://10.0.0.1:2382 has no TLS",
  ]);
});

fullTest(
  "serve() replaces a stale socket file, but no live socket or regular file",
  withServers(async (servers) => {
    const [live, stale] = ["live", "stale"].map((name) => join(servers.directory, name));
    const other = createServer((socket) => socket.on("error", () => {}).destroy());
    await new Promise<void>((resolve) => other.listen(live, resolve));
    try {
      linkSync(live, stale);
      await assert.rejects(servers.serve({ clientListen: [HTTP, `unix://${live}`] }), /is in use/);
    } finally {
      await new Promise((resolve) => other.close(resolve));
    }
    const file = servers.file("keep");
    await assert.rejects(servers.serve({ clientListen: `unix://${file}` }), /is not a socket/);
    assert.equal(readFileSync(file, "utf8"), "keep");
    const server = await servers.serve({ clientListen: `unix://${stale}` });
    await servers.client(server.clientUrls[0]).put("a", "1");
  }),
);

/** Starts two members, writes through one and reads from the other. */
async function checkCluster(
  servers: Servers,
  tlsOf: (nodeId: number) => ServerOptions["tls"],
  clientTls: () => EtcdClientTls,
): Promise<void> {
  const members = (await reservePorts(2))
    .map((port, at) => ({ nodeId: at + 1, address: `https://127.0.0.1:${port}` }));
  const running: RunningServer[] = [];
  for (const { nodeId } of members) {
    const clientListen = [HTTPS, HTTPS];
    running.push(await servers.serve({ nodeId, members, clientListen, tls: tlsOf(nodeId) }));
  }
  const [first, second] = running.map(({ clientUrls }) =>
    servers.client(clientUrls[0], clientTls())
  );
  await until("a write succeeds", () => first.put("a", "1").catch(() => false));
  assert.equal((await second.get("a")).count, 1);
  await until("the bound URLs are replicated", async () => {
    const { members } = await first.memberList();
    return members[1].clientUrls.join() === running[1].clientUrls.join();
  });
}

const PROFILES = {
  kubeadm: {
    member: { commonName: "control-plane", hosts: ["control-plane", "localhost", "127.0.0.1"] },
    client: { commonName: "kube-apiserver-etcd-client", only: "client" },
  },
  "cert-manager": {
    member: { hosts: ["*.etcd.default.svc", "localhost", "127.0.0.1"] },
    client: { hosts: ["app.default.svc"], only: "client" },
  },
  cfssl: {
    member: { commonName: "etcd", hosts: ["127.0.0.1"] },
    client: { commonName: "client", hosts: [""], only: "client" },
  },
} as const;

for (const style of ["kubeadm", "cert-manager", "cfssl"] as const) {
  fullTest(
    `a cluster runs on ${style} certificates under etcd's trust model`,
    withServers(async (servers) => {
      const ca = new ForeignCa(style);
      const { member, client } = PROFILES[style];
      await checkCluster(servers, () => ({
        trust: "etcd",
        peer: servers.files(ca.issue(member)),
        peerCertificates: true,
        client: servers.files(ca.issue(member)),
        clientCertificates: true,
      }), () => ca.issue(client));
      const line =
        "TLS trust model etcd: peers need a certificate from the CA for their address; " +
        "clients need a certificate from the CA";
      assert.ok(servers.log.includes(line), servers.log.join("\n"));
    }),
  );
}

fullTest(
  "auto-TLS encrypts both ports with certificates that survive a restart",
  withServers(async (servers) => {
    const tls = { peerAuto: true, clientAuto: true, autoValidityYears: 3 };
    const read = (nodeId: number) =>
      readFileSync(join(servers.directory, `data-${nodeId}/fixtures/client/cert.pem`), "utf8");
    await checkCluster(servers, () => tls, () => ({ ca: read(1) + read(2) }));
    const before = read(1);
    const { validFrom, validTo } = new X509Certificate(before);
    assert.equal(Math.round((Date.parse(validTo) - Date.parse(validFrom)) / 86_400_000), 3 * 365);
    await servers.close();
    await servers.serve({ clientListen: HTTPS, tls });
    assert.equal(read(1), before);
  }),
);

fullTest(
  "under etcd's trust model, a CA requires client certificates but they name no user",
  withServers(async (servers) => {
    const ca = new ForeignCa("cfssl");
    const root = ca.issue({ commonName: "root", hosts: ["127.0.0.1", "*.apps.example"] });
    const tls = {
      trust: "etcd",
      client: servers.files(root),
      clientNames: ["a.apps.example"],
    } as const;
    const server = await servers.serve({ clientListen: HTTPS, tls });
    const [url] = server.clientUrls;
    assert.equal(await handshake(url, { ca: root.ca }), "rejected");
    const other = servers.client(url, ca.issue({ commonName: "root", hosts: ["b.example"] }));
    await assert.rejects(other.get("a"), /client certificate must be for a\.apps\.example/);
    const client = servers.client(url, root);
    await client.auth.addUser("root", undefined);
    await client.auth.addRole("root");
    await client.auth.grantRole("root", "root");
    await client.auth.enable();
    await assert.rejects(client.get("a"), /user name is empty/);
    await server.stop();
    const next = await servers.serve({
      clientListen: HTTPS,
      tls: { ...tls, clientCertificates: true },
    });
    await servers.client(next.clientUrls[0], root).get("a");
  }),
);

fullTest(
  "a client certificate must have one of the allowed common names",
  withServers(async (servers) => {
    const ca = new ForeignCa("cfssl");
    const client = servers.files(ca.issue({ commonName: "server", hosts: ["127.0.0.1"] }));
    const tls = { trust: "etcd", client, clientCommonNames: ["app"] } as const;
    const [url] = (await servers.serve({ clientListen: HTTPS, tls })).clientUrls;
    const get = (commonName: string) =>
      servers.client(url, ca.issue({ commonName, hosts: ["app"] })).get("a");
    await assert.rejects(get("other"), /must have the common name app: it has other/);
    await get("app");
  }),
);

fullTest(
  "a revocation list rejects a client's certificate or its intermediate CA without a restart",
  withServers(async (servers) => {
    const ca = new ForeignCa("cert-manager");
    const [own, a, b] = [1, 2, 3].map(() => ca.issue({ hosts: ["127.0.0.1"] }));
    const crl = servers.file(ca.revoke([a.serialNumber]));
    const tls = { trust: "etcd", client: { ...servers.files(own), crl } } as const;
    const { clientUrls: [url] } = await servers.serve({ clientListen: HTTPS, tls });
    assert.equal(await handshake(url, a), "rejected");
    assert.match(await handshake(url, b), /^TLS/);
    writeFileSync(crl, ca.revoke([ForeignCa.INTERMEDIATE_SERIAL, 999]));
    assert.equal(await handshake(url, b), "rejected");
  }),
);

fullTest(
  "TLS versions and cipher suites are enforced, or else startup fails",
  withServers(async (servers) => {
    const issued = new ForeignCa("cfssl").issue({ hosts: ["127.0.0.1"] });
    const negotiate = async (settings: ServerOptions["tls"], client?: ConnectionOptions) => {
      const tls = { trust: "etcd", client: servers.files(issued), ...settings } as const;
      const server = await servers.serve({ clientListen: HTTPS, tls });
      return await handshake(server.clientUrls[0], issued, client).finally(() => server.stop());
    };
    assert.match(await negotiate({ maxVersion: "TLS1.2" }), /^TLSv1\.2/);
    assert.equal(await negotiate({ minVersion: "TLS1.3" }, { maxVersion: "TLSv1.2" }), "rejected");
    const cipherSuites = ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "TLS_AES_128_GCM_SHA256"];
    assert.match(
      await negotiate({ cipherSuites }, { maxVersion: "TLSv1.2" }).catch(String),
      process.versions.deno ? /Deno cannot disable/ : /^TLSv1\.2 ECDHE-ECDSA-CHACHA20-POLY1305$/,
    );
  }),
);

test("plaintext beyond loopback needs an http:// URL, and is reported", () => {
  const exposed = (options: Partial<ServerOptions>) =>
    unprotectedListeners(resolveOptions({ ...SINGLE, data: "unused", ...options }));
  assert.deepEqual(exposed({ clientListen: [HTTP, "unix:///a"] }), []);
  assert.throws(() => exposed({ clientListen: [HTTP, "0.0.0.0:1"] }), /requires TLS/);
  assert.throws(() => exposed({ members: [{ nodeId: 1, address: "10.0.0.1:1" }] }), /requires TLS/);
  assert.deepEqual(
    exposed({
      members: [{ nodeId: 1, address: "http://10.0.0.1:1" }],
      clientListen: ["http://0.0.0.0:2", "https://0.0.0.0:3"],
      tls: { clientAuto: true },
    }),
    [
      "peer listener http://10.0.0.1:1 has no TLS",
      "client listener http://0.0.0.0:2 has no TLS",
      "client listener https://0.0.0.0:3 requires no certificate",
    ],
  );
});

test("resolveOptions() rejects malformed URLs and TLS settings that would have no effect", () => {
  const files = { certificate: "a", privateKey: "b" };
  const cases: [Partial<ServerOptions>, RegExp][] = [
    [{ clientListen: [] }, /at least one address/],
    [{ clientListen: "ftp://a:1" }, /clientListen must be host:port/],
    [{ clientListen: "http://a:1/path" }, /clientListen must be host:port/],
    [{ clientListen: "unix://" }, /clientListen must be host:port/],
    [{ clientListen: `unix:///${"a".repeat(103)}` }, /at most 103 bytes/],
    [{ metricsListen: [HTTPS] }, /metricsListen has the TLS address .* but no certificate/],
    [{ peerListen: "http://127.0.0.1:1" }, /cannot advertise http:\/\/127\.0\.0\.1:0/],
    [{ tls: { peerAuto: true, peerCertificates: true } }, /requires tls\.peer\.ca/],
    [{ tls: { peer: files, peerCommonNames: ["a"] } }, /requires tls\.peer\.ca/],
    [
      { tls: { peer: { ...files, ca: "c" }, peerCommonNames: ["a"], peerNames: ["a"] } },
      /conflicts/,
    ],
    [{ tls: { client: { ...files, crl: "c" } } }, /crl requires tls\.clientCertificates/],
    [{ tls: { client: files, clientNames: ["a"] } }, /requires tls\.clientCertificates/],
    [{ tls: { autoValidityYears: 0 } }, /autoValidityYears/],
  ];
  for (const [options, message] of cases) {
    assert.throws(() => resolveOptions({ ...SINGLE, data: "unused", ...options }), message);
  }
});

test("the trust line accounts for plaintext listeners", () => {
  const client = { ca: "ca", certificate: "c", privateKey: "k" };
  const line = (...urls: string[]) => describeTrust({ trust: "etcd", client }, "a", [HTTP], urls)!;
  assert.match(line(HTTP), /clients need no certificate$/);
  assert.match(line(HTTP, HTTPS), /clients need a certificate from the CA, except on \S*127/);
});

integrationTest(
  "a non-member gets no report, and cannot stop a member that has data",
  withServers(async (servers) => {
    const server = await servers.serve({});
    const client = servers.client(server.clientUrls[0]);
    await client.put("k", "v");
    const address = new URL(server.peerUrls[0]).host;
    await withTransports(async (start) => {
      const { transport } = await start(9, { cluster: "shop" });
      transport.addNode(1, address);
      const application = ServerRequest.encode({ dashboard: {} });
      const report = transport.request(1, PeerRequest.encode({ application }), TIMEOUT_MS);
      await assert.rejects(report, /node 9 is not a member/);
    });
    const foreign = new RawClient(address);
    try {
      foreign.send(encodeHello({ ...HELLO, clusterId: "shop", identity: "other" }));
      assert.match((await foreign.ended()).details, /its identity is other$/);
    } finally {
      foreign.close();
    }
    await client.put("k", "w");
  }),
);

integrationTest(
  "before the bootstrap, a server reports its status to a member, but no leases",
  withServers(async (servers) => {
    const members = [1, 2, 3].map((nodeId) => ({ nodeId, address: `127.0.0.1:${nodeId}` }));
    const server = await servers.serve({ members, peerListen: HTTP });
    await withTransports(async (start) => {
      const { transport } = await start(2, { cluster: "shop" });
      transport.addNode(1, new URL(server.peerUrls[0]).host);
      const ask = (request: ServerRequest) =>
        transport.request(
          1,
          PeerRequest.encode({ application: ServerRequest.encode(request) }),
          TIMEOUT_MS,
        );
      const report = DashboardReport.decode(await ask({ dashboard: {} }));
      assert.equal(report.nodeId, 1);
      assert.notEqual(report.problem, "");
      assert.equal((await ask({ leases: { queries: [{ id: 1n, renew: true }] } })).length, 0);
      await assert.rejects(ask({}), /unsupported kind of ServerRequest/);
    });
  }),
);

integrationTest(
  "a server names the flag for joining to a node with another cluster ID",
  withServers(async (servers) => {
    const other = new RawClient(new URL((await servers.serve({})).peerUrls[0]).host);
    try {
      other.send(encodeHello({ ...HELLO, clusterId: "other" }));
      assert.match((await other.ended()).details, /--initial-cluster-state existing$/);
    } finally {
      other.close();
    }
  }),
);

fullTest(
  "a JWT survives a restart, but not a second restore under the same cluster ID",
  withServers(async (servers) => {
    const authToken = { signMethod: "HS256", privateKey: "k".repeat(32) };
    const call = async (data: string, method: string, request: object, token?: string) => {
      const server = await servers.serve({ data, clusterId: "restored", authToken });
      await server.ready;
      const client = new ReferenceClient(new URL(server.clientUrls[0]).host, token);
      try {
        return await client.call(method, request);
      } finally {
        client.close();
        await server.stop();
      }
    };
    const original = servers.client((await servers.serve({})).clientUrls[0]);
    const file = join(servers.directory, "backup");
    await original.put("k", "v");
    await saveBackup(original, file);
    const [first, second] = ["first", "second"].map((name) => join(servers.directory, name));
    const root = { name: "root", password: "secret" };
    for (const data of [first, second]) {
      await restoreBackup({ from: file, data, id: 1, cluster: "restored", voters: [1] });
      await call(data, "Auth/UserAdd", root);
      await call(data, "Auth/UserGrantRole", { user: "root", role: "root" });
      await call(data, "Auth/AuthEnable", {});
    }
    const { token } = await call(first, "Auth/Authenticate", root);
    await call(first, "KV/Range", { key: "k" }, token);
    await assert.rejects(call(second, "KV/Range", { key: "k" }, token), {
      text: /invalid auth token/,
    });
  }),
);
