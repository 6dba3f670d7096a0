/**
 * Certificate expiry warnings. Open connections survive expiry, so without a warning it may go
 * unnoticed until the next restart.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";
import { type Certificates, readCertificates } from "./certificates.ts";

const DAY_MS = 86_400_000;

/** Number of days before certificate expiry at which warnings start. */
export const EXPIRY_WARNING_DAYS = 30;

/**
 * Returns the time in Unix milliseconds at which the certificates become unusable: when any
 * certificate in the local chain, or every CA, has expired.
 */
export function certificateExpiryMs({ certificate, ca }: Certificates): number {
  const ends = (pem: string | Uint8Array): number[] =>
    readCertificates("a certificate", pem).map(({ validTo }) => Date.parse(validTo));
  const own = Math.min(...ends(certificate));
  return ca === undefined ? own : Math.min(own, Math.max(...ends(ca)));
}

/** Logs a daily warning while certificates are expired or about to expire. */
export class ExpiryMonitor {
  readonly #logger: Logger;
  readonly #name: string;
  readonly #nowMs: () => number;
  #expiryMs: number;
  #warnedMs = -Infinity;
  #warnedExpired = false;

  /**
   * @param name Name of the certificate in log messages.
   * @param nowMs Clock in Unix milliseconds.
   */
  constructor(name: string, expiryMs: number, logger: Logger, nowMs: () => number) {
    this.#name = name;
    this.#expiryMs = expiryMs;
    this.#logger = logger;
    this.#nowMs = nowMs;
  }

  /** Whole days until expiry; 0 once expired. */
  get daysLeft(): number {
    return Math.max(0, Math.floor((this.#expiryMs - this.#nowMs()) / DAY_MS));
  }

  /** Sets the expiry time after a certificate rotation. */
  renew(expiryMs: number): void {
    this.#expiryMs = expiryMs;
    this.#warnedMs = -Infinity;
  }

  /** Logs an expiry warning if one is due. */
  check(): void {
    const now = this.#nowMs();
    if (this.daysLeft >= EXPIRY_WARNING_DAYS) return;
    const isExpired = now >= this.#expiryMs;
    if (now - this.#warnedMs < DAY_MS && isExpired === this.#warnedExpired) return;
    this.#warnedMs = now;
    this.#warnedExpired = isExpired;
    const end = new Date(this.#expiryMs).toISOString();
    const what = `the certificate ${this.#name} or its CA`;
    this.#logger.warn(
      isExpired
        ? `${what} expired at ${end}: new connections fail until it is renewed`
        : `${what} expires at ${end}: ${this.daysLeft} days are left`,
    );
  }
}
