/** Certificates for tests: authorities, and what they sign. */

import { Buffer } from "node:buffer";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Certificate } from "pkijs";
import { CertificateAuthority, type CertificateRequest, type KeyPair } from "../../src/tls/ca.ts";
import type { Certificates } from "../../src/tls/mod.ts";

const DAY_MS = 86_400_000;
const AUTHORITY_KEY_IDENTIFIER = "2.5.29.35";

/** Tomorrow. */
export function tomorrow(): Date {
  return new Date(Date.now() + DAY_MS);
}

/** A new authority that holds until tomorrow. */
export function newAuthority(commonName = "test authority"): Promise<CertificateAuthority> {
  return CertificateAuthority.create({ commonName, notAfter: tomorrow() });
}

/** A certificate that holds until tomorrow for these names. */
export function issue(
  authority: CertificateAuthority,
  dnsNames: readonly string[],
  changes: Partial<CertificateRequest> = {},
): Promise<KeyPair> {
  return authority.issue({ commonName: "test", dnsNames, notAfter: tomorrow(), ...changes });
}

/** When a certificate held that has expired: all of yesterday. */
export function yesterday(): Pick<CertificateRequest, "notBefore" | "notAfter"> {
  return { notBefore: new Date(Date.now() - 2 * DAY_MS), notAfter: new Date(Date.now() - DAY_MS) };
}

/** A certificate together with the authority that checks those of others. */
export function trusting(authority: CertificateAuthority, pair: KeyPair): Certificates {
  return { ca: authority.keyPair.certificate, ...pair };
}

/** The certificate of an authority, signed by another one, whose own is needed nowhere. */
export async function signedBy(
  root: CertificateAuthority,
  { keyPair }: CertificateAuthority,
): Promise<string> {
  const [made, issuer] = [keyPair, root.keyPair].map(({ certificate }) =>
    Certificate.fromBER(new Uint8Array(new X509Certificate(certificate).raw))
  );
  made.issuer = issuer.subject;
  made.extensions = made.extensions!.filter(({ extnID }) => extnID !== AUTHORITY_KEY_IDENTIFIER);
  const der = createPrivateKey(root.keyPair.privateKey).export({ type: "pkcs8", format: "der" });
  const curve = { name: "ECDSA", namedCurve: "P-256" };
  await made.sign(
    await crypto.subtle.importKey("pkcs8", new Uint8Array(der), curve, false, ["sign"]),
    "SHA-256",
  );
  return new X509Certificate(Buffer.from(made.toSchema(true).toBER())).toString();
}

/** Runs a test with a folder that is removed afterwards. */
export async function withDirectory<T>(run: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "flaredb-tls-"));
  try {
    return await run(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
