/**
 * Hot reloading of certificate files, so that certificates can be rotated without a restart.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import { clearInterval, setInterval } from "node:timers";
import { checkOptionNames } from "../../base/option_names.ts";
import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import { applyOptionTable, type Logger, type OptionTable, SILENT_LOGGER } from "../../raft/mod.ts";
import { type Certificates, type CertificateSource, checkCertificates } from "./certificates.ts";
import { RevocationFile } from "./crl.ts";
import { CertificateError } from "./errors.ts";
import { certificateExpiryMs, ExpiryMonitor } from "./expiry.ts";
import { readCertificateFile, readCertificateFileAsync } from "./read_file.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Options for `CertificateFiles`. */
export interface CertificateFilesOptions {
  /** Path of the CA bundle. Required to verify the remote side's certificate. */
  readonly ca?: string;
  /** Path of the certificate, followed by any intermediate certificates. */
  readonly certificate: string;
  /** Path of the private key. */
  readonly privateKey: string;
  /**
   * Path of a certificate revocation list in DER or PEM. Remote certificates on it are rejected, and
   * their open connections are closed within `pollMs`. Its signature and expiry are not checked.
   *
   * @default no revocation check
   */
  readonly crl?: string;
  /**
   * Polling interval in milliseconds. At least 10.
   *
   * @default 2000
   */
  readonly pollMs?: number;
  /**
   * Receives reload messages and expiry warnings.
   *
   * @default no logging
   */
  readonly logger?: Logger;
  /**
   * Clock for expiry warnings, in Unix milliseconds.
   *
   * @default Date.now
   */
  readonly nowMs?: () => number;
}

type Contents = readonly (Buffer | undefined)[];

const FILES_OPTIONS = {
  ca: true,
  certificate: true,
  privateKey: true,
  crl: true,
  pollMs: { default: 2_000, min: 10, max: LONGEST_TIMER_MS },
  logger: { default: SILENT_LOGGER },
  nowMs: true,
} satisfies OptionTable<CertificateFilesOptions>;

/**
 * A certificate source that polls PEM files.
 *
 * A change takes effect once two consecutive polls read the same valid content, so within about
 * twice `pollMs`. If a file is missing or incomplete, or the key does not match, the old
 * certificates stay in use and one warning is logged. Open connections are unaffected. Logs a daily
 * warning from 30 days before expiry.
 */
export class CertificateFiles implements CertificateSource {
  /** Whether `crl` lists a hexadecimal serial number. Undefined without `crl`. */
  readonly isRevoked: ((serialNumber: string) => boolean) | undefined;
  readonly #crl: RevocationFile | undefined;
  readonly #options: CertificateFilesOptions;
  readonly #logger: Logger;
  readonly #paths: readonly (string | undefined)[];
  readonly #listeners = new Set<() => void>();
  #certificates: Certificates;
  /** File contents in use. `found` holds the contents from the latest poll. */
  #used: Contents;
  #found: Contents;
  readonly #expiry: ExpiryMonitor;
  #lastFailure = "";
  #reading = false;
  readonly #timer: ReturnType<typeof setInterval>;

  /**
   * Loads the files and starts polling them.
   *
   * @throws CertificateError if a file is missing or invalid.
   * @throws ConfigError if `pollMs` is out of range.
   */
  constructor(options: CertificateFilesOptions) {
    checkOptionNames(options, FILES_OPTIONS);
    const { pollMs, logger } = applyOptionTable(options, FILES_OPTIONS);
    this.#options = options;
    this.#logger = logger;
    this.#paths = [options.ca, options.certificate, options.privateKey];
    this.#used = this.#paths.map((path) =>
      path === undefined ? undefined : readCertificateFile(path)
    );
    this.#found = this.#used;
    this.#certificates = this.#checked(this.#used);
    if (options.crl !== undefined) {
      const crl = this.#crl = new RevocationFile(options.crl, this.#logger, () => this.#notify());
      this.isRevoked = (serialNumber) => crl.has(serialNumber);
    }
    this.#expiry = new ExpiryMonitor(
      options.certificate,
      certificateExpiryMs(this.#certificates),
      this.#logger,
      options.nowMs ?? Date.now,
    );
    this.#expiry.check();
    this.#timer = setInterval(() => void this.#poll(), pollMs);
    this.#timer.unref();
  }

  /** The certificates to use for the next connection. */
  current(): Certificates {
    return this.#certificates;
  }

  /** Whole days until the current certificates expire; 0 once they have expired. */
  get daysLeft(): number {
    return this.#expiry.daysLeft;
  }

  /** Path of the private key file. */
  get privateKeyPath(): string {
    return this.#options.privateKey;
  }

  /** Calls `listener` after each reload. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Stops watching the files. */
  close(): void {
    clearInterval(this.#timer);
    this.#listeners.clear();
  }

  /** Reloads changed files once two consecutive reads agree, to avoid loading a partial write. */
  async #poll(): Promise<void> {
    this.#expiry.check();
    if (this.#reading) return;
    this.#reading = true;
    try {
      this.#crl?.reload();
      const before = this.#found;
      this.#found = await Promise.all(
        this.#paths.map((path) => path === undefined ? undefined : readCertificateFileAsync(path)),
      );
      if (same(this.#found, this.#used)) this.#lastFailure = "";
      else if (same(this.#found, before)) this.#use(this.#found);
    } catch (error) {
      this.#keepOld(errorMessage(error));
    } finally {
      this.#reading = false;
    }
  }

  /**
   * Activates new file contents and notifies listeners.
   *
   * @throws CertificateError if the contents are invalid.
   */
  #use(contents: Contents): void {
    this.#certificates = this.#checked(contents);
    this.#used = contents;
    this.#expiry.renew(certificateExpiryMs(this.#certificates));
    this.#lastFailure = "";
    this.#logger.info(`reloaded certificates from ${this.#options.certificate}`);
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /**
   * Validates file contents and returns them as certificates.
   *
   * @throws CertificateError if the contents are invalid.
   */
  #checked([ca, certificate, privateKey]: Contents): Certificates {
    const certificates: Certificates = {
      ...(ca && { ca }),
      certificate: certificate!,
      privateKey: privateKey!,
    };
    try {
      checkCertificates(certificates);
    } catch (error) {
      const files = this.#paths.filter((path) => path !== undefined).join(", ");
      throw new CertificateError(`${errorMessage(error)} (files: ${files})`, { cause: error });
    }
    return certificates;
  }

  /** Logs a reload failure, unless it repeats the previous failure. */
  #keepOld(reason: string): void {
    if (reason === this.#lastFailure) return;
    this.#lastFailure = reason;
    this.#logger.warn(`keeping the old certificates: ${reason}`);
  }
}

function same(contents: Contents, other: Contents): boolean {
  return contents.every((bytes, index) => {
    const others = other[index];
    return bytes === undefined || others === undefined ? bytes === others : bytes.equals(others);
  });
}
