/** Test CAs and certificates. */

import { Buffer } from "node:buffer";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { Certificate } from "pkijs";
import {
  CertificateAuthority,
  type CertificateRequest,
  type KeyPair,
} from "../../../src/server/pki/ca.ts";
import type { Certificates } from "../../../src/transport/tls/mod.ts";

const DAY_MS = 86_400_000;
const AUTHORITY_KEY_IDENTIFIER = "2.5.29.35";

/** Returns the time 24 hours from now. */
export function tomorrow(): Date {
  return new Date(Date.now() + DAY_MS);
}

/** Creates a CA that expires tomorrow. */
export function createTestCa(commonName = "test authority"): Promise<CertificateAuthority> {
  return CertificateAuthority.create({ commonName, notAfter: tomorrow() });
}

/** Issues a certificate for `dnsNames` that expires tomorrow. */
export function issue(
  authority: CertificateAuthority,
  dnsNames: readonly string[],
  changes: Partial<CertificateRequest> = {},
): Promise<KeyPair> {
  return authority.issue({ commonName: "test", dnsNames, notAfter: tomorrow(), ...changes });
}

/** Returns a validity period that ended 24 hours ago. */
export function yesterday(): Pick<CertificateRequest, "notBefore" | "notAfter"> {
  return { notBefore: new Date(Date.now() - 2 * DAY_MS), notAfter: new Date(Date.now() - DAY_MS) };
}

/** Combines a key pair with the CA to trust. */
export function trusting(authority: CertificateAuthority, pair: KeyPair): Certificates {
  return { ca: authority.keyPair.certificate, ...pair };
}

/** Re-signs a CA's certificate with `root`, which makes it an intermediate CA. */
export async function signedBy(
  root: CertificateAuthority,
  { keyPair }: CertificateAuthority,
): Promise<string> {
  const [intermediate, issuer] = [keyPair, root.keyPair].map(({ certificate }) =>
    Certificate.fromBER(new Uint8Array(new X509Certificate(certificate).raw))
  );
  intermediate.issuer = issuer.subject;
  intermediate.extensions = intermediate.extensions!.filter(({ extnID }) =>
    extnID !== AUTHORITY_KEY_IDENTIFIER
  );
  const der = createPrivateKey(root.keyPair.privateKey).export({ type: "pkcs8", format: "der" });
  const curve = { name: "ECDSA", namedCurve: "P-256" };
  await intermediate.sign(
    await crypto.subtle.importKey("pkcs8", new Uint8Array(der), curve, false, ["sign"]),
    "SHA-256",
  );
  return new X509Certificate(Buffer.from(intermediate.toSchema(true).toBER())).toString();
}
