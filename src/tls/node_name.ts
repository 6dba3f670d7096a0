/**
 * Names in node certificates, and certificate name matching.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { ConfigError } from "../raft/errors.ts";

const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;
const SAN_DNS = "DNS:";
const NAME_LENGTH_MAX = 253;

/**
 * Returns a node's DNS subject alternative name: `node-<ID>.<cluster ID>.flaredb`.
 *
 * @throws ConfigError if the cluster ID is not valid in a DNS name. Choose another ID, or set the
 * transport's `peerName` option.
 */
export function nodeCertificateName(clusterId: string, nodeId: number): string {
  return nameInCluster(`node-${nodeId}`, clusterId);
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
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  // `checkHost` differs between runtimes, so both checks are required.
  const host = certificate.checkHost(name, { subject: "never", wildcards: false });
  if (host === undefined) return false;
  return dnsNames(certificate).includes(name);
}

/** Returns the common name of a DER certificate, or undefined if it is missing or ambiguous. */
export function certificateCommonName(der: Uint8Array): string | undefined {
  const { subject = "" } = new X509Certificate(Buffer.from(der));
  const [name, ...more] = subject.split("\n").filter((line) => line.startsWith("CN="));
  return more.length > 0 || name === "CN=" || name?.includes("\\") ? undefined : name?.slice(3);
}

/** Lists a certificate's DNS subject alternative names. Use `certificateHasName` to verify one. */
export function certificateDnsNames(bytes: string | Uint8Array): string[] {
  return dnsNames(new X509Certificate(Buffer.from(bytes as Uint8Array)));
}

function dnsNames({ subjectAltName = "" }: X509Certificate): string[] {
  return subjectAltName.split(", ").filter((name) => name.startsWith(SAN_DNS))
    .map((name) => name.slice(SAN_DNS.length));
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
  const has = (text: string) => certificate.checkHost(text, { subject: "never" }) !== undefined;
  // Deno's `checkHost` compares literally, without wildcards or case folding, so the match is made
  // here. `checkHost` confirms that the SAN exists, because the list is parsed from text.
  return dnsNames(certificate)
    .some((san) => patterns.includes(san.toLowerCase()) && (has(name) || has(san)));
}

/** Formats a certificate's subject alternative names, or else its subject, for error messages. */
export function certificateNames(bytes: string | Uint8Array): string {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  return certificate.subjectAltName ?? certificate.subject.replaceAll("\n", ", ");
}
