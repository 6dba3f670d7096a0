import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import {
  certificateCommonName,
  certificateDnsNames,
} from "../../../src/transport/tls/node_name.ts";
import { ForeignCa, type Profile } from "./foreign_pki.ts";

const CA = new ForeignCa("cfssl");
const issue = (profile: Profile) => new X509Certificate(CA.issue(profile).certificate).raw;

test("a common name is read exactly, whatever characters it has", () => {
  for (const commonName of ["ann", "Doe, Ann", "a+b=c", "a\\b", "two\nlines", " zoë "]) {
    assert.equal(certificateCommonName(issue({ commonName, unit: "sales" })), commonName);
  }
});

test("no other field of the subject is a common name", () => {
  assert.equal(certificateCommonName(issue({ unit: "sales", hosts: ["a.test"] })), undefined);
  assert.equal(certificateCommonName(issue({ hosts: ["a.test"] })), undefined);
});

test("DNS names are read exactly, without other kinds of names", () => {
  const hosts = ["a.test", "127.0.0.1", "one, two"];
  assert.deepEqual(certificateDnsNames(issue({ hosts })), ["a.test", "one, two"]);
  assert.deepEqual(certificateDnsNames(issue({ commonName: "a.test" })), []);
});
