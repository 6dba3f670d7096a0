/**
 * A minimal certificate authority (CA) for tests and for clusters without their own PKI. It is a
 * separate entry point, so that the X.509 library loads only when certificates are issued.
 *
 * @module
 */

import { isIP } from "node:net";
import ipaddr from "ipaddr.js";
import { Buffer } from "node:buffer";
import { createHash, createPrivateKey, randomBytes, webcrypto } from "node:crypto";
import { Integer, OctetString, Utf8String } from "asn1js";
import {
  AttributeTypeAndValue,
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  CryptoEngine,
  Extension,
  ExtKeyUsage,
  GeneralName,
  GeneralNames,
  RelativeDistinguishedNames,
  Time,
} from "pkijs";
import { ConfigError } from "../../api/raft.ts";
import { CertificateError, errorMessage } from "../../api/internal.ts";

/** A certificate and its private key (ECDSA over P-256, PKCS #8), in PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly privateKey: string;
}

/** Subject and validity period of a certificate to issue. */
export interface CertificateRequest {
  /** Subject common name: 1 to 64 characters. */
  readonly commonName: string;
  /**
   * DNS subject alternative names.
   *
   * @default []
   */
  readonly dnsNames?: readonly string[];
  /**
   * IPv4 and IPv6 subject alternative names.
   *
   * @default []
   */
  readonly ipAddresses?: readonly string[];
  /**
   * Restricts the certificate to client authentication. Otherwise servers can use it too.
   *
   * @default false
   */
  readonly clientOnly?: boolean;
  /**
   * Start of the validity period.
   *
   * @default five minutes ago, to allow for clock skew
   */
  readonly notBefore?: Date;
  /** End of the validity period. */
  readonly notAfter: Date;
}

/** The `CryptoKey` type as PKI.js declares it. */
type LibraryKey = Parameters<Certificate["sign"]>[0];

interface Keys {
  readonly publicKey: LibraryKey;
  readonly privateKey: LibraryKey;
}

const CURVE = { name: "ECDSA", namedCurve: "P-256" } as const;
const CLOCK_SKEW_MS = 5 * 60_000;
const SERIAL_BYTES = 16;
const UTC_TIME_YEAR_MAX = 2049;

const OID = {
  commonName: "2.5.4.3",
  subjectKeyIdentifier: "2.5.29.14",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  authorityKeyIdentifier: "2.5.29.35",
  extKeyUsage: "2.5.29.37",
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",
} as const;

/** DER-encoded key usages: digitalSignature, and keyCertSign with cRLSign. */
const DIGITAL_SIGNATURE = Uint8Array.of(0x03, 0x02, 0x07, 0x80);
const SIGN_CERTIFICATES = Uint8Array.of(0x03, 0x02, 0x01, 0x06);

const engine = new CryptoEngine({
  name: "node:crypto",
  crypto: webcrypto as unknown as ConstructorParameters<typeof CryptoEngine>[0]["crypto"],
});

/** A CA that issues node, server and client certificates. */
export class CertificateAuthority {
  /** The CA's certificate and private key. */
  readonly keyPair: KeyPair;
  readonly #own: Certificate;
  readonly #signingKey: LibraryKey;

  private constructor(keyPair: KeyPair, own: Certificate, signingKey: LibraryKey) {
    this.keyPair = keyPair;
    this.#own = own;
    this.#signingKey = signingKey;
  }

  /**
   * Creates a self-signed CA.
   *
   * @throws ConfigError if the request is invalid.
   */
  static async create(request: CertificateRequest): Promise<CertificateAuthority> {
    const keys = await generateKeys();
    const cert = newCertificate(request);
    cert.issuer = distinguishedName(request.commonName);
    await cert.subjectPublicKeyInfo.importKey(keys.publicKey, engine);
    addExtension(cert, OID.basicConstraints, true, new BasicConstraints({ cA: true }));
    addRawExtension(cert, OID.keyUsage, true, SIGN_CERTIFICATES);
    addKeyIdentifiers(cert, cert);
    await cert.sign(keys.privateKey, "SHA-256", engine);
    return new CertificateAuthority(await toPem(cert, keys), cert, keys.privateKey);
  }

