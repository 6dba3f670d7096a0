/**
 * Hashes the store's state to detect divergence between members. Consistent members with the same
 * compacted revision have equal hashes. Hashing also verifies every row's checksum.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { freeBytes } from "../../../api/internal.ts";
import type { Database } from "../database/database.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { readMeta, readRecords } from "../database/schema.ts";
import { extendHash, recordChecksum } from "../database/row_checksum.ts";
import { completeHistory } from "./consistency.ts";
import type { IncrementalRead } from "../mvcc/range_cursor.ts";

/**
 * Hashes all key versions up to `history` row `last`.
 *
 * @param reader Connection with an open read transaction.
 * @param last Undefined for all rows, which also verifies that none is missing.
 * @throws KvCorruptError if a row is corrupt.
 */
export function* hashVersions(reader: Database, last?: number): IncrementalRead<number> {
  const historySum = last === undefined ? readMeta(reader).historySum : undefined;
  let hash = 0;
  for (const { rows, records } of completeHistory(reader, last, historySum)) {
    freeBytes(records);
    for (const { checksum } of rows) hash = extendHash(hash, checksum);
    yield;
  }
  return hash;
}

/** Extends `hash` with the leases, alarms, users and roles. */
export function hashRecords(reader: Database, hash: number): number {
  const leases = [...readLeases(reader)].sort(([a], [b]) => a < b ? -1 : 1);
  const alarms = readAlarms(reader).map(({ memberId, type }) => `${memberId} ${type}`).sort();
  const auth = [...readRecords(reader, "auth")].map(([key, value]) => recordChecksum(key, value));
  const parts = [leases.map(([id, { ttl }]) => `${id} ${ttl}`), alarms, auth];
  return crc32(parts.map((part) => part.join()).join("\n"), hash);
}
