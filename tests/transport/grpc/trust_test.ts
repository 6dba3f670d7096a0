/** Tests of peer listeners and trust models, with real TLS handshakes. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { CertificateFiles, certificateSource } from "../../../src/transport/tls/mod.ts";
import { endpointsOf } from "../../../src/base/address.ts";
import { GrpcTransport, type TlsOptions } from "../../../src/transport/grpc/mod.ts";
import { peerCertificate } from "../../../src/transport/grpc/server.ts";
import { PeerTrust } from "../../../src/transport/grpc/trust.ts";
import { TIMEOUT_MS, until } from "../../harness/wait.ts";
import { ForeignCa, type Issued, type Profile } from "../tls/foreign_pki.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { withTransports } from "./support.ts";

const ca = new ForeignCa("cfssl");
const LOCAL = ca.issue({ commonName: "peer", hosts: ["127.0.0.1"] });
const ELSEWHERE = ca.issue({ commonName: "peer", hosts: ["10.9.9.9"] });

function etcd(certificates: TlsOptions["certificates"], more?: Partial<TlsOptions>): TlsOptions {
  return { certificates, trust: "etcd", ...more };
}

/**
 * Sends a request from node 1 to node 2 once for each endpoint of node 2. Returns "ok" at the first
 * success, or else the last error and node 2's warnings.
 */
async function dial(
  caller: TlsOptions | undefined,
  callee: TlsOptions | undefined,
  { listen = ["127.0.0.1:0"], address = (bound: readonly string[]) => bound[0] } = {},
): Promise<string> {
  const warnings: string[] = [];
  const logger = { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) };
  const [from, to] = [caller, callee].map((tls, at) =>
    new GrpcTransport({
      cluster: "shop",
      id: at + 1,
      ...(at === 0 ? { listen: "127.0.0.1:0" } : { listen, logger }),
      ...(tls === undefined ? { insecure: true } : { tls }),
    })
  );
  try {
    await to.start({ receive() {}, unreachable() {}, respond: (_, body) => Promise.resolve(body) });
    const target = address(to.addresses());
    from.addNode(2, target);
    let failure = "";
    for (const _ of target.split(",")) {
      failure = await from.request(2, Uint8Array.of(1), TIMEOUT_MS).then(() => "", String);
      if (failure === "") return "ok";
    }
    return [failure, ...warnings].join("\n");
  } finally {
    await Promise.all([from.close(), to.close()]);
  }
}

test("etcd trust requires a certificate from the CA on both sides", async () => {
  const foreign: Issued = new ForeignCa("cfssl").issue({ commonName: "a", hosts: ["127.0.0.1"] });
  assert.equal(await dial(etcd(LOCAL), etcd(LOCAL)), "ok");
  assert.notEqual(await dial(etcd({ ...foreign, ca: LOCAL.ca }), etcd(LOCAL)), "ok");
  assert.notEqual(await dial(etcd(LOCAL), etcd({ ...foreign, ca: LOCAL.ca })), "ok");
  assert.notEqual(await dial({ certificates: LOCAL, trust: "none" }, etcd(LOCAL)), "ok");
  assert.notEqual(await dial(undefined, etcd(LOCAL)), "ok");
});

test("etcd trust requires the dialed host in the callee's certificate", async () => {
  assert.match(await dial(etcd(LOCAL), etcd(ELSEWHERE)), /must be for 127\.0\.0\.1: it is for/);
});

test("etcd trust requires the source address in the caller's certificate", async () => {
  assert.match(await dial(etcd(ELSEWHERE), etcd(LOCAL)), /for its source address 127\.0\.0\.1/);
  assert.equal(await dial(etcd(ELSEWHERE), etcd(LOCAL, { skipAddressCheck: true })), "ok");
  for (const hosts of [[], ["localhost"]]) {
    assert.equal(await dial(etcd(ca.issue({ commonName: "a", hosts })), etcd(LOCAL)), "ok");
  }
});

test("etcd trust applies allow lists in both directions", async () => {
  const named = ca.issue({ commonName: "other", hosts: ["127.0.0.1", "*.etcd.svc"] });
  for (const allowed of [{ commonNames: ["x", "other"] }, { hostNames: ["x", "a.etcd.svc"] }]) {
    assert.equal(await dial(etcd(named, { allowed }), etcd(named, { allowed })), "ok");
    assert.match(await dial(etcd(LOCAL), etcd(named, { allowed })), /its certificate must .* x or/);
    assert.match(await dial(etcd(named, { allowed }), etcd(LOCAL)), /its certificate must .* x or/);
  }
});