  /**
   * Loads an existing CA.
   *
   * @throws CertificateError if the certificate or key is invalid.
   */
  static async open(keyPair: KeyPair): Promise<CertificateAuthority> {
    try {
      const der = createPrivateKey(keyPair.privateKey).export({ type: "pkcs8", format: "der" });
      const key = await webcrypto.subtle.importKey("pkcs8", new Uint8Array(der), CURVE, false, [
        "sign",
      ]);
      return new CertificateAuthority(
        keyPair,
        readCertificate(keyPair.certificate),
        key as unknown as LibraryKey,
      );
    } catch (cause) {
      throw new CertificateError(
        `the CA must be a certificate and an ECDSA P-256 key in PEM: ${errorMessage(cause)}`,
        { cause },
      );
    }
  }

  /**
   * Generates a key and issues a certificate for it.
   *
   * @throws ConfigError if the request is invalid.
   */
  async issue(request: CertificateRequest): Promise<KeyPair> {
    return await issueLeaf(request, { certificate: this.#own, key: this.#signingKey });
  }
}

/**
 * Generates a key and a self-signed certificate for host names and IP addresses.
 *
 * @throws ConfigError if a host is invalid.
 */
export function selfSignedCertificate(hosts: readonly string[], notAfter: Date): Promise<KeyPair> {
  return issueLeaf({
    // Unique, so that a bundle of several members' certificates can serve as a CA file.
    commonName: `flaredb-${randomBytes(8).toString("hex")}`,
    dnsNames: hosts.filter((host) => isIP(host) === 0),
    ipAddresses: hosts.filter((host) => isIP(host) !== 0),
    notAfter,
  });
}

/** Issues an end-entity certificate, which is self-signed if there is no issuer. */
async function issueLeaf(
  request: CertificateRequest,
  issuer?: { readonly certificate: Certificate; readonly key: LibraryKey },
): Promise<KeyPair> {
  const keys = await generateKeys();
  const cert = newCertificate(request);
  cert.issuer = issuer?.certificate.subject ?? distinguishedName(request.commonName);
  await cert.subjectPublicKeyInfo.importKey(keys.publicKey, engine);
  addExtension(cert, OID.basicConstraints, true, new BasicConstraints({ cA: false }));
  addRawExtension(cert, OID.keyUsage, true, DIGITAL_SIGNATURE);
  const keyPurposes = request.clientOnly === true
    ? [OID.clientAuth]
    : [OID.serverAuth, OID.clientAuth];
  addExtension(cert, OID.extKeyUsage, false, new ExtKeyUsage({ keyPurposes }));
  addNames(cert, request);
  addKeyIdentifiers(cert, issuer?.certificate ?? cert);
  await cert.sign(issuer?.key ?? keys.privateKey, "SHA-256", engine);
  return await toPem(cert, keys);
}

async function generateKeys(): Promise<Keys> {
  return await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]) as unknown as Keys;
}

function newCertificate({ commonName, notBefore, notAfter }: CertificateRequest): Certificate {
  if (commonName.length < 1 || commonName.length > 64) {
    throw new ConfigError(
      `the common name must have 1 to 64 characters: current value is "${commonName}"`,
    );
  }
  const begin = notBefore ?? new Date(Date.now() - CLOCK_SKEW_MS);
  if (!(notAfter.getTime() > begin.getTime())) {
    throw new ConfigError(
      `notAfter must be later than notBefore: ${notAfter.toJSON()} is not after ${begin.toJSON()}`,
    );
  }
  const serial = randomBytes(SERIAL_BYTES);
  // Make the serial number positive and exactly `SERIAL_BYTES` long.
  serial[0] = (serial[0] & 0x7f) | 0x40;
  return new Certificate({
    version: 2,
    serialNumber: new Integer({ valueHex: arrayBuffer(serial) }),
    subject: distinguishedName(commonName),
    notBefore: time(begin),
    notAfter: time(notAfter),
    extensions: [],
  });
}

function time(value: Date): Time {
  return new Time({ type: value.getUTCFullYear() <= UTC_TIME_YEAR_MAX ? 0 : 1, value });
}

