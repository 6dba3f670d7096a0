/**
 * Evaluates transaction comparisons with etcd's semantics.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import { compareBytes, keyRangeOf } from "../model/key_range.ts";
import { type IncrementalRead, RangeCursor } from "./range_cursor.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type KeyValue,
  NO_BYTES,
  NO_LEASE,
} from "../model/types.ts";
import { pairOf, type Version } from "./version.ts";
import type { VersionTable } from "./version_table.ts";

/** Compared value bytes that count as one extra key against the comparison limit. */
const COUNTED_VALUE_BYTES = 4 * 1024;

/** Limits the total work of one transaction's comparisons. */
export class ComparisonLimit {
  #keys: number;

  /** @param keys Maximum number of keys. Each 4 KiB of a compared value counts as an extra key. */
  constructor(keys: number) {
    this.#keys = keys;
  }

  /**
   * Charges a compared version to the limit.
   *
   * @throws KvReadError if the limit is exceeded.
   */
  charge({ value }: Version): void {
    this.#keys -= 1 + Math.floor((value?.length ?? 0) / COUNTED_VALUE_BYTES);
    if (this.#keys < 0) throw new KvReadError("KV_COMPARES_TOO_MUCH");
  }
}

/** Whether a comparison loads the stored value. */
export function needsValue({ target }: Compare): boolean {
  return target === CompareTarget.value;
}

/**
 * Evaluates a comparison as of `history` row `last`, stopping at the first key that fails.
 *
 * @throws KvReadError if the comparison exceeds `limit`.
 */
export function* evaluateCompare(
  versions: VersionTable,
  compare: Compare,
  last: number,
  limit: ComparisonLimit,
): IncrementalRead<boolean> {
  const range = keyRangeOf(compare.key, compare.rangeEnd);
  if (range === undefined) {
    versions.meter.add(1, compare.key.length);
    const version = versions.find(compare.key, last, needsValue(compare));
    return version === undefined ? absentHolds(compare) : pairHolds(compare, pairOf(version));
  }
  const cursor = new RangeCursor(versions, range, last, needsValue(compare));
  let isEmpty = true;
  while (!cursor.isDone) {
    for (const version of cursor.read()) {
      limit.charge(version);
      if (!pairHolds(compare, pairOf(version))) return false;
      isEmpty = false;
    }
    if (!cursor.isDone) yield;
  }
  return !isEmpty || absentHolds(compare);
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
