/**
 * The comparisons of transactions, with etcd's rules.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import { compareBytes, keyRangeOf } from "../model/key_range.ts";
import { RangeCursor, type Reading } from "./range_cursor.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type KeyValue,
  NO_BYTES,
  NO_LEASE,
} from "../model/types.ts";
import { pairOf, type Version } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** Bytes of values that count as one more key. */
const COUNTED_VALUE_BYTES = 4 * 1024;

/** What the comparisons of one transaction may look at together. */
export class ComparisonLimit {
  #keys: number;

  /** @param keys how many keys; every 4 KiB of values that are compared count as one more. */
  constructor(keys: number) {
    this.#keys = keys;
  }

  /** Takes a version that is compared. @throws KvReadError when it is one too many */
  take({ value }: Version): void {
    this.#keys -= 1 + Math.floor((value?.length ?? 0) / COUNTED_VALUE_BYTES);
    if (this.#keys < 0) throw new KvReadError("KV_COMPARES_TOO_MUCH");
  }
}

/**
 * Whether a comparison holds as of row `last` of `history`; it ends at the first key that fails.
 *
 * @throws KvReadError when it would look at more than `limit` allows
 */
export function* holds(
  versions: VersionTable,
  compare: Compare,
  last: number,
  limit: ComparisonLimit,
): Reading<boolean> {
  const withValue = compare.target === CompareTarget.value;
  const range = keyRangeOf(compare.key, compare.rangeEnd);
  if (range === undefined) {
    const version = versions.find(compare.key, last, withValue);
    return version === undefined ? absentHolds(compare) : pairHolds(compare, pairOf(version));
  }
  const cursor = new RangeCursor(versions, range, last, withValue);
  let isEmpty = true;
  while (!cursor.isDone) {
    for (const version of cursor.read()) {
      limit.take(version);
      if (!pairHolds(compare, pairOf(version))) return false;
      isEmpty = false;
    }
    if (!cursor.isDone) yield;
  }
  return !isEmpty || absentHolds(compare);
}

/** What an absent key compares as. */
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
 * Negative, 0 or positive as what is stored is less than, equal to or greater than the operand; not
 * a number when the target is unknown.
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
