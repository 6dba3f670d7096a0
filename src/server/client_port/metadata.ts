/**
 * Encoding of the `grpc-timeout` and `grpc-message` headers.
 *
 * @module
 */

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/**
 * Parses a `grpc-timeout` such as `"5S"` or `"200m"` into milliseconds. Returns `Infinity` if the
 * header is absent and undefined if it is malformed.
 */
export function readTimeoutMs(text: string | undefined): number | undefined {
  if (text === undefined) return Infinity;
  const unit = UNIT_MS[text[text.length - 1]!];
  if (unit === undefined || !/^\d{1,8}.$/.test(text)) return undefined;
  return parseInt(text, 10) * unit;
}

/** Formats milliseconds as a `grpc-timeout`, which allows at most eight digits. */
export function writeTimeoutMs(ms: number): string {
  const whole = Math.max(1, Math.ceil(ms));
  return whole < 1e8 ? `${whole}m` : `${Math.min(99_999_999, Math.ceil(whole / 1000))}S`;
}

/** Percent-encodes a `grpc-message`: escapes `%` and all bytes outside printable ASCII. */
export function encodeStatusMessage(text: string): string {
  return text.toWellFormed().replace(/[^ -$&-~]+/g, encodeURIComponent);
}
