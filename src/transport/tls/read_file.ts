/**
 * Reads certificate and key files. A separate entry point, so that clients do not load the code
 * for certificate rotation.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { errorMessage } from "../../base/error_message.ts";
import { CertificateError } from "./errors.ts";

/** Maximum size of a certificate or key file: 1 MiB. */
export const CERTIFICATE_FILE_BYTES_MAX = 1024 * 1024;

/**
 * Reads a certificate or key file synchronously.
 *
 * @throws CertificateError if the file is unreadable or too large.
 */
export function readCertificateFile(path: string): Buffer {
  try {
    return checkSize(path, readFileSync(path));
  } catch (error) {
    throw unreadable(path, error);
  }
}

/** Asynchronous version of {@linkcode readCertificateFile}. */
export async function readCertificateFileAsync(path: string): Promise<Buffer> {
  try {
    return checkSize(path, await readFile(path));
  } catch (error) {
    throw unreadable(path, error);
  }
}

function unreadable(path: string, cause: unknown): CertificateError {
  if (cause instanceof CertificateError) return cause;
  return new CertificateError(`cannot read ${path}: ${errorMessage(cause)}`, { cause });
}

function checkSize(path: string, bytes: Buffer): Buffer {
  if (bytes.length <= CERTIFICATE_FILE_BYTES_MAX) return bytes;
  throw new CertificateError(
    `a certificate file must have at most ${CERTIFICATE_FILE_BYTES_MAX} bytes: ` +
      `${path} has ${bytes.length}`,
  );
}
