import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  CertificateFiles,
  EtcdClient,
  type EtcdClientTls,
  type EtcdError,
} from "../../../src/server/etcd/mod.ts";
import { createTestCa, issue, signedBy, trusting, yesterday } from "../../transport/tls/support.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { withServer } from "./support.ts";
import { until } from "../../harness/wait.ts";

/** Creates a CA, a server certificate for localhost, and a client certificate. */
async function makeCertificates() {
  const authority = await createTestCa();
  const server = await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.1"] });
  const client = await issue(authority, ["client-alice.test.flaredb"], { clientOnly: true });
  return { authority, ca: authority.keyPair.certificate, server, client };
}

/** Writes a key with a new client and returns `"OK"` or the error code. */
async function put(
  endpoint: string,
  tls: EtcdClientTls | undefined,
  timeoutMs: number,
): Promise<string> {
  const client = new EtcdClient({ endpoints: [endpoint], ...(tls && { tls }) });
  try {
    await client.put("a", "1", { timeoutMs });
    return "OK";
  } catch (error) {
    return (error as EtcdError).code;
  } finally {
    client.close();
  }
}

/** Asserts that a client with these TLS settings can write. */
async function assertAccepted(endpoint: string, tls: EtcdClientTls | undefined): Promise<void> {
  assert.equal(await put(endpoint, tls, 20_000), "OK");
}

/** Asserts that a client with these TLS settings cannot connect. */
async function assertRejected(endpoint: string, tls: EtcdClientTls | undefined): Promise<void> {
  assert.match(await put(endpoint, tls, 1_000), /^(UNAVAILABLE|DEADLINE_EXCEEDED)$/);
}

test("a TLS client that trusts the CA connects by IP address and by host name", async () => {
  const { ca, server } = await makeCertificates();
  await withServer(async ({ address }) => {
    const port = address.slice(address.lastIndexOf(":"));
    await assertAccepted(address, { ca });
    await assertAccepted(`https://${address}`, { ca });
    await assertAccepted(`localhost${port}`, { ca });
    await assertAccepted(address, { ca, serverName: "localhost" });
    await assertAccepted(address, { ca, serverName: "127.0.0.1" });
    await assertRejected(address, { ca, serverName: "127.0.0.2" });
    await assertRejected(address, { ca, serverName: "elsewhere" });
    await assertRejected(`https://${address}`, undefined);
    await assertRejected(address, undefined);
    await assertRejected(`http://${address}`, { ca });
  }, { tls: { certificates: server, clientCertificates: "none" } });
});

test("a client rejects a server certificate with the wrong CA, the wrong address or past expiry", async () => {
  const { authority, ca, server } = await makeCertificates();
  const other = await createTestCa();
  const local = { ipAddresses: ["127.0.0.1"] };
  const wrong = [
    await issue(other, ["localhost"], local),
    await issue(authority, ["localhost"], { ipAddresses: ["127.0.0.2"] }),
    await issue(authority, ["localhost"], { ...local, ...yesterday() }),
  ];
  for (const certificates of wrong) {
    await withServer(async ({ address }) => {
      await assertRejected(address, { ca });
    }, { tls: { certificates, clientCertificates: "none" } });
  }
  await withServer(async ({ address }) => {
    await assertAccepted(address, { ca });
  }, { tls: { certificates: server, clientCertificates: "none" } });
});

test("by default a server requires a valid client certificate from its CA", async () => {
  const { authority, ca, server, client } = await makeCertificates();
  const other = await createTestCa();
  const certificates = trusting(authority, server);
  await withServer(async ({ address }) => {
    await assertAccepted(address, { ca, ...client });
    await assertRejected(address, { ca });
    const wrong = [
      await issue(other, ["client-alice.test.flaredb"]),
      await issue(authority, ["client-alice.test.flaredb"], yesterday()),
    ];
    for (const pair of wrong) await assertRejected(address, { ca, ...pair });
    await assertAccepted(address, { ca, ...client });
  }, { tls: { certificates } });
});

test("client and server trust an intermediate CA without its root", async () => {
  const { authority, server, client } = await makeCertificates();
  const ca = await signedBy(await createTestCa("root"), authority);
  await withServer(async ({ address }) => {
    await assertAccepted(address, { ca, ...client });
    await assertRejected(address, { ca });
    await assertRejected(address, {
      ca,
      ...await issue(await createTestCa(), ["client-alice.test.flaredb"]),
    });
  }, { tls: { certificates: { ca, ...server } } });
});

test("the error for a missing client certificate says that one is required", async () => {
  const { authority, ca, server } = await makeCertificates();
  await withServer(async ({ address }) => {
    const client = new EtcdClient({ endpoints: [address], tls: { ca } });
    const rejection = client.put("a", "1", { timeoutMs: 1_000 });
    await assert.rejects(rejection, /the server requires a client certificate/);
    client.close();
  }, { tls: { certificates: trusting(authority, server) } });
});

test("a server accepts only its cluster's client names, or those in clientNames", async () => {
  const { authority, ca, server, client } = await makeCertificates();
  const certificates = trusting(authority, server);
  const names = [
    "client-alice.bakery.flaredb",
    "node-1.test.flaredb",
    "ops.example",
    "a.b.example",
  ];
  const [stranger, node, ops, deep] = await Promise.all(
    names.map((name) => issue(authority, [name])),
  );
  const named = await issue(authority, [], { commonName: "client-alice.test.flaredb" });
  await withServer(async ({ address }) => {
    await assertAccepted(address, { ca, ...client });
    for (const pair of [stranger, node, ops, named]) {
      assert.equal(await put(address, { ca, ...pair }, 20_000), "UNAUTHENTICATED");
    }
  }, { tls: { certificates } });
  await withServer(async ({ address }) => {
    await assertAccepted(address, { ca, ...ops });
    for (const pair of [client, deep]) {
      assert.equal(await put(address, { ca, ...pair }, 20_000), "UNAUTHENTICATED");
    }
  }, { tls: { certificates, clientNames: ["*.example"] } });
});

test("a client certificate is never accepted as a server certificate", async () => {
  const { authority, ca, client } = await makeCertificates();
  const commonName = "localhost";
  const named = await issue(authority, [], { commonName });
  const local = { commonName, ipAddresses: ["127.0.0.1"] };
  for (
    const certificates of [
      client,
      named,
      await issue(authority, [commonName], { ...local, clientOnly: true }),
    ]
  ) {
    await withServer(async ({ address }) => {
      await assertRejected(address, { ca, serverName: "localhost" });
    }, { tls: { certificates, clientCertificates: "none" } });
  }
});

test("a server reloads changed certificate files", () =>
  withDirectory(async (directory) => {
    const { authority, ca, server } = await makeCertificates();
    const paths = { certificate: join(directory, "c.pem"), privateKey: join(directory, "k.pem") };
    const write = (pair: typeof server) => {
      writeFileSync(paths.certificate, pair.certificate);
      writeFileSync(paths.privateKey, pair.privateKey);
    };
    write(server);
    const certificates = new CertificateFiles({ ...paths, pollMs: 10 });
    let changes = 0;
    certificates.subscribe(() => changes++);
    try {
      await withServer(async ({ address }) => {
        await assertAccepted(address, { ca });
        await assertRejected(address, { ca, serverName: "renewed" });
        write(await issue(authority, ["renewed"]));
        await until("the change", () => changes === 1);
        await assertAccepted(address, { ca, serverName: "renewed" });
        await assertRejected(address, { ca });
      }, { tls: { certificates, clientCertificates: "none" } });
    } finally {
      certificates.close();
    }
  }));
