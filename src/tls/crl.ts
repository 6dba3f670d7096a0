/**
 * Certificate revocation lists (CRLs). A separate entry point, so that the X.509 library loads only
 * when a list is configured.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { fromBER } from "asn1js";
import { CertificateRevocationList } from "pkijs";
import { errorMessage } from "../base/error_message.ts";
import type { Logger } from "../raft/logger.ts";
import type { Revocations } from "./certificates.ts";
import { CertificateError } from "./errors.ts";

const PEM_BLOCK = /-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/g;

/**
 * A CRL file in DER or PEM. As in etcd 3.7, the file itself is trusted: only its serial numbers
 * count, and a change applies to the next handshake. If the new content is invalid, the old list
 * stays in use.
 */
export class RevocationFile implements Revocations {
  readonly #path: string;
  readonly #logger: Logger;
  /** Identifies the file content that was read last. */
  #version: string;
  #serialNumbers: ReadonlySet<bigint>;
  /** Revoked serial numbers that have been logged. */
  readonly #logged = new Set<bigint>();

  /** @throws CertificateError if the file is missing or invalid. */
  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    this.#version = versionOf(path);
    this.#serialNumbers = readSerialNumbers(path);
  }

  /** Whether a hexadecimal serial number is listed. Logs the first match of each number. */
  has(serialNumber: string): boolean {
    this.#reload();
    const number = BigInt(`0x${serialNumber.replace("-", "")}`);
    if (!this.#serialNumbers.has(number)) return false;
    if (!this.#logged.has(number)) {
      this.#logger.warn(`Rejected the certificate ${serialNumber}: revoked in ${this.#path}`);
    }
    this.#logged.add(number);
    return true;
  }

  #reload(): void {
    const version = versionOf(this.#path);
    if (version === this.#version) return;
    this.#version = version;
    try {
      this.#serialNumbers = readSerialNumbers(this.#path);
    } catch (error) {
      this.#logger.warn(`Keeping the old revocation list: ${errorMessage(error)}`);
    }
  }
}

function versionOf(path: string): string {
  try {
    const { ino, size, ctimeMs } = statSync(path);
    return `${ino} ${size} ${ctimeMs}`;
  } catch {
    return "missing";
  }
}

function readSerialNumbers(path: string): Set<bigint> {
  try {
    const bytes = readFileSync(path);
    const blocks = [...bytes.toString("latin1").matchAll(PEM_BLOCK)]
      .map(([, text]) => Buffer.from(text, "base64"));
    return new Set((blocks.length === 0 ? [bytes] : blocks).flatMap(serialNumbersOf));
  } catch (cause) {
    const text = `Cannot read the revocation list ${path}: ${errorMessage(cause)}`;
    throw new CertificateError(text, { cause });
  }
}

function serialNumbersOf(der: Uint8Array): bigint[] {
  // The parser's default node limit allows only a few thousand entries.
  const { result } = fromBER(new Uint8Array(der), { maxNodes: der.length + 1 });
  if (result.error !== "") throw new Error(result.error);
  const { revokedCertificates = [] } = new CertificateRevocationList({ schema: result });
  return revokedCertificates.map(({ userCertificate }) => userCertificate.toBigInt())
    .map((number) => number < 0n ? -number : number);
}
