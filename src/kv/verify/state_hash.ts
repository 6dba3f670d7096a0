/**
 * A hash of what the store holds up to a revision, to compare members with. Members that are compacted
 * at the same revision have the same rows, so those of equal state have equal hashes. How rows are
 * linked does not count: it depends on when compaction removed others. Every row is checked on the way.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { Clock } from "../../node/contract/clock.ts";
import type { Database } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { readAlarms, readLeases } from "../mvcc/lease_table.ts";
import { readRecords } from "../sqlite/schema.ts";
import {
  HISTORY_SUM_SQL,
  historyChecksum,
  keyChecksum,
  recordChecksum,
} from "../sqlite/row_checksum.ts";

/** Rows that are read at a time: each may hold a value of many bytes. */
const PAGE_ROWS = 64;

const NUMBERS = ["integer", "integer", "integer", "integer", "integer", "integer"] as const;

/** The numbers that are hashed of a row. */
const ROW_NUMBERS = 4;

/** For how long rows are read in one tick of the event loop, in milliseconds. */
const SLICE_MS = 2;

/**
 * Hashes all versions of keys up to a revision, without keeping the event loop for long.
 *
 * @param reader sees one state until the end.
 * @throws KvCorruptError when a row is damaged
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
    const rows = page.all(last);
    let count = 0;
    for (const row of rows) {
      const [sequence, revision, createRevision, version, checksum, sound, ...bytes] = row;
      const [key, lease, value] = bytes;
      if (sound !== 1 || historyChecksum(keyChecksum(key), revision, lease, value) !== checksum) {
        throw new KvCorruptError(reader.path, `row ${sequence} of history fails its checksum`);
      }
      if (revision > revisionMax) break;
      numbers.set([revision, createRevision, version, checksum], count++ * ROW_NUMBERS);
      last = sequence;
    }
    hash = crc32(new Uint8Array(numbers.buffer, 0, count * ROW_NUMBERS * 8), hash);
    if (count < PAGE_ROWS) return hash;
    if (clock.now() < sliceEnd) continue;
    await new Promise<void>((resolve) => void clock.after(0, resolve));
    sliceEnd = clock.now() + SLICE_MS;
  }
}

/** Continues a hash with the leases, the alarms, and users and roles. */
export function hashRecords(reader: Database, hash: number): number {
  const leases = [...readLeases(reader)].sort(([a], [b]) => a < b ? -1 : 1);
  const alarms = readAlarms(reader).map(({ memberId, type }) => `${memberId} ${type}`).sort();
  const auth = [...readRecords(reader, "auth")].map(([key, value]) => recordChecksum(key, value));
  const parts = [leases.map(([id, { ttl }]) => `${id} ${ttl}`), alarms, auth];
  return crc32(parts.map((part) => part.join()).join("\n"), hash);
}
