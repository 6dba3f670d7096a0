/**
 * Types of key versions, and their conversion to key-value pairs.
 *
 * @module
 */

import type { RowRef } from "../index/version_slots.ts";
import { type KeyValue, NO_BYTES } from "../model/types.ts";

/** One version of a key: a copy of its index entry, and its value once that is loaded. */
export interface Version extends RowRef {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly revision: number;
  /** Key version: 0 for a tombstone, 1 for a newly created key. */
  readonly version: number;
  readonly lease: bigint;
  readonly valueBytes: number;
  /** The key's value, or undefined if not loaded yet. */
  value: Uint8Array | undefined;
}

/** Converts a version to a key-value pair. The value is empty if it was not loaded. */
export function pairOf(version: Version): KeyValue {
  return {
    key: version.key,
    createRevision: version.createRevision,
    modRevision: version.revision,
    version: version.version,
    value: version.value ?? NO_BYTES,
    lease: version.lease,
  };
}
