/**
 * Duration arguments in etcd's format: `30s`, `10m`, `1h30m`.
 *
 * @module
 */

import { UsageError } from "./errors.ts";

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/**
 * Parses a duration into milliseconds. Only `0` may omit the unit.
 *
 * @throws UsageError mentioning `name` if the duration is invalid.
 */
export function parseDuration(name: string, text: string): number {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ns|us|ms|s|m|h)/g)];
  const ms = parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit], 0);
  const isValid = parts.map(([part]) => part).join("") === text && text !== "" || text === "0";
  if (isValid && Number.isSafeInteger(Math.round(ms))) return Math.round(ms);
  throw new UsageError(`${name} must be a duration such as 30s, 10m or 1h30m: got "${text}"`);
}
