/**
 * Evaluates transaction comparisons with etcd's semantics.
 *
 * @module
 */

import type { VersionId, VersionSlots } from "../index/version_slots.ts";
import { compareBytes, keyRangeOf } from "../model/key_range.ts";
import { type IncrementalRead, PAGE_ROWS } from "./range_cursor.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type KeyValue,
  NO_BYTES,
  NO_LEASE,
} from "../model/types.ts";
import { pairOf } from "./version.ts";
import type { VersionTable } from "./version_table.ts";

/** Whether a comparison loads the stored value. */
export function needsValue({ target }: Compare): boolean {
  return target === CompareTarget.value;
}

/**
 * Evaluates a comparison as of `history` row `last`, stopping at the first key that fails.
 * Only a comparison of values reads rows; the index answers the others.
 */
export function* evaluateCompare(
  versions: VersionTable,
  compare: Compare,
  last: number,
): IncrementalRead<boolean> {
  let range = keyRangeOf(compare.key, compare.rangeEnd);
  if (range === undefined) {
    versions.meter.add(1, compare.key.length);
    const version = versions.find(compare.key, last, needsValue(compare));
    return version === undefined ? absentHolds(compare) : pairHolds(compare, pairOf(version));
  }
  let isEmpty = true;
  for (;;) {
    const { found, rest } = versions.scan(range, last, PAGE_ROWS, needsValue(compare));
    const holds = needsValue(compare)
      ? versions.pairs(found).every((pair) => pairHolds(compare, pair))
      : found.every((id) => pairHolds(compare, indexedPair(versions.index.versions, id)));
    isEmpty &&= found.length === 0;
    if (!holds || rest === undefined) return holds && (!isEmpty || absentHolds(compare));
    versions.meter.add(1, rest.key.length);
    range = rest;
    yield;
  }
}

/** Returns a version without its key and value. */
function indexedPair(versions: VersionSlots, id: VersionId): KeyValue {
  return {
    key: NO_BYTES,
    createRevision: versions.createRevision(id),
    modRevision: versions.revision(id),
    version: versions.version(id),
    value: NO_BYTES,
    lease: versions.lease(id),
  };
}

/** Field values used when comparing a missing key. */
const ABSENT: KeyValue = {
  key: NO_BYTES,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: NO_BYTES,
  lease: NO_LEASE,
};

function absentHolds(compare: Compare): boolean {
  return compare.target !== CompareTarget.value && pairHolds(compare, ABSENT);
}

function pairHolds(compare: Compare, pair: KeyValue): boolean {
  const order = compareOperand(compare, pair);
  if (Number.isNaN(order)) return false;
  switch (compare.result) {
    case CompareResult.equal:
      return order === 0;
    case CompareResult.greater:
      return order > 0;
    case CompareResult.less:
      return order < 0;
    case CompareResult.notEqual:
      return order !== 0;
    default:
      return false;
  }
}

/**
 * Returns a negative number, 0 or a positive number if the stored field is less than, equal to or
 * greater than the operand. Returns NaN for an unknown target.
 */
function compareOperand(compare: Compare, pair: KeyValue): number {
  const { operand } = compare;
  switch (compare.target) {
    case CompareTarget.value:
      return compareBytes(pair.value, operand as Uint8Array);
    case CompareTarget.lease:
      return pair.lease === operand ? 0 : pair.lease < (operand as bigint) ? -1 : 1;
    case CompareTarget.create:
      return pair.createRevision - (operand as number);
    case CompareTarget.mod:
      return pair.modRevision - (operand as number);
    case CompareTarget.version:
      return pair.version - (operand as number);
    default:
      return Number.NaN;
  }
}
