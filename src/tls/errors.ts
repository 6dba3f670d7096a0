/**
 * TLS configuration errors.
 *
 * @module
 */

import { RaftError } from "../raft/errors.ts";

/** Thrown when a certificate or private key is missing or invalid. */
export class CertificateError extends RaftError {
  /** Creates an error with the code `CERTIFICATE`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("CERTIFICATE", message, options);
  }
}
