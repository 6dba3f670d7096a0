/**
 * Human-readable formatting of numbers, sizes and times.
 *
 * @module
 */

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const precise = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });

/** Formats a number as `12,345`. Values below 10 keep two significant digits. */
export function count(value: number): string {
  return value < 10 && value % 1 !== 0 ? precise.format(value) : whole.format(value);
}

/** Formats a byte count, such as `1.2 MB`. */
export function size(bytes: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  const at = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${count(bytes / 1000 ** at)} ${units[at]}`;
}

/** Formats a latency, such as `2.4 ms` or `1.3 s`. */
export function duration(ms: number): string {
  return ms < 1000 ? `${count(ms)} ms` : `${precise.format(ms / 1000)} s`;
}

/** Formats a time span, such as `3 h 12 min`. */
export function span(seconds: number): string {
  const [days, hours, minutes] = [86_400, 3600, 60].map((unit) => Math.floor(seconds / unit));
  if (days! > 0) return `${days} d ${hours! % 24} h`;
  if (hours! > 0) return `${hours} h ${minutes! % 60} min`;
  const rest = Math.floor(seconds % 60);
  if (minutes === 0) return `${rest} s`;
  return rest === 0 ? `${minutes} min` : `${minutes} min ${rest} s`;
}

/** Formats a timestamp as local time, such as `14:03:27`. */
export function clock(at: number): string {
  return new Date(at).toLocaleTimeString("en-GB");
}

/** Formats a lease ID in hexadecimal, as `etcdctl` does. */
export function leaseId(id: string): string {
  return BigInt.asUintN(64, BigInt(id)).toString(16).padStart(16, "0");
}
