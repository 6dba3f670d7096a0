/**
 * A minimal certificate authority (CA) for tests and for clusters without their own PKI. It is a
 * separate entry point, so that the X.509 library loads only when certificates are issued.
 *
 * @module
 */

import { isIP } from "node:net";
import ipaddr from "ipaddr.js";
import { Buffer } from "node:buffer";
import { createHash, createPrivateKey, randomBytes, webcrypto, X509Certificate } from "node:crypto";
import { BitString, Integer, OctetString, Utf8String } from "asn1js";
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
import { errorMessage } from "../../api/internal.ts";
import { CertificateError } from "../../api/transport_grpc.ts";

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

/** A certificate and the key that signs in its name. */
interface Issuer {
  readonly certificate: Certificate;
  readonly key: LibraryKey;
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

/** Key usages: digitalSignature, and keyCertSign with cRLSign. */
const DIGITAL_SIGNATURE = new BitString({ valueHex: Uint8Array.of(0x80), unusedBits: 7 });
const SIGN_CERTIFICATES = new BitString({ valueHex: Uint8Array.of(0x06), unusedBits: 1 });

const engine = new CryptoEngine({
  name: "node:crypto",
  crypto: webcrypto as unknown as ConstructorParameters<typeof CryptoEngine>[0]["crypto"],
});

/** A CA that issues node, server and client certificates. */
export class CertificateAuthority {
  /** The CA's certificate and private key. */
  readonly keyPair: KeyPair;
  readonly #issuer: Issuer;

  private constructor(keyPair: KeyPair, issuer: Issuer) {
    this.keyPair = keyPair;
    this.#issuer = issuer;
  }

  /**
   * Creates a self-signed CA.
   *
   * @throws ConfigError if the request is invalid.
   */
  static async create(request: CertificateRequest): Promise<CertificateAuthority> {
    return await CertificateAuthority.open(await createKeyPair(request, "ca"));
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
      const certificate = Certificate.fromBER(
        new Uint8Array(new X509Certificate(keyPair.certificate).raw),
      );
      return new CertificateAuthority(keyPair, { certificate, key: key as unknown as LibraryKey });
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
    return await createKeyPair(request, "leaf", this.#issuer);
  }
}

/**
 * Generates a key and a self-signed certificate for host names and IP addresses.
 *
 * @throws ConfigError if a host is invalid.
 */
export function selfSignedCertificate(hosts: readonly string[], notAfter: Date): Promise<KeyPair> {
  return createKeyPair({
    // Unique, so that a bundle of several members' certificates can serve as a CA file.
    commonName: `flaredb-${randomBytes(8).toString("hex")}`,
    dnsNames: hosts.filter((host) => isIP(host) === 0),
    ipAddresses: hosts.filter((host) => isIP(host) !== 0),
    notAfter,
  }, "leaf");
}

/** Generates a key and its certificate, which is self-signed if there is no issuer. */
async function createKeyPair(
  request: CertificateRequest,
  kind: "ca" | "leaf",
  issuer?: Issuer,
): Promise<KeyPair> {
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(CURVE, true, [
    "sign",
    "verify",
  ]);
  const cert = newCertificate(request);
  const signer = issuer ?? { certificate: cert, key: privateKey as unknown as LibraryKey };
  cert.issuer = signer.certificate.subject;
  await cert.subjectPublicKeyInfo.importKey(publicKey as unknown as LibraryKey, engine);
  const add = (extnID: string, critical: boolean, value: { toBER(): ArrayBuffer }) =>
    cert.extensions!.push(new Extension({ extnID, critical, extnValue: value.toBER() }));
  add(OID.basicConstraints, true, new BasicConstraints({ cA: kind === "ca" }).toSchema());
  add(OID.keyUsage, true, kind === "ca" ? SIGN_CERTIFICATES : DIGITAL_SIGNATURE);
  if (kind === "leaf") {
    const keyPurposes = request.clientOnly ? [OID.clientAuth] : [OID.serverAuth, OID.clientAuth];
    add(OID.extKeyUsage, false, new ExtKeyUsage({ keyPurposes }).toSchema());
    const names = alternativeNames(request);
    if (names.length > 0) add(OID.subjectAltName, false, new GeneralNames({ names }).toSchema());
  }
  add(OID.subjectKeyIdentifier, false, keyIdentifier(cert));
  const authority = new AuthorityKeyIdentifier({
    keyIdentifier: keyIdentifier(signer.certificate),
  });
  add(OID.authorityKeyIdentifier, false, authority.toSchema());
  await cert.sign(signer.key, "SHA-256", engine);
  return {
    certificate: pem("CERTIFICATE", cert.toSchema(true).toBER()),
    privateKey: pem("PRIVATE KEY", await webcrypto.subtle.exportKey("pkcs8", privateKey)),
  };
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
  const value = new Utf8String({ value: commonName });
  const typesAndValues = [new AttributeTypeAndValue({ type: OID.commonName, value })];
  return new Certificate({
    version: 2,
    serialNumber: new Integer({ valueHex: serial }),
    subject: new RelativeDistinguishedNames({ typesAndValues }),
    notBefore: time(begin),
    notAfter: time(notAfter),
    extensions: [],
  });
}

function time(value: Date): Time {
  return new Time({ type: value.getUTCFullYear() <= UTC_TIME_YEAR_MAX ? 0 : 1, value });
}

function alternativeNames({ dnsNames = [], ipAddresses = [] }: CertificateRequest): GeneralName[] {
  return [
    ...dnsNames.map((value) => new GeneralName({ type: 2, value: checkDnsName(value) })),
    ...ipAddresses.map((address) =>
      new GeneralName({ type: 7, value: new OctetString({ valueHex: ipAddressBytes(address) }) })
    ),
  ];
}

function checkDnsName(name: string): string {
  const fits = name.length <= 253 &&
    /^(?:\*\.)?[a-z0-9_](?:[a-z0-9_-]{0,62})(?:\.[a-z0-9_][a-z0-9_-]{0,62})*$/i.test(name);
  if (fits) return name;
  throw new ConfigError(`a name in a certificate must be a DNS name: current value is "${name}"`);
}

/** The identifier of a certificate's key (RFC 5280 §4.2.1.2). */
function keyIdentifier(certificate: Certificate): OctetString {
  const bits = certificate.subjectPublicKeyInfo.subjectPublicKey.valueBlock.valueHexView;
  return new OctetString({ valueHex: createHash("sha1").update(bits).digest() });
}

function pem(label: string, der: ArrayBuffer): string {
  const lines = Buffer.from(der).toString("base64").match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

/** Returns the 4 or 16 bytes of an IP address. */
function ipAddressBytes(address: string): Uint8Array<ArrayBuffer> {
  // ipaddr.js also accepts octal, shortened and zoned forms, which do not belong in a certificate.
  if (isIP(address) === 0 || address.includes("%")) {
    throw new ConfigError(`an IP address must be IPv4 or IPv6: current value is "${address}"`);
  }
  // ipaddr.js parses "::1.2.3.4" as "::ffff:1.2.3.4". URL rewrites a dotted suffix in hexadecimal.
  const host = isIP(address) === 4 ? address : new URL(`http://[${address}]`).hostname.slice(1, -1);
  return Uint8Array.from(ipaddr.parse(host).toByteArray());
}
