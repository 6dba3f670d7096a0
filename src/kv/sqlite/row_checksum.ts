/**
 * Row checksums, verified on every read so that corrupt data is never served.
 *
 * Integer columns have a weighted sum that is checked in SQL, which keeps metadata-only reads
 * cheap. Keys and values have a CRC-32, checked in JavaScript. The CRC is seeded with the revision,
 * so bytes from another row do not match.
 *
 * @module
 */

import { crc32 } from "node:zlib";

/** Checksum modulus. It is prime, so any single bit flip in a column changes the weighted sum. */
const MODULUS = 2_147_483_647;

/** Checksum of the integer columns of a `history` row. The products stay well below 2^53. */
export function historySum(
  sequence: number,
  revision: number,
  createRevision: number,
  version: number,
  previous: number,
  jump: number,
  ordinal: number,
  hasLease: boolean,
): number {
  return (1 + (hasLease ? 61 : 0) + sequence * 31 + revision * 37 + createRevision * 41 +
    version * 43 + previous * 47 +
    jump * 53 + ordinal * 59) % MODULUS;
}

/** {@linkcode historySum} as an SQL expression over `history` row `h`. */
export const HISTORY_SUM_SQL =
  "((1 + (h.lease IS NOT NULL) * 61 + h.sequence * 31 + h.revision * 37 + h.create_revision * 41 + " +
  `h.version * 43 + h.previous * 47 + h.jump * 53 + h.ordinal * 59) % ${MODULUS})`;

/** Checksum of the integer columns of a `current` row. */
export function currentSum(sequence: number, version: number, lease: bigint | null): number {
  const ofLease = lease === null ? 0 : 61 + Number(lease % BigInt(MODULUS)) * 41;
  return (1 + sequence * 31 + version * 37 + ofLease) % MODULUS;
}

/** {@linkcode currentSum} as an SQL expression over `current` row `c`. */
export const CURRENT_SUM_SQL = "((1 + c.sequence * 31 + c.version * 37 + " +
  `ifnull(61 + c.lease % ${MODULUS} * 41, 0)) % ${MODULUS})`;

/** CRC-32 of a `history` row's value and lease, seeded with its key checksum and revision. */
export function historyChecksum(
  keyChecksum: number,
  revision: number,
  lease: Uint8Array | null,
  value: Uint8Array,
): number {
  let checksum = (keyChecksum ^ revision) >>> 0;
  // On Node 22, `crc32` returns 0 for an empty blob read from SQLite.
  if (value.length > 0) checksum = crc32(value, checksum);
  return lease === null ? checksum : crc32(lease, checksum);
}

/** CRC-32 of a key, which seeds the row checksum. */
export function keyChecksum(key: Uint8Array): number {
  return crc32(key);
}

/** Checksum of a row in the `auth` or `node_state` table. */
export function recordChecksum(key: string, value: Uint8Array): number {
  const head = crc32(`${key.length}\n${key}`);
  return value.length === 0 ? head : crc32(value, head);
}

/** Checksum of a row that has only integer columns, given in column order. */
export function integersChecksum(...counters: readonly (number | bigint)[]): number {
  return crc32(counters.join("\n"));
}
