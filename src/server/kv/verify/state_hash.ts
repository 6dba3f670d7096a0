/**
 * Hashes the store's state to detect divergence between members. Consistent members with the same
 * compacted revision have equal hashes. Hashing also verifies every row's checksum.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { freeBytes } from "../../../api/internal.ts";
import type { Clock } from "../../../api/node.ts";
import { sequenceHash } from "../index/history_index.ts";
import { KvCorruptError } from "../model/errors.ts";
import type { Database } from "../database/database.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { STEP_PAUSE_MS } from "../mvcc/work_meter.ts";
import { readMeta, readRecords } from "../database/schema.ts";
import { HistoryTable } from "../database/history_table.ts";
import { extendHash, recordChecksum } from "../database/row_checksum.ts";
import { ROWS_DIFFER } from "./consistency.ts";

/** Time spent hashing per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/**
 * Hashes all key versions up to `history` row `last`, yielding to the event loop periodically.
 *
 * @param reader Connection with an open read transaction.
 * @param last Undefined for all rows, which also verifies that none is missing.
 * @throws KvCorruptError if a row is corrupt.
 */
export async function hashVersions(
  reader: Database,
  last: number | undefined,
  clock: Clock,
): Promise<number> {
  let [hash, sum, sliceEnd] = [0, 0, clock.now() + SLICE_MS];
  for (const { rows, records } of new HistoryTable(reader).pages(last)) {
    freeBytes(records);
    for (const { sequence, checksum } of rows) {
      hash = extendHash(hash, checksum);
      sum = (sum + sequenceHash(sequence)) | 0;
    }
    if (clock.now() < sliceEnd) continue;
    await new Promise<void>((resolve) => void clock.after(STEP_PAUSE_MS, resolve));
    sliceEnd = clock.now() + SLICE_MS;
  }
  if (last === undefined && sum !== readMeta(reader).historySum) {
    throw new KvCorruptError(reader.path, ROWS_DIFFER);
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
