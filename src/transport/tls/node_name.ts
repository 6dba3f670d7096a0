/**
 * Names in node certificates, and certificate name matching. Names are read from the DER, because
 * the text that `X509Certificate` formats is ambiguous and differs between runtimes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  type AsnType,
  BaseStringBlock,
  Constructed,
  fromBER,
  ObjectIdentifier,
  OctetString,
  Primitive,
} from "asn1js";
import { ConfigError } from "../../raft/errors.ts";

const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;
const NAME_LENGTH_MAX = 253;

/** Object identifiers and context-specific tags of RFC 5280. */
const [COMMON_NAME, SUBJECT_ALT_NAME] = ["2.5.4.3", "2.5.29.17"];
const EXTENDED_KEY_USAGE = "2.5.29.37";
const KEY_USAGES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };
const [VERSION_TAG, DNS_NAME_TAG, EXTENSIONS_TAG] = [0, 2, 3];
const CONTEXT_SPECIFIC = 3;

/**
 * Returns a node's DNS subject alternative name: `node-<name or ID>.<cluster ID>.flaredb`.
 *
 * @throws ConfigError if the name or the cluster ID is not valid in a DNS name.
 */
export function nodeCertificateName(clusterId: string, node: number | string): string {
  if (!LABEL.test(`node-${node}`)) {
    throw new ConfigError(
      "a member name in a certificate must be 1 to 58 lower-case letters, digits, _ and -: " +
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
      "with TLS the cluster ID must be lower-case letters, digits, _, - and single dots, at most " +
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
  const subject = fieldsOf(der).filter((field) => !hasTag(field, VERSION_TAG))[4];
  const [name, ...more] = valuesOf(childrenOf(subject).flatMap(childrenOf), COMMON_NAME);
  return more.length === 0 && name instanceof BaseStringBlock && name.getValue() || undefined;
}

/** Lists the DNS subject alternative names of a certificate in DER or PEM. */
export function certificateDnsNames(bytes: string | Uint8Array): string[] {
  return extensionOf(bytes, SUBJECT_ALT_NAME).flatMap((name) =>
    name instanceof Primitive && hasTag(name, DNS_NAME_TAG)
      ? Buffer.from(name.valueBlock.valueHexView).toString("latin1")
      : []
  );
}

/**
 * Returns why TLS rejects a certificate whichever CAs it trusts, if it does. The text has no subject.
 * Dates and usages are checked here because Deno reports them as a missing issuer.
 */
export function certificateProblem(
  bytes: string | Uint8Array,
  usage: keyof typeof KEY_USAGES,
): string | undefined {
  const { validFrom, validTo } = new X509Certificate(Buffer.from(bytes as Uint8Array));
  if (Date.now() > Date.parse(validTo)) return `has expired: it was valid until ${validTo}`;
  if (Date.now() < Date.parse(validFrom)) return `is not yet valid: it is valid from ${validFrom}`;
  const usages = extensionOf(bytes, EXTENDED_KEY_USAGE)
    .map((id) => id instanceof ObjectIdentifier && id.getValue());
  if (usages.length === 0 || usages.includes(KEY_USAGES[usage])) return undefined;
  return `lacks the extended key usage ${usage}`;
}

/** Returns the elements of an extension that is a sequence, or none if it is absent. */
function extensionOf(bytes: string | Uint8Array, oid: string): AsnType[] {
  const [extensions] = childrenOf(fieldsOf(bytes).find((field) => hasTag(field, EXTENSIONS_TAG)));
  const [value] = valuesOf(childrenOf(extensions), oid);
  return value instanceof OctetString ? childrenOf(parse(value.valueBlock.valueHexView)) : [];
}

/** Returns the fields of a certificate's `TBSCertificate`. */
function fieldsOf(bytes: string | Uint8Array): AsnType[] {
  const { raw } = new X509Certificate(Buffer.from(bytes as Uint8Array));
  return childrenOf(childrenOf(parse(new Uint8Array(raw)))[0]);
}

function parse(der: Uint8Array): AsnType | undefined {
  const { offset, result } = fromBER(der);
  return offset === -1 ? undefined : result;
}

/** Returns the elements of a constructed ASN.1 value, or none for any other value. */
export function childrenOf(node: AsnType | undefined): AsnType[] {
  return node instanceof Constructed ? node.valueBlock.value : [];
}

function hasTag({ idBlock }: AsnType, tag: number): boolean {
  return idBlock.tagClass === CONTEXT_SPECIFIC && idBlock.tagNumber === tag;
}

/** Returns the values of the attributes or extensions with an object identifier. */
function valuesOf(items: AsnType[], oid: string): AsnType[] {
  return items.map(childrenOf)
    .filter(([id]) => id instanceof ObjectIdentifier && id.getValue() === oid)
    .map((parts) => parts.at(-1)!);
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
