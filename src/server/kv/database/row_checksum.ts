/**
 * Row checksums, verified on every read so that corrupt data is never served.
 *
 * @module
 */

import { crc32 } from "node:zlib";

/** CRC-32 of a `history` record, seeded with its sequence number to detect misplaced rows. */
export function historyChecksum(sequence: number, record: Uint8Array): number {
  return crc32(record, sequence >>> 0);
}

/** Extends the hash of a list of rows with the next row's checksum. One-to-one in each argument. */
export function extendHash(hash: number, checksum: number): number {
  const mixed = Math.imul(hash ^ checksum, 0x9e3779b1);
  return (mixed ^ mixed >>> 15) >>> 0;
}

/** Checksum of a row in the `auth`, `lease` or `node_state` table. */
export function recordChecksum(key: string, value: Uint8Array): number {
  const head = crc32(`${key.length}\n${key}`);
  return value.length === 0 ? head : crc32(value, head);
}

/** Checksum of a row that has only integer columns, given in column order. */
export function integersChecksum(...counters: readonly (number | bigint)[]): number {
  return crc32(counters.join("\n"));
}
