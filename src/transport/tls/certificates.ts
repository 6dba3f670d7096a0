/**
 * PEM certificates for peer and client connections: types, validation and server TLS context.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createPrivateKey, X509Certificate } from "node:crypto";
import process from "node:process";
import type {
  DetailedPeerCertificate,
  PeerCertificate,
  SecureContextOptions,
  TLSSocket,
} from "node:tls";
import { errorMessage } from "../../base/error_message.ts";
import { CertificateError } from "./errors.ts";
import { protocolOptions, type TlsProtocol } from "./protocol.ts";

/** Whether a server requires client certificates. */
export type ClientCertificates = "required" | "none";

/** TLS credentials and trusted CAs in PEM, as strings or bytes. */
export interface Certificates {
  /** One or more CA certificates used to verify the remote side. */
  readonly ca?: string | Uint8Array;
  /** The local certificate, followed by any intermediate certificates. */
  readonly certificate: string | Uint8Array;
  /** The private key of the certificate, without a passphrase. */
  readonly privateKey: string | Uint8Array;
}

/** A provider of certificates that can be rotated. New connections use the current certificates. */
export interface CertificateSource {
  /** The certificates to use for the next connection. */
  current(): Certificates;
  /** Calls `listener` after each rotation or revocation. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void;
  /**
   * Whether the remote certificate with this hexadecimal serial number is revoked.
   *
   * @default no revocation check
   */
  readonly isRevoked?: ((serialNumber: string) => boolean) | undefined;
}

/** Whether a remote certificate or one of its intermediate CAs is revoked. */
export function isRevoked(leaf: PeerCertificate, source: CertificateSource): boolean {
  if (source.isRevoked === undefined) return false;
  const seen = new Set<string>();
  let link: Partial<DetailedPeerCertificate> | undefined = leaf;
  for (; link?.raw !== undefined; link = link.issuerCertificate) {
    const { fingerprint256, serialNumber, subject, issuer } = new X509Certificate(link.raw);
    const isRoot = link !== leaf && subject === issuer;
    if (isRoot || seen.has(fingerprint256)) break;
    if (source.isRevoked(serialNumber)) return true;
    seen.add(fingerprint256);
  }
  return false;
}

/** Destroys an established connection if its remote certificate is revoked later. */
export function closeWhenRevoked(socket: TLSSocket, source: CertificateSource): void {
  if (source.isRevoked === undefined) return;
  const remote = socket.getPeerCertificate(true);
  socket.once("close", source.subscribe(() => isRevoked(remote, source) && socket.destroy()));
}

/** Wraps static certificates in a `CertificateSource`. Returns a source unchanged. */
export function certificateSource(given: Certificates | CertificateSource): CertificateSource {
  if ("current" in given) return given;
  return { current: () => given, subscribe: () => () => {} };
}

/** Converts PEM text or bytes to a `Buffer`. */
export function pemBytes(pem: string | Uint8Array): Buffer {
  return typeof pem === "string" ? Buffer.from(pem) : Buffer.from(pem);
}

/**
 * Checks that all certificates parse and that the private key matches, which not every runtime does
 * at startup. Validity periods are left to the TLS handshake, so that a CA can be installed before
 * it becomes valid.
 *
 * @throws CertificateError naming the invalid certificate or key.
 */
export function checkCertificates({ ca, certificate, privateKey }: Certificates): void {
  if (ca !== undefined) readCertificates("the CA certificate", ca);
  const [own] = readCertificates("the certificate", certificate);
  let key: ReturnType<typeof createPrivateKey>;
  try {
    key = createPrivateKey(pemBytes(privateKey));
  } catch (cause) {
    throw new CertificateError(`the private key cannot be read: ${errorMessage(cause)}`, { cause });
  }
  if (!own.checkPrivateKey(key)) {
    throw new CertificateError("the private key does not match the certificate");
  }
}

/**
 * Returns the secure context options for a TLS server.
 *
 * @throws CertificateError if the certificates are invalid, or if client certificates are required
 * without a CA.
 * @throws ConfigError if `protocol` cannot be enforced.
 */
export function serverContext(
  certificates: Certificates,
  clients: ClientCertificates,
  protocol?: TlsProtocol,
): SecureContextOptions {
  if (clients === "required" && certificates.ca === undefined) {
    throw new CertificateError("a CA certificate is required to verify client certificates");
  }
  checkCertificates(certificates);
  return {
    // Deno's TLS server always needs `ca`, although it is only used to verify client certificates.
    ca: clientTrustAnchors(certificates.ca ?? certificates.certificate),
    allowPartialTrustChain: true,
    cert: [pemBytes(certificates.certificate)],
    key: [pemBytes(certificates.privateKey)],
    ...protocolOptions(protocol),
  };
}

/** OpenSSL trust settings (`X509_CERT_AUX`) that mark a CA as trusted for client authentication. */
const TRUSTED_FOR_CLIENTS = Buffer.from("300c300a06082b06010505070302", "hex");

/**
 * Returns the CA bundle in a form that makes intermediate CAs trust anchors, as in Go. Deno does
 * this by default and Bun with `allowPartialTrustChain`. Node 26.15 servers ignore that option but
 * honor OpenSSL trust settings.
 */
function clientTrustAnchors(pem: string | Uint8Array): Buffer | string {
  const { deno, bun } = process.versions;
  if (deno !== undefined || bun !== undefined) return pemBytes(pem);
  return readCertificates("the CA certificate", pem).map(({ raw }) => {
    const text = Buffer.concat([raw, TRUSTED_FOR_CLIENTS]).toString("base64");
    const lines = text.match(/.{1,64}/g)!.join("\n");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}\n-----END TRUSTED CERTIFICATE-----\n`;
  }).join("");
}

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/**
 * Parses all certificates in a PEM bundle.
 *
 * @throws CertificateError if the bundle is empty or malformed.
 */
export function readCertificates(what: string, pem: string | Uint8Array): X509Certificate[] {
  const text = pemBytes(pem).toString("latin1");
  const blocks = text.match(BLOCK) ?? [];
  const begun = text.split("-----BEGIN CERTIFICATE-----").length - 1;
  if (blocks.length === 0 || blocks.length !== begun) {
    throw new CertificateError(
      `${what} must be one or more complete PEM blocks: ` +
        `found ${begun}, of which ${blocks.length} are complete`,
    );
  }
  return blocks.map((block) => {
    try {
      return new X509Certificate(block);
    } catch (cause) {
      const text = `${what} cannot be read: ${errorMessage(cause)}`;
      throw new CertificateError(text, { cause });
    }
  });
}
