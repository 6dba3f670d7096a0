/**
 * Computes the eraftpb-encoded size of entries without encoding them. Used for the limits on
 * message size and on unapplied and uncommitted entries.
 *
 * @module
 */

import type { RaftLogEntry } from "./types.ts";

/** The number of bytes of `value` as a protobuf varint, for an integer from 0 to 2^53-1. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  if (value < 0x10000000) return 4;
  if (value < 0x800000000) return 5;
  if (value < 0x40000000000) return 6;
  if (value < 0x2000000000000) return 7;
  return 8;
}

function bytesFieldSize(bytes: Uint8Array | undefined): number {
  if (bytes === undefined || bytes.length === 0) return 0;
  return 1 + varintSize(bytes.length) + bytes.length;
}

/** Returns the size in bytes of an entry encoded as an eraftpb `Entry`, excluding framing. */
export function entrySize(entry: RaftLogEntry): number {
  let size = bytesFieldSize(entry.command) + bytesFieldSize(entry.context);
  if (entry.type !== "normal") size += 2;
  if (entry.term !== 0) size += 1 + varintSize(entry.term);
  if (entry.index !== 0) size += 1 + varintSize(entry.index);
  return size;
}

/** The sum of {@linkcode entrySize} over `entries`. */
export function entriesSize(entries: readonly RaftLogEntry[]): number {
  let size = 0;
  for (let i = 0; i < entries.length; i++) size += entrySize(entries[i]);
  return size;
}

/**
 * Returns the total command bytes of `entries`, which does not depend on their terms or indexes.
 */
export function commandsSize(entries: readonly RaftLogEntry[]): number {
  let size = 0;
  for (let i = 0; i < entries.length; i++) size += entries[i].command.length;
  return size;
}

/**
 * The length of the longest prefix of `entries` whose size is at most `sizeMax` bytes; at least 1
 * unless there are no entries, so that a single large entry still makes progress.
 */
export function limitedLength(entries: readonly RaftLogEntry[], sizeMax: number): number {
  if (entries.length <= 1 || sizeMax === Infinity) return entries.length;
  let size = entrySize(entries[0]);
  for (let i = 1; i < entries.length; i++) {
    size += entrySize(entries[i]);
    if (size > sizeMax) return i;
  }
  return entries.length;
}
