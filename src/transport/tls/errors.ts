/**
 * TLS configuration errors.
 *
 * @module
 */

import { RaftError } from "../../raft/errors.ts";

/** Thrown when a certificate or private key is missing or invalid. */
export class CertificateError extends RaftError {
  static {
    this.brand("CertificateError");
  }

  /** Creates an error with the code `CERTIFICATE`. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("CERTIFICATE", message, options);
  }
}

/** Returns the message of a TLS error without OpenSSL's thread ID and source location. */
export function tlsErrorMessage({ message }: Error): string {
  return /:SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message.split("\n")[0];
}
