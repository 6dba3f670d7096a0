/**
 * Certificate revocation lists (CRLs).
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { fromBER, Integer, Sequence, UTCTime } from "asn1js";
import { errorMessage } from "../../base/error_message.ts";
import type { Logger } from "../../raft/logger.ts";
import { CertificateError } from "./errors.ts";
import { childrenOf } from "./node_name.ts";

const PEM_BLOCK = /-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/g;

/**
 * A CRL file in DER or PEM. As in etcd 3.7, the file itself is trusted: only its serial numbers
 * count, and a change applies to the next handshake. If the new content is invalid, the old list
 * stays in use.
 */
export class RevocationFile {
  readonly #path: string;
  readonly #logger: Logger;
  readonly #onChange: () => void;
  /** Identifies the file content that was read last. */
  #version: string;
  #serialNumbers: ReadonlySet<bigint>;
  /** Revoked serial numbers that have been logged. */
  readonly #logged = new Set<bigint>();

  /** @throws CertificateError if the file is missing or invalid. */
  constructor(path: string, logger: Logger, onChange: () => void = () => {}) {
    this.#path = path;
    this.#logger = logger;
    this.#onChange = onChange;
    this.#version = versionOf(path);
    this.#serialNumbers = readSerialNumbers(path);
  }

  /** Whether a hexadecimal serial number is listed. Logs the first match of each number. */
  has(serialNumber: string): boolean {
    this.reload();
    const number = BigInt(`0x${serialNumber.replace("-", "")}`);
    if (!this.#serialNumbers.has(number)) return false;
    if (!this.#logged.has(number)) {
      this.#logger.warn(`rejected the certificate ${serialNumber}: revoked in ${this.#path}`);
    }
    this.#logged.add(number);
    return true;
  }

  /** Reads the file if it has changed, and then calls `onChange`. */
  reload(): void {
    const version = versionOf(this.#path);
    if (version === this.#version) return;
    this.#version = version;
    try {
      this.#serialNumbers = readSerialNumbers(this.#path);
    } catch (error) {
      return this.#logger.warn(`keeping the old revocation list: ${errorMessage(error)}`);
    }
    this.#onChange();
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
    const text = `cannot read the revocation list ${path}: ${errorMessage(cause)}`;
    throw new CertificateError(text, { cause });
  }
}

function serialNumbersOf(der: Uint8Array): bigint[] {
  // The parser's default node limit would reject a list of more than a few thousand entries.
  const { result } = fromBER(new Uint8Array(der), { maxNodes: der.length + 1 });
  if (result.error !== "") throw new Error(result.error);
  // RFC 5280 §5.1: the entries are the only sequence after `thisUpdate`. `GeneralizedTime` is a
  // subclass of `UTCTime`.
  const fields = childrenOf(childrenOf(result)[0]);
  const thisUpdate = fields.findIndex((field) => field instanceof UTCTime);
  if (thisUpdate === -1) throw new Error("it is not a CRL");
  const entries = fields.slice(thisUpdate).find((field) => field instanceof Sequence);
  return childrenOf(entries).map(childrenOf).map(([serial]) => {
    if (!(serial instanceof Integer)) throw new Error("an entry has no serial number");
    const number = serial.toBigInt();
    return number < 0n ? -number : number;
  });
}
