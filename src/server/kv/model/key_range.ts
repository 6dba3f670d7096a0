/**
 * Key ordering and key ranges.
 *
 * @module
 */

/** The half-open key range [key, end). An undefined `end` means no upper bound. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** Converts etcd's `key` and `range_end` to a range, or to undefined for a single key. */
export function keyRangeOf(key: Uint8Array, rangeEnd: Uint8Array): KeyRange | undefined {
  if (rangeEnd.length === 0) return undefined;
  const unbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return { key, end: unbounded ? undefined : rangeEnd };
}

/** Like {@linkcode keyRangeOf}, but converts a single key to a range as well. */
export function rangeOf(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  return keyRangeOf(key, rangeEnd) ?? { key, end: successor(key) };
}

/** The smallest key after `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Compares byte strings lexicographically. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = a[i]! - b[i]!;
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Compares range ends. An unbounded (undefined) end sorts after all keys. */
export function compareEnds(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined) return b === undefined ? 0 : 1;
  return b === undefined ? -1 : compareBytes(a, b);
}

/** Sorts ranges, and merges those that overlap or are adjacent. */
export function mergeRanges(ranges: readonly KeyRange[]): KeyRange[] {
  const merged: KeyRange[] = [];
  for (const range of ranges.toSorted((a, b) => compareBytes(a.key, b.key))) {
    const last = merged.at(-1);
    if (last === undefined || compareEnds(last.end, range.key) < 0) merged.push(range);
    else if (compareEnds(last.end, range.end) < 0) {
      merged[merged.length - 1] = { key: last.key, end: range.end };
    }
  }
  return merged;
}

/** Returns the range that contains `key`, if any, from the result of {@linkcode mergeRanges}. */
export function findRange(merged: readonly KeyRange[], key: Uint8Array): KeyRange | undefined {
  let [low, high] = [0, merged.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(merged[middle].key, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low > 0 && compareEnds(merged[low - 1].end, key) > 0 ? merged[low - 1] : undefined;
}