test("a node dials with its separate client certificate", async () => {
  const server = ca.issue({ commonName: "server", hosts: ["127.0.0.1"], only: "server" });
  const dialCertificates = ca.issue({ commonName: "client", only: "client" });
  assert.notEqual(await dial(etcd(server), etcd(server)), "ok");
  assert.equal(await dial(etcd(server, { dialCertificates }), etcd(server)), "ok");
});

test("a revoked peer is rejected in both directions", async () => {
  const revoked = ca.issue({ commonName: "peer", hosts: ["127.0.0.1"] });
  const isRevoked = (serial: string) => parseInt(serial, 16) === revoked.serialNumber;
  const strict = etcd({ ...certificateSource(LOCAL), isRevoked });
  assert.equal(await dial(strict, strict), "ok");
  assert.match(await dial(etcd(revoked), strict), /rejected this node: its certificate is revoked/);
  assert.match(await dial(strict, etcd(revoked)), /its certificate is revoked/);
});

test("a revocation closes the open connections in both directions", () =>
  withDirectory((directory) =>
    withTransports(async (start) => {
      const write = (name: string, content: string | Uint8Array) => {
        writeFileSync(join(directory, name), content);
        return join(directory, name);
      };
      const files = new CertificateFiles({
        ca: write("ca", LOCAL.ca),
        certificate: write("certificate", LOCAL.certificate),
        privateKey: write("key", LOCAL.privateKey),
        crl: write("crl", ca.revoke([])),
        pollMs: 10,
      });
      try {
        const [revoked, kept] = [2, 3].map(() => ca.issue({ hosts: ["127.0.0.1"] }));
        const nodes = [];
        for (const source of [files, revoked, kept]) {
          const { transport } = await start(nodes.length + 1, { tls: etcd(source) });
          transport.identify("a".repeat(32));
          nodes.push(transport);
        }
        const [first, second, third] = nodes;
        for (const [nodeId, other] of [[2, second], [3, third]] as const) {
          first.addNode(nodeId, other.addresses()[0]);
          other.addNode(1, first.addresses()[0]);
        }
        const counts = (name: "connectionsOpened" | "connectionsLost") =>
          [first, second, third].map((transport) => transport.counters()[name]).join();
        await until("all streams", () => counts("connectionsOpened") === "2,1,1");
        write("crl", ca.revoke([revoked.serialNumber]));
        await until("the end of node 2's streams", () => counts("connectionsLost") === "1,1,0");
        await assert.rejects(first.request(2, Uint8Array.of(1), TIMEOUT_MS), /is revoked/);
        await assert.rejects(second.request(1, Uint8Array.of(1), TIMEOUT_MS), /is revoked/);
        assert.equal(counts("connectionsOpened"), "2,1,1");
      } finally {
        files.close();
      }
    })
  ));

