/**
 * Evaluates transaction comparisons with etcd's semantics.
 *
 * @module
 */

import type { VersionId, VersionSlots } from "../index/version_slots.ts";
import { compareBytes, keyRangeOf } from "../model/key_range.ts";
import { type IncrementalRead, PAGE_ROWS } from "./range_cursor.ts";
import { type Compare, CompareResult, CompareTarget, NO_LEASE } from "../model/types.ts";
import type { VersionTable } from "./version_table.ts";

/** Cost of comparing a key, besides its bytes. Changing it changes the result of log entries. */
const COMPARED_KEY_BYTES = 64;

/** Bytes that the comparisons of a transaction may still visit. Negative once exceeded. */
export interface Allowance {
  bytesLeft: number;
}

/**
 * Evaluates a comparison as of `history` row `last`, stopping at the first key that fails. Values
 * are read only if the index cannot decide.
 *
 * @param allowance Charged for each live key up to the first that fails, so the charge does not
 * depend on page sizes or purge progress. The result is false if it runs out.
 */
export function* evaluateCompare(
  versions: VersionTable,
  compare: Compare,
  last: number,
  allowance: Allowance = { bytesLeft: Infinity },
): IncrementalRead<boolean> {
  const slots = versions.index.versions;
  const holds = (id: VersionId, read: () => Uint8Array): boolean => {
    const isRead = needsValue(compare, slots, id);
    allowance.bytesLeft -= COMPARED_KEY_BYTES + slots.recordBytes(id) -
      (isRead ? 0 : slots.valueBytes(id));
    if (allowance.bytesLeft < 0) return false;
    if (isRead) return satisfies(compare, compareBytes(read(), compare.operand as Uint8Array));
    if (compare.target === CompareTarget.value) return compare.result === CompareResult.notEqual;
    return satisfies(compare, compareField(compare, slots, id));
  };
  let range = keyRangeOf(compare.key, compare.rangeEnd);
  if (range === undefined) {
    versions.meter.add(1, compare.key.length);
    const id = slots.asOf(versions.index.head(compare.key), last);
    if (!slots.isLive(id)) return satisfies(compare, compareField(compare, slots, 0));
    return holds(id, () => versions.find(compare.key, last, true)!.value!);
  }
  let isEmpty = true;
  for (;;) {
    const withValues = compare.target === CompareTarget.value;
    const { found, rest } = versions.scan(range, last, PAGE_ROWS, withValues);
    const unread = found.filter((id) => needsValue(compare, slots, id));
    const pairs = unread.length === 0 ? [] : versions.pairs(unread);
    let at = 0;
    const nextValue = () => pairs[at++].value;
    if (!found.every((id) => holds(id, nextValue))) return false;
    isEmpty &&= found.length === 0;
    if (rest === undefined) return !isEmpty || satisfies(compare, compareField(compare, slots, 0));
    versions.meter.add(1, rest.key.length);
    range = rest;
    yield;
  }
}

/** Whether a comparison must load a version's value. Values of different lengths are unequal. */
function needsValue(
  { target, result, operand }: Compare,
  versions: VersionSlots,
  id: VersionId,
): boolean {
  if (target !== CompareTarget.value) return false;
  const isEquality = result === CompareResult.equal || result === CompareResult.notEqual;
  return !isEquality || versions.valueBytes(id) === (operand as Uint8Array).length;
}

function satisfies(compare: Compare, order: number): boolean {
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
 * greater than the operand. The fields of a missing key (`id` 0) count as 0. Returns NaN, which
 * fails every comparison, for a target that is not in the index.
 */
function compareField({ target, operand }: Compare, versions: VersionSlots, id: VersionId): number {
  switch (target) {
    case CompareTarget.lease:
      return Number((id === 0 ? NO_LEASE : versions.lease(id)) - (operand as bigint));
    case CompareTarget.create:
      return (id && versions.createRevision(id)) - (operand as number);
    case CompareTarget.mod:
      return (id && versions.revision(id)) - (operand as number);
    case CompareTarget.version:
      return (id && versions.version(id)) - (operand as number);
    default:
      return Number.NaN;
  }
}
