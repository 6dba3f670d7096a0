/** Issues certificates and CRLs with the keys and extensions that other tools' CAs use. */

import { Buffer } from "node:buffer";
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
} from "node:crypto";
import { isIP } from "node:net";
import {
  BitString,
  Integer,
  Null,
  OctetString,
  Sequence,
  Set as Asn1Set,
  Utf8String,
} from "asn1js";
import * as pki from "pkijs";
import { tomorrow } from "./support.ts";

/** The conventions of one tool. */
const STYLES = {
  // RSA keys in PKCS #1, a CA with serial number 0 and a DNS SAN.
  kubeadm: { key: "rsa", format: "pkcs1", hasIntermediate: false },
  // RSA keys, an intermediate CA in the certificate file, and possibly no subject.
  "cert-manager": { key: "rsa", format: "pkcs8", hasIntermediate: true },
  // ECDSA keys in SEC 1.
  cfssl: { key: "ec", format: "sec1", hasIntermediate: false },
} as const;

/** A tool whose certificates are imitated. */
export type Style = keyof typeof STYLES;

/** The names and usage of a certificate. */
export interface Profile {
  readonly commonName?: string;
  /** An organizational unit in the subject. */
  readonly unit?: string;
  /** DNS names and IPv4 addresses. */
  readonly hosts?: readonly string[];
  /** Restricts the extended key usage, which otherwise allows both. */
  readonly only?: "server" | "client";
  /** Validity period. By default from a minute ago until tomorrow. */
  readonly validity?: readonly [notBefore: Date, notAfter: Date];
}

/** A certificate with its CA and key, in PEM. */
export interface Issued {
  readonly ca: string;
  readonly certificate: string;
  readonly privateKey: string;
  readonly serialNumber: number;
}

interface Signer {
  readonly name: string;
  readonly key: KeyObject;
}

const USAGES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" };

/** RSA keys are slow to generate, so the tests share one for each role. */
const RSA_KEYS = new Map<string, KeyObject>();

/** A CA in the style of one tool. */
export class ForeignCa {
  /** Serial number of the intermediate CA, if the style has one. */
  static readonly INTERMEDIATE_SERIAL = 1;
  readonly #style: typeof STYLES[Style];
  readonly #root: string;
  readonly #chain: string = "";
  readonly #signer: Signer;
  #serialNumber = 100;

