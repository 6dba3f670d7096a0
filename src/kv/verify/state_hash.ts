/**
 * Hashes the store's state to detect divergence between members. Consistent members with the same
 * compacted revision have equal hashes. Version chain links are excluded, because they depend on
 * the timing of physical compaction. Hashing also verifies every row's checksum.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { Clock } from "../../node/contract/clock.ts";
import type { Database } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { STEP_PAUSE_MS } from "../mvcc/work_meter.ts";
import { readRecords } from "../sqlite/schema.ts";
import {
  HISTORY_SUM_SQL,
  historyChecksum,
  keyChecksum,
  recordChecksum,
} from "../sqlite/row_checksum.ts";

/** Maximum rows per query. */
const PAGE_ROWS = 64;

/** Total key and value size at which a query ends. */
const PAGE_BYTES = 1024 * 1024;

const NUMBERS = ["integer", "integer", "integer", "integer", "integer", "integer"] as const;

/** Number of integer fields hashed per row. */
const ROW_NUMBERS = 4;

/** Time spent hashing per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/**
 * Hashes all key versions up to a revision, yielding to the event loop periodically.
 *
 * @param reader Connection with an open read transaction.
 * @throws KvCorruptError if a row is corrupt.
 */
export async function hashVersions(
  reader: Database,
  revisionMax: number,
  clock: Clock,
): Promise<number> {
  const page = reader.query(
    `SELECT h.sequence, h.revision, h.create_revision, h.version, h.checksum,
       h.sum = ${HISTORY_SUM_SQL}, h.key, h.lease, h.value
     FROM history h WHERE h.sequence > ? ORDER BY h.sequence LIMIT ${PAGE_ROWS}`,
    [...NUMBERS, "bytes", "bytes?", "bytes"],
  );
  const numbers = new Float64Array(PAGE_ROWS * ROW_NUMBERS);
  let [hash, last, sliceEnd] = [0, 0, clock.now() + SLICE_MS];
  for (;;) {
    let [count, pageBytes] = [0, 0];
    for (const row of page.iterate(last)) {
      const [sequence, revision, createRevision, version, checksum, valid, ...bytes] = row;
      const [key, lease, value] = bytes;
      if (valid !== 1 || historyChecksum(keyChecksum(key), revision, lease, value) !== checksum) {
        throw new KvCorruptError(reader.path, `row ${sequence} of history fails its checksum`);
      }
      if (revision > revisionMax) break;
      numbers.set([revision, createRevision, version, checksum], count++ * ROW_NUMBERS);
      last = sequence;
      pageBytes += key.length + value.length;
      if (pageBytes >= PAGE_BYTES) break;
    }
    hash = crc32(new Uint8Array(numbers.buffer, 0, count * ROW_NUMBERS * 8), hash);
    if (count < PAGE_ROWS && pageBytes < PAGE_BYTES) return hash;
    if (clock.now() < sliceEnd) continue;
    await new Promise<void>((resolve) => void clock.after(STEP_PAUSE_MS, resolve));
    sliceEnd = clock.now() + SLICE_MS;
  }
}

/** Extends `hash` with the leases, alarms, users and roles. */
export function hashRecords(reader: Database, hash: number): number {
  const leases = [...readLeases(reader)].sort(([a], [b]) => a < b ? -1 : 1);
  const alarms = readAlarms(reader).map(({ memberId, type }) => `${memberId} ${type}`).sort();
  const auth = [...readRecords(reader, "auth")].map(([key, value]) => recordChecksum(key, value));
  const parts = [leases.map(([id, { ttl }]) => `${id} ${ttl}`), alarms, auth];
  return crc32(parts.map((part) => part.join()).join("\n"), hash);
}
