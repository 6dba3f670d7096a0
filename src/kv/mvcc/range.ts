/**
 * Answering range requests: which keys, as of which state, filtered, sorted and cut as etcd does it.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import { compareBytes, type KeyRange, keyRangeOf } from "../model/key_range.ts";
import {
  countKeys,
  RangeCursor,
  type Reading,
  responseBytes,
  type ResponseSize,
} from "./range_cursor.ts";
import { SortedVersions, type VersionOrder } from "./sorted_versions.ts";
import {
  type KeyValue,
  type RangeRequest,
  type RangeResult,
  SortOrder,
  SortTarget,
} from "../model/types.ts";
import { keyOnlyOf, pairOf, type Version } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** The state of the store that a read is made in. */
export interface ReadState {
  /** The newest revision that may be asked for, and that a read of the newest state answers with. */
  readonly revision: number;
  /** The oldest revision that may be asked for. */
  readonly compactedRevision: number;
  /** The last row of `history` that belongs to it. */
  readonly sequence: number;
}

/** Refuses a revision that cannot be read. @throws KvReadError */
export function checkRevision(
  asked: number,
  state: Pick<ReadState, "revision" | "compactedRevision">,
): void {
  if (asked > state.revision) throw new KvReadError("KV_FUTURE_REVISION", asked, state.revision);
  if (asked > 0 && asked < state.compactedRevision) {
    throw new KvReadError("KV_COMPACTED", asked, state.compactedRevision);
  }
}

/**
 * Answers a range request.
 *
 * @param size counts the bytes of the response.
 * @throws KvReadError when the revision is in the future or compacted, or the response too large
 */
export function* readRange(
  versions: VersionTable,
  request: RangeRequest,
  state: ReadState,
  size: ResponseSize,
): Reading<RangeResult> {
  checkRevision(request.revision, state);
  const { revision } = state;
  const isPast = request.revision > 0 && request.revision < revision;
  const last = isPast ? versions.rowAt(request.revision, state.sequence) : state.sequence;
  const range = keyRangeOf(request.key, request.rangeEnd);
  if (request.countOnly && range !== undefined) {
    const count = yield* countKeys(versions, range, last);
    return { kind: "range", revision, pairs: [], more: false, count };
  }
  const found = range === undefined
    ? findOne(versions, last, request, size)
    : yield* (isPlainRange(request) ? findPlain : findSorted)(versions, range, last, request, size);
  return { kind: "range", revision, ...found };
}

interface Found {
  readonly pairs: KeyValue[];
  readonly more: boolean;
  readonly count: number;
}

function findOne(
  versions: VersionTable,
  last: number,
  request: RangeRequest,
  size: ResponseSize,
): Found {
  const { key, keysOnly, countOnly } = request;
  const version = versions.find(key, last, !keysOnly && !countOnly);
  if (version === undefined) return { pairs: [], more: false, count: 0 };
  size.add(responseBytes(version));
  const pairs = !countOnly && passes(version, request) ? [shown(version, request)] : [];
  return { pairs, more: false, count: 1 };
}

/** The first versions of a range, and how many there are. */
function* findPlain(
  versions: VersionTable,
  range: KeyRange,
  last: number,
  request: RangeRequest,
  size: ResponseSize,
): Reading<Found> {
  const { limit, keysOnly } = request;
  const pairs: KeyValue[] = [];
  const wanted = limit > 0 ? limit : Infinity;
  const cursor = new RangeCursor(versions, range, last, !keysOnly, wanted + 1);
  for (;;) {
    for (const version of cursor.read()) {
      if (pairs.length === wanted) {
        const rest = { key: version.key, end: range.end };
        return { pairs, more: true, count: wanted + (yield* countKeys(versions, rest, last)) };
      }
      size.add(responseBytes(version));
      pairs.push(shown(version, request));
    }
    if (cursor.isDone) return { pairs, more: false, count: pairs.length };
    yield;
  }
}

/** The versions of a range that pass the filters, the first in the order asked for. */
function* findSorted(
  versions: VersionTable,
  range: KeyRange,
  last: number,
  request: RangeRequest,
  size: ResponseSize,
): Reading<Found> {
  const limit = request.limit > 0 ? request.limit : Infinity;
  const byValue = request.sortTarget === SortTarget.value;
  // Those that will not be answered with are not read, where that can be known.
  const valuesLater = !request.keysOnly && !byValue && limit < Infinity;
  const cursor = new RangeCursor(
    versions,
    range,
    last,
    byValue || !request.keysOnly && !valuesLater,
  );
  const sorted = new SortedVersions(orderOf(request), limit, size);
  const sortedMax = limitsFirst(request) ? limit + 1 : Infinity;
  let [count, passed] = [0, 0];
  while (!cursor.isDone) {
    const read = cursor.read();
    const passing = read.filter((version) => passes(version, request)).slice(0, sortedMax - passed);
    count += read.length;
    passed += passing.length;
    yield* sorted.add(passing);
    if (!cursor.isDone) yield;
  }
  const pairs: KeyValue[] = [];
  for (const version of yield* sorted.finish()) {
    if (valuesLater) {
      versions.loadValue(version);
      size.add(version.value!.length);
    }
    pairs.push(shown(version, request));
    if (pairs.length % (valuesLater ? LOADED_VALUES : CONVERTED_PAIRS) === 0) yield;
  }
  return { pairs, more: passed > limit, count };
}

/** What a version is answered as. Keys alone have no lease, unless values were read to sort by them. */
function shown(version: Version, { keysOnly, sortTarget }: RangeRequest): KeyValue {
  if (!keysOnly) return pairOf(version);
  const pair = keyOnlyOf(version);
  return sortTarget === SortTarget.value ? { ...pair, lease: pairOf(version).lease } : pair;
}

/** Values that are read in one piece: each may have as many bytes as a request. */
const LOADED_VALUES = 16;

/** Pairs that are made in one piece where their values are at hand. */
const CONVERTED_PAIRS = 4 * 1024;

/** Whether the order of keys, unfiltered, is what was asked for. */
export function isPlainRange(request: RangeRequest): boolean {
  return request.sortOrder !== SortOrder.descend && request.sortTarget === SortTarget.key &&
    !isFiltered(request);
}

/**
 * Whether only the first keys are sorted, one more than the limit, as etcd does where a request names
 * what to sort by and no direction.
 */
function limitsFirst(request: RangeRequest): boolean {
  return request.sortOrder === SortOrder.none && !isFiltered(request);
}

function isFiltered(request: RangeRequest): boolean {
  return request.minModRevision !== 0 || request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 || request.maxCreateRevision !== 0;
}

function passes({ revision, createRevision }: Version, request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (maxModRevision === 0 || revision <= maxModRevision) &&
    (minModRevision === 0 || revision >= minModRevision) &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision) &&
    (minCreateRevision === 0 || createRevision >= minCreateRevision);
}

function orderOf({ sortOrder, sortTarget }: RangeRequest): VersionOrder {
  const order = ascending(sortTarget);
  return sortOrder === SortOrder.descend ? (a, b) => -order(a, b) : order;
}

function ascending(target: number): VersionOrder {
  switch (target) {
    case SortTarget.version:
      return (a, b) => a.version - b.version;
    case SortTarget.create:
      return (a, b) => a.createRevision - b.createRevision;
    case SortTarget.mod:
      return (a, b) => a.revision - b.revision;
    case SortTarget.value:
      return (a, b) => compareBytes(a.value!, b.value!);
    default:
      return (a, b) => compareBytes(a.key, b.key);
  }
}