  constructor(style: Style) {
    this.#style = STYLES[style];
    const root = this.#signer = { name: `${style}-ca`, key: this.#key("root") };
    const profile = { commonName: root.name, hosts: style === "kubeadm" ? [root.name] : [] };
    this.#root = certify(profile, root.key, root, 0, true);
    if (!this.#style.hasIntermediate) return;
    const { name, key } = this.#signer = { name: "issuer", key: this.#key("intermediate") };
    this.#chain = certify({ commonName: name }, key, root, ForeignCa.INTERMEDIATE_SERIAL, true);
  }

  /** Issues an end-entity certificate. */
  issue(profile: Profile): Issued {
    const key = this.#key("leaf");
    const serialNumber = ++this.#serialNumber;
    return {
      ca: this.#root,
      certificate: certify(profile, key, this.#signer, serialNumber, false) + this.#chain,
      privateKey: String(key.export({ type: this.#style.format, format: "pem" })),
      serialNumber,
    };
  }

  /** Returns a CRL in DER. */
  revoke(serialNumbers: readonly number[]): Buffer {
    const thisUpdate = new pki.Time({ value: new Date() });
    const list = new pki.CertificateRevocationList({
      version: 1,
      signature: algorithmOf(this.#signer.key),
      issuer: nameOf(this.#signer.name),
      thisUpdate,
    });
    if (serialNumbers.length > 0) {
      list.revokedCertificates = serialNumbers.map((value) =>
        new pki.RevokedCertificate({
          userCertificate: Integer.fromBigInt(value),
          revocationDate: thisUpdate,
        })
      );
    }
    return signed((list.toSchema(true) as Sequence).valueBlock.value[0], this.#signer.key);
  }

  #key(role: string): KeyObject {
    if (this.#style.key === "ec") {
      return generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
    }
    if (!RSA_KEYS.has(role)) {
      RSA_KEYS.set(role, generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey);
    }
    return RSA_KEYS.get(role)!;
  }
}

/** Encodes DER as PEM. */
export function pem(label: string, der: Buffer): string {
  const lines = der.toString("base64").match(/.{1,64}/g)!;
  return `-----BEGIN ${label}-----\n${lines.join("\n")}\n-----END ${label}-----\n`;
}

function certify(
  { commonName, unit, hosts = [], only, validity }: Profile,
  key: KeyObject,
  signer: Signer,
  serialNumber: number,
  isCa: boolean,
): string {
  const extension = (extnID: string, critical: boolean, value: { toBER(): ArrayBuffer }) =>
    new pki.Extension({ extnID, critical, extnValue: value.toBER() });
  const names = hosts.map((host) => {
    if (isIP(host) === 0) return new pki.GeneralName({ type: 2, value: host });
    const valueHex = Uint8Array.from(host.split("."), Number);
    return new pki.GeneralName({ type: 7, value: new OctetString({ valueHex }) });
  });
  // Digital signature and key encipherment, and for a CA also certificate signing.
  const usage = isCa ? { unusedBits: 2, bits: 0xa4 } : { unusedBits: 5, bits: 0xa0 };
  const keyPurposes = only === undefined ? Object.values(USAGES) : [USAGES[only]];
  const spki = new Uint8Array(createPublicKey(key).export({ type: "spki", format: "der" }));
  const certificate = new pki.Certificate({
    version: 2,
    serialNumber: Integer.fromBigInt(serialNumber),
    signature: algorithmOf(signer.key),
    issuer: nameOf(signer.name),
    subject: nameOf(commonName, unit),
    notBefore: new pki.Time({ value: validity?.[0] ?? new Date(Date.now() - 60_000) }),
    notAfter: new pki.Time({ value: validity?.[1] ?? tomorrow() }),
    subjectPublicKeyInfo: pki.PublicKeyInfo.fromBER(spki),
    extensions: [
      extension(
        "2.5.29.15",
        true,
        new BitString({ ...usage, valueHex: Uint8Array.of(usage.bits) }),
      ),
      extension("2.5.29.19", true, new pki.BasicConstraints({ cA: isCa }).toSchema()),
      isCa
        ? extension(
          "2.5.29.14",
          false,
          new OctetString({ valueHex: createHash("sha1").update(spki).digest() }),
        )
        : extension("2.5.29.37", false, new pki.ExtKeyUsage({ keyPurposes }).toSchema()),
      ...names.length === 0 ? [] : [
        extension("2.5.29.17", !commonName, new pki.GeneralNames({ names }).toSchema()),
      ],
    ],
  });
  return pem("CERTIFICATE", signed(certificate.encodeTBS(), signer.key));
}

/** Returns a distinguished name, which is empty without a common name. */
function nameOf(commonName: string | undefined, unit?: string): pki.RelativeDistinguishedNames {
  const attributes = commonName === undefined
    ? []
    : [["2.5.4.10", "etcd"], ["2.5.4.3", commonName]];
  if (unit !== undefined) attributes.push(["2.5.4.11", unit]);
  const value = attributes.map(([type, text]) => {
    const pair = new pki.AttributeTypeAndValue({ type, value: new Utf8String({ value: text }) });
    return new Asn1Set({ value: [pair.toSchema()] });
  });
  return pki.RelativeDistinguishedNames.fromBER(new Sequence({ value }).toBER());
}

function algorithmOf(key: KeyObject): pki.AlgorithmIdentifier {
  return new pki.AlgorithmIdentifier(
    key.asymmetricKeyType === "ec"
      ? { algorithmId: "1.2.840.10045.4.3.2" }
      : { algorithmId: "1.2.840.113549.1.1.11", algorithmParams: new Null() },
  );
}

function signed(content: Sequence["valueBlock"]["value"][number], key: KeyObject): Buffer {
  const signature = sign("sha256", new Uint8Array(content.toBER()), key);
  const value = [content, algorithmOf(key).toSchema(), new BitString({ valueHex: signature })];
  return Buffer.from(new Sequence({ value }).toBER());
}
