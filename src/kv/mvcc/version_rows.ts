/**
 * Rows of `history` as queries return them: their columns, and the check that each of them goes
 * through before anything of it is used.
 *
 * @module
 */

import type { Row } from "../sqlite/columns.ts";
import { KvCorruptError } from "../model/errors.ts";
import {
  CURRENT_SUM_SQL,
  HISTORY_SUM_SQL,
  historyChecksum,
  keyChecksum,
} from "../sqlite/row_checksum.ts";
import { type KeyValue, NO_BYTES, NO_LEASE } from "../model/types.ts";
import type { ChainLink, ChainNode } from "./version_chain.ts";

/** The columns of a row `h`; whether it is sound and its value, or NULL, follow them. */
export const VERSION_SQL =
  "h.sequence, h.previous, h.jump, h.ordinal, h.key, h.create_revision, h.revision, " +
  "h.version, h.lease, h.checksum";

/** What they hold. */
export const VERSION_TYPES = [
  "integer",
  "integer",
  "integer",
  "integer",
  "bytes",
  "integer",
  "integer",
  "integer",
  "bytes?",
  "integer",
  "integer?",
  "bytes?",
] as const;

/** Whether the integers of a row `h` are sound. */
export const SUM_HOLDS = `h.sum = ${HISTORY_SUM_SQL}`;

/**
 * Whether those of a row `c` are not. Bytes count as 0 in a sum, and as more than any number where it
 * matters whether a key exists.
 */
export const CURRENT_CORRUPTED = `(c.sum <> ${CURRENT_SUM_SQL} OR typeof(c.version) <> 'integer')`;

/** What a damaged row is called that was found by its key. */
export const CORRUPTED_NEWEST = "a row of current, or the row of history that it leads to,";

/** One row of `history`. */
export interface Version extends ChainNode, ChainLink {
  readonly sequence: number;
  readonly jump: number;
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly revision: number;
  readonly lease: Uint8Array | null;
  readonly checksum: number;
  /** Undefined while it was not read. */
  value: Uint8Array | undefined;
}

/** A version to append. */
export interface NewVersion {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly createRevision: number;
  /** 0 for a tombstone. */
  readonly version: number;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** A whole row of `history`, as snapshots carry it. */
export interface HistoryRow extends NewVersion {
  readonly sequence: number;
  readonly previous: number;
  readonly jump: number;
  readonly ordinal: number;
}

/** The version in a row. @throws KvCorruptError when the row is damaged */
export function versionOf(row: Row<typeof VERSION_TYPES>, path: string, name?: string): Version {
  // By position: to take a row apart costs a read of one key a tenth of its time.
  const sequence = row[0];
  const value = row[11];
  if (row[10] !== 1) throw damaged(path, name ?? `row ${sequence} of history`);
  const found: Version = {
    sequence,
    previous: row[1],
    jump: row[2],
    ordinal: row[3],
    target: undefined,
    key: row[4],
    createRevision: row[5],
    revision: row[6],
    version: row[7],
    lease: row[8],
    checksum: row[9],
    value: undefined,
  };
  if (value !== null) setValue(found, value, path, name);
  return found;
}

/** Adds the value that was read of a version. @throws KvCorruptError when it is damaged */
export function setValue(version: Version, value: Uint8Array, path: string, name?: string): void {
  const { key, revision, lease, checksum, sequence } = version;
  if (historyChecksum(keyChecksum(key), revision, lease, value) !== checksum) {
    throw damaged(path, name ?? `row ${sequence} of history`);
  }
  version.value = value;
}

function damaged(path: string, name: string): KvCorruptError {
  return new KvCorruptError(path, `${name} fails its checksum`);
}

/** The pair that a version is, without its value unless that was read. */
export function pairOf(version: Version): KeyValue {
  return {
    key: version.key,
    createRevision: version.createRevision,
    modRevision: version.revision,
    version: version.version,
    value: version.value ?? NO_BYTES,
    lease: leaseFromColumn(version.lease),
  };
}

/** The pair of a version for whoever asked for keys only: without its lease as well, as in etcd. */
export function keyOnlyOf(version: Version): KeyValue {
  return { ...pairOf(version), value: NO_BYTES, lease: NO_LEASE };
}

/** A lease is kept as 8 bytes, big-endian: as an integer it could be beyond what can be read back. */
export function leaseToColumn(lease: bigint): Uint8Array | null {
  if (lease === NO_LEASE) return null;
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, lease);
  return bytes;
}

/** The lease in a column whose checksum holds. */
export function leaseFromColumn(column: Uint8Array | null): bigint {
  if (column === null) return NO_LEASE;
  return new DataView(column.buffer, column.byteOffset, 8).getBigInt64(0);
}
