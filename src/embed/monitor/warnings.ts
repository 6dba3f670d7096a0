/**
 * Warnings about the environment in which a node runs.
 *
 * @module
 */

import process from "node:process";
import { clearInterval, setInterval } from "node:timers";
import { isOpenToOthers } from "../../base/files.ts";
import { runtimeWarning } from "../../base/runtime.ts";
import { type Logger, SILENT_LOGGER } from "../../raft/mod.ts";
import {
  certificateExpiryMs,
  type CertificateSource,
  ExpiryMonitor,
} from "../../transport/tls/mod.ts";

/** Interval between certificate expiry checks in milliseconds. */
const EXPIRY_CHECK_MS = 60_000;

/** Logger that emits warnings as process warnings and discards other messages. */
export const PROCESS_WARNINGS: Logger = {
  ...SILENT_LOGGER,
  warn: (text) => process.emitWarning(text, "FlareDBWarning"),
};

/** Warns about a faulty runtime version, and about private paths that all local users can access. */
export function warnOfEnvironment(privatePaths: readonly string[], logger: Logger): void {
  const warning = runtimeWarning();
  if (warning !== undefined) logger.warn(warning);
  warnOfOpenPaths(privatePaths, logger);
}

/** Warns about private paths that all local users can access. */
export function warnOfOpenPaths(privatePaths: readonly string[], logger: Logger): void {
  for (const path of new Set(privatePaths)) {
    if (isOpenToOthers(path)) logger.warn(`${path} is accessible to all local users: run chmod o=`);
  }
}

/** Monitors the expiry of certificates that the application supplies, across rotations. */
export class CertificateMonitor extends ExpiryMonitor {
  readonly #timer: ReturnType<typeof setInterval>;
  readonly #unsubscribe: () => void;

  /** Starts monitoring, with an immediate first check. */
  constructor(name: string, source: CertificateSource, logger: Logger) {
    super(name, certificateExpiryMs(source.current()), logger, Date.now);
    this.check();
    this.#unsubscribe = source.subscribe(() => {
      try {
        this.renew(certificateExpiryMs(source.current()));
      } catch {
        // The listener that uses the certificates reports invalid ones.
      }
    });
    this.#timer = setInterval(() => this.check(), EXPIRY_CHECK_MS);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#unsubscribe();
  }
}
