/** Tests of etcd's name checks and of revocation lists. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { Buffer } from "node:buffer";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { RevocationFile } from "../../../src/transport/tls/crl.ts";
import {
  certificateIsForHost,
  protocolOptions,
  sourceRejection,
} from "../../../src/transport/tls/mod.ts";
import { LookupCache } from "../../../src/transport/grpc/resolver.ts";
import { fullTest } from "../../harness/tiers.ts";
import { ForeignCa, pem } from "./foreign_pki.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

const ca = new ForeignCa("cfssl");

function certificateFor(...hosts: string[]): Buffer {
  return Buffer.from(ca.issue({ commonName: "cn.example", hosts }).certificate);
}

test("certificateIsForHost() ignores case and matches a wildcard to exactly one label", () => {
  const certificate = certificateFor("*.etcd.svc", "Db1.Example", "d*.partial.example");
  for (const host of ["a.etcd.svc", "A.ETCD.svc", "db1.example", "DB1.example."]) {
    assert.ok(certificateIsForHost(certificate, host), host);
  }
  for (const host of ["etcd.svc", "a.b.etcd.svc", "cn.example", "db.partial.example", "10.0.0.1"]) {
    assert.ok(!certificateIsForHost(certificate, host), host);
  }
});

test("sourceRejection() accepts an IP SAN, a forward or a reverse DNS match, or no SANs", async () => {
  const resolver = {
    addresses: new LookupCache((name) =>
      name === "db1.example" ? Promise.resolve(["10.0.0.1"]) : Promise.reject(new Error("none"))
    ),
    names: new LookupCache((address) =>
      address === "10.0.0.2"
        ? Promise.resolve(["a.b.etcd.svc."])
        : Promise.reject(new Error("none"))
    ),
  };
  const cases: [string[], string, boolean][] = [
    [[], "10.0.0.9", true],
    [["10.0.0.1"], "::ffff:10.0.0.1", true],
    [["10.0.0.1"], "10.0.0.2", false],
    [["10.0.0.5", "gone.example", "db1.example"], "10.0.0.1", true],
    [["db1.example"], "10.0.0.2", false],
    [["*.etcd.svc"], "10.0.0.2", true],
    [["a.b.etcd.svc"], "10.0.0.2", true],
    [["*.tcd.svc"], "10.0.0.2", false],
    [["*.etcd.svc"], "10.0.0.3", false],
  ];
  for (const [hosts, address, isAccepted] of cases) {
    const rejection = await sourceRejection(certificateFor(...hosts), address, resolver);
    assert.equal(rejection === undefined, isAccepted, `${hosts} from ${address}`);
  }
});

test("sourceRejection() uses the last good answer while lookups fail or hang", async () => {
  for (
    const [host, before, after] of [["db1.example", "10.0.0.1", "10.0.0.2"], [
      "*.svc",
      "a.svc",
      "a.other",
    ]]
  ) {
    let answer = (): Promise<string[]> => Promise.resolve([before]);
    const resolver = {
      addresses: new LookupCache(() => answer()),
      names: new LookupCache(() => answer()),
    };
    const certificate = certificateFor(host);
    const isAccepted = async () =>
      await sourceRejection(certificate, "10.0.0.1", resolver) === undefined;
    assert.ok(await isAccepted());
    answer = () => Promise.reject(new Error("SERVFAIL"));
    assert.ok(await isAccepted());
    answer = () => Promise.resolve([after]);
    assert.ok(!await isAccepted());
    answer = () => Promise.resolve([before]);
    assert.ok(await isAccepted());
    answer = () => new Promise(() => {});
    assert.ok(await isAccepted());
  }
});

test("RevocationFile follows its file, and keeps the old list if the new one is invalid", () =>
  withDirectory((directory) => {
    const path = join(directory, "crl");
    assert.throws(() => new RevocationFile(path, SILENT_LOGGER), { code: "CERTIFICATE" });
    writeFileSync(path, new X509Certificate(ca.issue({}).certificate).raw);
    assert.throws(() => new RevocationFile(path, SILENT_LOGGER), /it is not a CRL/);
    writeFileSync(path, ca.revoke([0x80]));
    const list = new RevocationFile(path, SILENT_LOGGER);
    assert.deepEqual([list.has("80"), list.has("81")], [true, false]);
    writeFileSync(path, pem("X509 CRL", ca.revoke([])) + pem("X509 CRL", ca.revoke([0x81])));
    assert.deepEqual([list.has("80"), list.has("81")], [false, true]);
    writeFileSync(path, "truncated");
    assert.ok(list.has("81"));
    assert.throws(() => new RevocationFile(path, SILENT_LOGGER), { code: "CERTIFICATE" });
    rmSync(path);
    assert.ok(list.has("81"));
    return Promise.resolve();
  }));

fullTest("RevocationFile reads a list of 5,000 certificates", () =>
  withDirectory((directory) => {
    const path = join(directory, "crl");
    writeFileSync(path, ca.revoke(Array.from({ length: 5_000 }, (_, at) => at + 1)));
    assert.ok(new RevocationFile(path, SILENT_LOGGER).has((5_000).toString(16)));
    return Promise.resolve();
  }));

test("protocolOptions() rejects unknown names and contradictions", () => {
  const suite = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
  const cases = [
    [{ minVersion: "TLS1.1" as "TLS1.2" }, /must be TLS1.2 or TLS1.3/],
    [{ minVersion: "TLS1.3", maxVersion: "TLS1.2" }, /is above the maximum/],
    [{ minVersion: "TLS1.3", cipherSuites: [suite] }, /cannot be configured with TLS1.3 only/],
    [{ cipherSuites: [suite, "AES128-SHA"] }, /unknown cipher suite "AES128-SHA"/],
    [{ cipherSuites: ["TLS_AES_128_GCM_SHA256"] }, /no TLS1.2 cipher suite/],
  ] as const;
  for (const [protocol, message] of cases) assert.throws(() => protocolOptions(protocol), message);
});
