/**
 * The name that a node's certificate carries, and how a certificate is checked for a name.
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
 * The name in the certificate of a node, a subject alternative name of type DNS:
 * `node-<id>.<cluster id>.flaredb`.
 *
 * @throws ConfigError when the cluster's id cannot be part of a DNS name: then it needs another name,
 *   or the transport a `peerName` of its own.
 */
export function nodeCertificateName(clusterId: string, nodeId: number): string {
  return nameInCluster(`node-${nodeId}`, clusterId);
}

/**
 * The name of a node or client in a cluster. Names have no capitals, so neither has the id: those of
 * two clusters would be the same.
 *
 * @throws ConfigError when the cluster's id cannot be part of it.
 */
export function nameInCluster(label: string, clusterId: string): string {
  const name = `${label}.${clusterId}.flaredb`;
  if (name.length > NAME_LENGTH_MAX || !clusterId.split(".").every((part) => LABEL.test(part))) {
    throw new ConfigError(
      "With TLS the cluster's id must be lower-case letters, digits, _, - and single dots, at most " +
        "63 between two dots, as it is part of the names in certificates: current value is " +
        `"${clusterId}"`,
    );
  }
  return name;
}

/**
 * Whether a certificate carries exactly this DNS name, in lower case, as a subject alternative name. A
 * wildcard or a common name does not count.
 *
 * @param bytes the certificate in DER, as `getPeerCertificate().raw` has it, or in PEM.
 */
export function certificateHasName(bytes: string | Uint8Array, name: string): boolean {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  // `checkHost` differs between runtimes, so both checks are required.
  const host = certificate.checkHost(name, { subject: "never", wildcards: false });
  if (host === undefined) return false;
  return dnsNames(certificate).includes(name);
}

/**
 * The common name of a certificate's subject, in DER; undefined when it has none, or does not say clearly
 * which.
 */
export function certificateCommonName(der: Uint8Array): string | undefined {
  const { subject = "" } = new X509Certificate(Buffer.from(der));
  const [name, ...more] = subject.split("\n").filter((line) => line.startsWith("CN="));
  return more.length > 0 || name === "CN=" || name?.includes("\\") ? undefined : name?.slice(3);
}

/** What a certificate's alternative names say of DNS; whether it has one tells `certificateHasName`. */
export function certificateDnsNames(bytes: string | Uint8Array): string[] {
  return dnsNames(new X509Certificate(Buffer.from(bytes as Uint8Array)));
}

function dnsNames({ subjectAltName = "" }: X509Certificate): string[] {
  return subjectAltName.split(", ").filter((name) => name.startsWith(SAN_DNS))
    .map((name) => name.slice(SAN_DNS.length));
}

/**
 * Whether a certificate is for a host, a name or an IP address, by its alternative names. A wildcard
 * counts; a common name does not, for those of clients are chosen freely.
 */
export function certificateIsForHost(bytes: string | Uint8Array, host: string): boolean {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  // `checkHost` differs between runtimes, so both checks are required.
  return dnsNames(certificate).length > 0 &&
    certificate.checkHost(host, { subject: "never" }) !== undefined;
}

/** The alternative names of a certificate, in DER or PEM, or else its subject: for people. */
export function certificateNames(bytes: string | Uint8Array): string {
  const certificate = new X509Certificate(Buffer.from(bytes as Uint8Array));
  return certificate.subjectAltName ?? certificate.subject.replaceAll("\n", ", ");
}
