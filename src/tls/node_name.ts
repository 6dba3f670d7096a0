/**
 * Names in node certificates, and certificate name matching. Names are read from the DER, because
 * the text that `X509Certificate` formats is ambiguous and differs between runtimes. An ASN.1 library
 * would slow down the start of every process, with or without TLS.
 *
 * @module
 */

import { Buffer, isUtf8 } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { ConfigError } from "../raft/errors.ts";

const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;
const NAME_LENGTH_MAX = 253;

/** The object identifiers 2.5.4.3 and 2.5.29.17 of RFC 5280, as hexadecimal DER. */
const [COMMON_NAME, SUBJECT_ALT_NAME] = ["550403", "551d11"];

/** Identifier octets of DER elements. */
const [OID_TAG, DNS_NAME_TAG, VERSION_TAG, EXTENSIONS_TAG] = [0x06, 0x82, 0xa0, 0xa3];
const [UTF8_TAG, BMP_TAG] = [0x0c, 0x1e];

/** `NumericString`, `PrintableString`, `TeletexString` and `IA5String`. */
const LATIN1_TAGS = [0x12, 0x13, 0x14, 0x16];

/** A DER element. */
interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

/**
 * Returns a node's DNS subject alternative name: `node-<name or ID>.<cluster ID>.flaredb`.
 *
 * @throws ConfigError if the name or the cluster ID is not valid in a DNS name.
 */
export function nodeCertificateName(clusterId: string, node: number | string): string {
  if (!LABEL.test(`node-${node}`)) {
    throw new ConfigError(
      "A member name in a certificate must be 1 to 58 lower-case letters, digits, _ and -: " +
        `got "${node}"`,
    );
  }
  return nameInCluster(`node-${node}`, clusterId);
}

/** Splits a result of {@linkcode nodeCertificateName}. Returns undefined for any other name. */
export function parseNodeName(dnsName: string): { name: string; cluster: string } | undefined {
  const [, name, cluster] = /^node-([^.]+)\.(.+)\.flaredb$/.exec(dnsName) ?? [];
  return name === undefined ? undefined : { name, cluster };
}

/**
 * Returns `<label>.<cluster ID>.flaredb`. The cluster ID must be lowercase, because DNS names are
 * case-insensitive and two clusters could otherwise collide.
 *
 * @throws ConfigError if the cluster ID is not valid in a DNS name.
 */
export function nameInCluster(label: string, clusterId: string): string {
  const name = `${label}.${clusterId}.flaredb`;
  if (name.length > NAME_LENGTH_MAX || !clusterId.split(".").every((part) => LABEL.test(part))) {
    throw new ConfigError(
      "With TLS the cluster ID must be lower-case letters, digits, _, - and single dots, at most " +
        "63 characters per label, because it is part of certificate names: current value is " +
        `"${clusterId}"`,
    );
  }
  return name;
}

/**
 * Whether a certificate has exactly this lowercase DNS subject alternative name. Wildcards and the
 * common name never match.
 *
 * @param bytes The certificate in DER or PEM.
 */
export function certificateHasName(bytes: string | Uint8Array, name: string): boolean {
  return certificateDnsNames(bytes).includes(name);
}

/** Returns the common name of a DER certificate, or undefined if it is missing or ambiguous. */
export function certificateCommonName(der: Uint8Array): string | undefined {
  // The serial number, signature algorithm, issuer and validity precede the subject.
  const subject = fieldsOf(der).filter(({ tag }) => tag !== VERSION_TAG)[4];
  const names = valuesOf(childrenOf(subject).flatMap(childrenOf), COMMON_NAME);
  return names.length === 1 && textOf(names[0]) || undefined;
}

/** Lists the DNS subject alternative names of a certificate in DER or PEM. */
export function certificateDnsNames(bytes: string | Uint8Array): string[] {
  const [extensions] = childrenOf(fieldsOf(bytes).find(({ tag }) => tag === EXTENSIONS_TAG));
  const [octets] = valuesOf(childrenOf(extensions), SUBJECT_ALT_NAME);
  return childrenOf(childrenOf(octets)[0])
    .filter(({ tag }) => tag === DNS_NAME_TAG)
    .map(({ content }) => content.toString("latin1"));
}

/** Returns the fields of a certificate's `TBSCertificate`. */
function fieldsOf(bytes: string | Uint8Array): Element[] {
  const { raw } = new X509Certificate(Buffer.from(bytes as Uint8Array));
  const [certificate] = childrenOf({ content: Buffer.from(raw) });
  return childrenOf(childrenOf(certificate)[0]);
}

/** Splits the content of an element into elements. Returns none if it is malformed. */
function childrenOf(parent: Pick<Element, "content"> | undefined): Element[] {
  const children: Element[] = [];
  for (let rest = parent?.content; rest !== undefined && rest.length > 0;) {
    const [tag, first] = rest;
    const start = first < 0x80 ? 2 : 2 + first - 0x80;
    // Certificates use neither multi-byte tags nor indefinite lengths.
    if ((tag & 0x1f) === 0x1f || first === 0x80 || !(start <= Math.min(6, rest.length))) return [];
    const end = start + (first < 0x80 ? first : rest.readUIntBE(2, start - 2));
    if (end > rest.length) return [];
    children.push({ tag, content: rest.subarray(start, end) });
    rest = rest.subarray(end);
  }
  return children;
}

/** Returns the values of the attributes or extensions with an object identifier. */
function valuesOf(items: Element[], oid: string): Element[] {
  return items.map(childrenOf)
    .filter(([id]) => id?.tag === OID_TAG && id.content.toString("hex") === oid)
    .map((parts) => parts.at(-1)!);
}

/** Decodes a string element, or returns undefined if its type or its encoding is invalid. */
function textOf({ tag, content }: Element): string | undefined {
  if (LATIN1_TAGS.includes(tag)) return content.toString("latin1");
  if (tag === UTF8_TAG) return isUtf8(content) ? content.toString() : undefined;
  if (tag !== BMP_TAG || content.length % 2 !== 0) return undefined;
  return Buffer.from(content).swap16().toString("utf16le");
}

/**
 * Whether a certificate's subject alternative names match a host name or IP address. Wildcards
 * match. The common name is ignored, because client certificates can have any common name.
 */
export function certificateIsForHost(bytes: string | Uint8Array, host: string): boolean {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  const name = host.toLowerCase().replace(/\.$/, "");
  const patterns = [name, name.replace(/^[^.]+\./, "*.")];
  return certificateDnsNames(bytes).some((san) => patterns.includes(san.toLowerCase()));
}

/** Formats a certificate's subject alternative names, or else its subject, for error messages. */
export function certificateNames(bytes: string | Uint8Array): string {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  return certificate.subjectAltName ?? certificate.subject.replaceAll("\n", ", ");
}