test("a failed request names the fault of a certificate, and the listener logs it", async () => {
  const issue = (profile: Profile, issuer = ca) => ({
    ...issuer.issue({ commonName: "a", hosts: ["127.0.0.1"], ...profile }),
    ca: LOCAL.ca,
  });
  const day = (days: number) => new Date(Date.now() + days * 86_400_000);
  const expired = issue({ validity: [day(-2), day(-1)] });
  const early = issue({ validity: [day(1), day(2)] });
  const foreign = issue({}, new ForeignCa("kubeadm"));
  const callers: [Issued, RegExp][] = [
    [issue({ only: "server" }), /this node's certificate lacks the extended key usage clientAuth/],
    [expired, /this node's certificate has expired/],
    [early, /this node's certificate is not yet valid/],
    [foreign, /may not trust this node's CA/],
    [ELSEWHERE, /rejected this node: .* source address 127\.0\.0\.1: it is for .*10\.9\.9\.9/],
  ];
  for (const [certificates, cause] of callers) {
    const [failure, warning] = (await dial(etcd(certificates), etcd(LOCAL))).split("\n");
    assert.match(failure, cause);
    assert.match(warning, /^rejected peer traffic from 127\.0\.0\.1: its certificate/);
  }
  const callees: [Issued, RegExp][] = [
    [
      issue({ only: "client" }),
      /(unsuitable|unsupported) certificate purpose|key usage serverAuth/,
    ],
    [expired, /certificate has expired/],
    [early, /certificate is not yet valid/],
    [foreign, /issuer certificate|not from a trusted CA/],
  ];
  for (const [certificates, cause] of callees) {
    assert.match((await dial(etcd(LOCAL), etcd(certificates))).split("\n")[0], cause);
  }
});

test("a failed request names a TLS mismatch, a closed port and a missing socket", async () => {
  assert.match(
    await dial(undefined, etcd(LOCAL)),
    /restarting, or may require TLS\n.*: it does not use TLS/,
  );
  assert.match(await dial(etcd(LOCAL), undefined), /may not use TLS\n/);
  const to = (address: string) => dial(undefined, undefined, { address: () => address });
  // A timestamp would make each failure look new to the log of a waiting node.
  assert.match(await to("127.0.0.1:1"), /ECONNREFUSED 127\.0\.0\.1:1$/);
  assert.match(await to("unix:///missing/socket"), /ENOENT \/missing\/socket$/);
});

test("peers without a common TLS version do not connect", async () => {
  const old = etcd(LOCAL, { protocol: { maxVersion: "TLS1.2" } });
  const recent = etcd(LOCAL, { protocol: { minVersion: "TLS1.3" } });
  assert.equal(await dial(old, etcd(LOCAL)), "ok");
  assert.notEqual(await dial(old, recent), "ok");
  assert.notEqual(await dial(recent, old), "ok");
});

test("the default trust model rejects certificates without a node name, and allow lists", () => {
  const open = (tls: TlsOptions) => () =>
    new GrpcTransport({ cluster: "shop", id: 1, listen: "127.0.0.1:0", tls });
  assert.throws(open({ certificates: LOCAL }), /must carry the name node-1\.shop\.flaredb/);
  assert.throws(open({ certificates: LOCAL, allowed: { commonNames: ["a"] } }), /etcd trust model/);
});

test("plaintext beside TLS requires allowPlaintext, to listen and to dial", async () => {
  const listen = ["https://127.0.0.1:0", "http://127.0.0.1:0"];
  const mixed = etcd(LOCAL, { allowPlaintext: true });
  const second = { listen, address: (bound: readonly string[]) => bound[1] };
  await assert.rejects(dial(undefined, etcd(LOCAL), second), /is plaintext although TLS/);
  assert.equal(await dial(undefined, mixed, second), "ok");
  assert.equal(await dial(mixed, mixed, second), "ok");
  assert.equal(await dial(mixed, mixed, { listen }), "ok");
  assert.notEqual(await dial(etcd(LOCAL), mixed, second), "ok");
});

test("a plaintext node reports a peer with TLS as a risk to the quorum", async () => {
  assert.match(await dial(etcd(LOCAL), undefined), /it uses TLS, but .*quorum/);
});

test("a call that outlives its TLS connection is rejected, also beside a plaintext listener", () => {
  const certificate = peerCertificate({
    getAuthContext() {
      throw new TypeError("the socket has no certificate");
    },
  });
  const certificates = ca.issue({ commonName: "a", hosts: ["node-a.shop.flaredb"] });
  const names = { cluster: "shop", members: () => [] };
  const listen = endpointsOf("http://127.0.0.1:0");
  const trust = new PeerTrust({ certificates, names, allowPlaintext: true }, "shop", 1, listen);
  assert.match(trust.nameRejection(2, certificate)!, /connection has closed/);
  assert.equal(trust.mayClaim("a", certificate), false);
});

test("peers connect over Unix sockets, and try the next URL after a failure", () =>
  withDirectory(async (directory) => {
    const tls = etcd(ca.issue({ commonName: "peer", hosts: ["localhost"] }));
    for (const [scheme, options] of [["unix", undefined], ["unixs", tls]] as const) {
      const listen = [`${scheme}://${join(directory, scheme)}`];
      const address = ([bound]: readonly string[]) => `${bound}-missing,${bound}`;
      assert.equal(await dial(options, options, { listen, address }), "ok");
    }
  }));