function distinguishedName(commonName: string): RelativeDistinguishedNames {
  const value = new Utf8String({ value: commonName });
  return new RelativeDistinguishedNames({
    typesAndValues: [new AttributeTypeAndValue({ type: OID.commonName, value })],
  });
}

function addNames(cert: Certificate, { dnsNames = [], ipAddresses = [] }: CertificateRequest) {
  const names = [
    ...dnsNames.map((value) => new GeneralName({ type: 2, value: checkDnsName(value) })),
    ...ipAddresses.map((address) => {
      const valueHex = arrayBuffer(ipAddressBytes(address));
      return new GeneralName({ type: 7, value: new OctetString({ valueHex }) });
    }),
  ];
  if (names.length > 0) addExtension(cert, OID.subjectAltName, false, new GeneralNames({ names }));
}

function checkDnsName(name: string): string {
  const fits = name.length <= 253 &&
    /^(?:\*\.)?[a-z0-9_](?:[a-z0-9_-]{0,62})(?:\.[a-z0-9_][a-z0-9_-]{0,62})*$/i.test(name);
  if (fits) return name;
  throw new ConfigError(`a name in a certificate must be a DNS name: current value is "${name}"`);
}

function addKeyIdentifiers(cert: Certificate, issuer: Certificate): void {
  const own = new OctetString({ valueHex: keyIdentifier(cert) });
  addRawExtension(cert, OID.subjectKeyIdentifier, false, new Uint8Array(own.toBER()));
  const issuers = new OctetString({ valueHex: keyIdentifier(issuer) });
  const identifier = new AuthorityKeyIdentifier({ keyIdentifier: issuers });
  addExtension(cert, OID.authorityKeyIdentifier, false, identifier);
}

/** The identifier of a certificate's key (RFC 5280 §4.2.1.2). */
function keyIdentifier(certificate: Certificate): ArrayBuffer {
  const bits = certificate.subjectPublicKeyInfo.subjectPublicKey.valueBlock.valueHexView;
  return arrayBuffer(createHash("sha1").update(bits).digest());
}

function addExtension(
  cert: Certificate,
  extnID: string,
  critical: boolean,
  value: { toSchema(): { toBER(): ArrayBuffer } },
): void {
  addRawExtension(cert, extnID, critical, new Uint8Array(value.toSchema().toBER()));
}

function addRawExtension(
  cert: Certificate,
  extnID: string,
  critical: boolean,
  der: Uint8Array,
): void {
  cert.extensions ??= [];
  cert.extensions.push(new Extension({ extnID, critical, extnValue: arrayBuffer(der) }));
}

async function toPem(cert: Certificate, keys: Keys): Promise<KeyPair> {
  const key = keys.privateKey as unknown as webcrypto.CryptoKey;
  return {
    certificate: pem("CERTIFICATE", cert.toSchema(true).toBER()),
    privateKey: pem("PRIVATE KEY", await webcrypto.subtle.exportKey("pkcs8", key)),
  };
}

function pem(label: string, der: ArrayBuffer): string {
  const lines = Buffer.from(der).toString("base64").match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

function readCertificate(text: string): Certificate {
  const match = /-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----/.exec(text);
  if (match === null) throw new CertificateError("no PEM certificate found");
  return Certificate.fromBER(arrayBuffer(Buffer.from(match[1], "base64")));
}

function arrayBuffer(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer;
}

/** Returns the 4 or 16 bytes of an IP address. */
function ipAddressBytes(address: string): Uint8Array {
  // ipaddr.js also accepts octal, shortened and zoned forms, which do not belong in a certificate.
  if (isIP(address) === 0 || address.includes("%")) {
    throw new ConfigError(`an IP address must be IPv4 or IPv6: current value is "${address}"`);
  }
  // ipaddr.js parses "::1.2.3.4" as "::ffff:1.2.3.4". URL rewrites a dotted suffix in hexadecimal.
  const host = isIP(address) === 4 ? address : new URL(`http://[${address}]`).hostname.slice(1, -1);
  return Uint8Array.from(ipaddr.parse(host).toByteArray());
}
