/**
 * Column layout, decoding and checksum verification of `history` rows.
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

/**
 * Selected columns of `history` row `h`. Queries append a validity flag and the value (or NULL).
 */
export const VERSION_SQL =
  "h.sequence, h.previous, h.jump, h.ordinal, h.key, h.create_revision, h.revision, " +
  "h.version, h.lease, h.checksum";

/** Types of the {@linkcode VERSION_SQL} columns, the validity flag and the value. */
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

/** SQL condition: the integer columns of `history` row `h` match their checksum. */
export const HISTORY_SUM_VALID = `h.sum = ${HISTORY_SUM_SQL}`;

/**
 * SQL condition: `current` row `c` is corrupt. The type check is needed because SQLite treats a
 * BLOB as 0 in the checksum but as positive in `version > 0`.
 */
export const CURRENT_CORRUPTED = `(c.sum <> ${CURRENT_SUM_SQL} OR typeof(c.version) <> 'integer')`;

/** Error message subject for corruption found during a lookup by key. */
export const CORRUPTED_NEWEST = "a row of current, or the row of history that it references,";

/** One version of a key, decoded from a `history` row. */
export interface Version extends ChainNode, ChainLink {
  readonly sequence: number;
  readonly jump: number;
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly revision: number;
  readonly lease: Uint8Array | null;
  readonly checksum: number;
  /** The key's value, or undefined if not loaded yet. */
  value: Uint8Array | undefined;
}

/** A version to append. */
export interface NewVersion {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly createRevision: number;
  /** Key version, or 0 for a tombstone. */
  readonly version: number;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** A complete `history` row, as stored in snapshots. */
export interface HistoryRow extends NewVersion {
  readonly sequence: number;
  readonly previous: number;
  readonly jump: number;
  readonly ordinal: number;
}

/**
 * Decodes and verifies a `history` row.
 *
 * @throws KvCorruptError if the row is corrupt.
 */
export function versionOf(row: Row<typeof VERSION_TYPES>, path: string, name?: string): Version {
  // Index the row directly: destructuring accounts for 10% of a single-key read.
  const sequence = row[0];
  const value = row[11];
  if (row[10] !== 1) throw checksumError(path, name ?? `row ${sequence} of history`);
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

/**
 * Verifies a loaded value and stores it in `version`.
 *
 * @throws KvCorruptError if the checksum does not match.
 */
export function setValue(version: Version, value: Uint8Array, path: string, name?: string): void {
  const { key, revision, lease, checksum, sequence } = version;
  if (historyChecksum(keyChecksum(key), revision, lease, value) !== checksum) {
    throw checksumError(path, name ?? `row ${sequence} of history`);
  }
  version.value = value;
}

function checksumError(path: string, name: string): KvCorruptError {
  return new KvCorruptError(path, `${name} fails its checksum`);
}

/** Converts a version to a key-value pair. The value is empty if it was not loaded. */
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

/** Converts a version for a `keysOnly` response, omitting the value and, as in etcd, the lease. */
export function keyOnlyOf(version: Version): KeyValue {
  return { ...pairOf(version), value: NO_BYTES, lease: NO_LEASE };
}

/**
 * Encodes a lease ID as 8 big-endian bytes. An INTEGER column could exceed the safe integer range.
 */
export function leaseToColumn(lease: bigint): Uint8Array | null {
  if (lease === NO_LEASE) return null;
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, lease);
  return bytes;
}

/** Decodes a lease ID from a column that has passed its checksum. */
export function leaseFromColumn(column: Uint8Array | null): bigint {
  if (column === null) return NO_LEASE;
  return new DataView(column.buffer, column.byteOffset, 8).getBigInt64(0);
}
