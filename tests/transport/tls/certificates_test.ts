import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { CertificateAuthority } from "../../../src/server/pki/ca.ts";
import {
  certificateHasName,
  checkCertificates,
  nodeCertificateName,
  serverContext,
} from "../../../src/transport/tls/mod.ts";
import { createTestCa, issue, tomorrow, trusting, yesterday } from "./support.ts";

const der = (pem: string): Uint8Array => new X509Certificate(pem).raw;

test("a CA issues certificates with the requested names, addresses and validity", async () => {
  const authority = await createTestCa();
  const notAfter = new Date("2061-02-03T04:05:06Z");
  const { certificate } = await issue(authority, ["node-1.shop.flaredb", "localhost"], {
    ipAddresses: [
      "127.0.0.1",
      "::1",
      "::5.6.7.8",
      "fe80::1:2",
      "2001:db8:0:1:2:3:4:5",
      "::ffff:1.2.3.4",
    ],
    notAfter,
  });
  const read = new X509Certificate(certificate);
  const own = new X509Certificate(authority.keyPair.certificate);
  assert.equal(read.verify(own.publicKey), true);
  assert.equal(own.ca, true);
  assert.equal(read.ca, false);
  assert.equal(new Date(read.validTo).toJSON(), notAfter.toJSON());
  for (const name of ["node-1.shop.flaredb", "localhost"]) {
    assert.equal(certificateHasName(read.raw, name), true);
  }
  const addresses = ["127.0.0.1", "::1", "fe80::1:2", "2001:db8:0:1:2:3:4:5", "::ffff:102:304"];
  for (const address of addresses) assert.notEqual(read.checkIP(address), undefined, address);
  assert.notEqual(read.checkIP("::506:708"), undefined);
  assert.equal(read.checkIP("127.0.0.2"), undefined);
});

test("a reopened CA signs with its original key", async () => {
  const original = await createTestCa();
  const opened = await CertificateAuthority.open(original.keyPair);
  const { certificate } = await issue(opened, ["a"]);
  const own = new X509Certificate(original.keyPair.certificate);
  assert.equal(new X509Certificate(certificate).verify(own.publicKey), true);
  const broken = { ...original.keyPair, privateKey: "no key" };
  await assert.rejects(CertificateAuthority.open(broken), { code: "CERTIFICATE" });
});

test("a CA rejects invalid names, addresses and validity periods", async () => {
  const authority = await createTestCa();
  const invalid = { code: "INVALID_CONFIG" };
  await assert.rejects(issue(authority, ["a b"]), invalid);
  await assert.rejects(issue(authority, ["a, DNS:b"]), invalid);
  await assert.rejects(issue(authority, [], { ipAddresses: ["1.2.3"] }), invalid);
  await assert.rejects(issue(authority, [], { commonName: "" }), invalid);
  await assert.rejects(issue(authority, [], { commonName: "x".repeat(65) }), invalid);
  await assert.rejects(
    issue(authority, [], { notBefore: tomorrow(), notAfter: new Date() }),
    invalid,
  );
  await issue(authority, [], { commonName: "x".repeat(64) });
});

test("certificateHasName() requires an exact subject alternative name", async () => {
  const authority = await createTestCa();
  const name = nodeCertificateName("shop", 12);
  assert.equal(name, "node-12.shop.flaredb");
  const exact = await issue(authority, ["other", name]);
  assert.equal(certificateHasName(der(exact.certificate), name), true);
  assert.equal(certificateHasName(der(exact.certificate), "node-1.shop.flaredb"), false);
  const wildcard = await issue(authority, ["*.shop.flaredb"]);
  assert.equal(certificateHasName(der(wildcard.certificate), name), false);
  const commonName = await issue(authority, ["other"], { commonName: name });
  assert.equal(certificateHasName(der(commonName.certificate), name), false);
  const none = await issue(authority, [], { commonName: name });
  assert.equal(certificateHasName(der(none.certificate), name), false);
});

test("nodeCertificateName() rejects a cluster ID that is not valid in a DNS name", () => {
  assert.equal(nodeCertificateName("a.b_c-1", 1), "node-1.a.b_c-1.flaredb");
  assert.equal(nodeCertificateName("x".repeat(63), 1).length, 78);
  for (const id of ["x".repeat(64), "a b", "a..b", ".a", "é", "a/b", "*", "-a", "a,b", "Shop"]) {
    assert.throws(() => nodeCertificateName(id, 1), { code: "INVALID_CONFIG" }, id);
  }
});

test("checkCertificates() rejects malformed PEM and mismatched keys", async () => {
  const authority = await createTestCa();
  const pair = await issue(authority, ["a"]);
  const other = await issue(authority, ["b"]);
  const good = trusting(authority, pair);
  checkCertificates(good);
  checkCertificates({ ...good, ca: new TextEncoder().encode(good.ca as string) });
  checkCertificates(trusting(authority, await issue(authority, ["a"], yesterday())));
  const { certificate, privateKey } = pair;
  const rejected = { code: "CERTIFICATE" };
  for (
    const wrong of [
      { privateKey: other.privateKey },
      { privateKey: privateKey.slice(0, -40) },
      { privateKey: "" },
      { certificate: certificate.slice(0, -40) },
      { certificate: certificate + certificate.slice(0, 100) },
      { certificate: "" },
      { ca: certificate.slice(0, 100) },
      { ca: "" },
      { ca: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n" },
    ]
  ) assert.throws(() => checkCertificates({ ...good, ...wrong }), rejected, JSON.stringify(wrong));
});

test("requiring client certificates needs a CA", async () => {
  const pair = await issue(await createTestCa(), ["a"]);
  serverContext(pair, "none");
  assert.throws(() => serverContext(pair, "required"), { code: "CERTIFICATE" });
});
