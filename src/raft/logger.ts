/**
 * The logging interface used throughout the package.
 *
 * @module
 */

/** A leveled logger. Message texts are not a stable API. */
export interface Logger {
  /** Logs diagnostic detail. */
  debug(text: string): void;
  /** Logs a normal operational event. */
  info(text: string): void;
  /** Logs a condition that may need an operator's attention. */
  warn(text: string): void;
  /** Logs a failure. */
  error(text: string): void;
}

/** A logger that discards all messages. */
export const SILENT_LOGGER: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
};

/** Returns a logger that rewrites each message before it passes it on. */
export function mapLogger(logger: Logger, rewrite: (text: string) => string): Logger {
  if (logger === SILENT_LOGGER) return logger;
  const at = (level: keyof Logger) => (text: string) => logger[level](rewrite(text));
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
