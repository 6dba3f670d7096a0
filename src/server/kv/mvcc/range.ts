/**
 * Evaluates range requests with etcd's revision, filter, sort and limit semantics.
 *
 * @module
 */

import { KvReadError } from "../model/errors.ts";
import { compareBytes, type KeyRange, keyRangeOf } from "../model/key_range.ts";
import {
  type IncrementalRead,
  PAGE_ROWS,
  responseBytes,
  type ResponseSize,
} from "./range_cursor.ts";
import { SortedVersions, type VersionOrder } from "./sorted_versions.ts";
import {
  type KeyValue,
  NO_BYTES,
  NO_LEASE,
  type RangeRequest,
  type RangeResult,
  SortOrder,
  SortTarget,
} from "../model/types.ts";
import { pairOf, type Version } from "./version.ts";
import type { VersionTable } from "./version_table.ts";
import type { Meta } from "../database/schema.ts";

/** The point-in-time store state that a read observes. Later `history` rows are invisible. */
export type ReadState = Readonly<Omit<Meta, "lastApplied">>;

/** Throws `KvReadError` if the requested revision is compacted or in the future. */
export function checkRevision(
  requested: number,
  state: Pick<ReadState, "revision" | "compactedRevision">,
): void {
  if (requested > state.revision) {
    throw new KvReadError("KV_FUTURE_REVISION", requested, state.revision);
  }
  if (requested > 0 && requested < state.compactedRevision) {
    throw new KvReadError("KV_COMPACTED", requested, state.compactedRevision);
  }
}

/**
 * Evaluates a range request.
 *
 * @param size Tracks the response size against its limit.
 * @throws KvReadError if the revision is compacted or in the future, or the response is too large.
 */
export function* readRange(
  versions: VersionTable,
  request: RangeRequest,
  state: ReadState,
  size: ResponseSize,
): IncrementalRead<RangeResult> {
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
    : yield* findMany(versions, range, last, request, size);
  return { kind: "range", revision, ...found };
}

type Found = Omit<RangeResult, "kind" | "revision">;

function findOne(
  versions: VersionTable,
  last: number,
  request: RangeRequest,
  size: ResponseSize,
): Found {
  const { key, keysOnly, countOnly } = request;
  const version = versions.find(key, last, !countOnly && !keysOnly);
  if (version === undefined) return { pairs: [], more: false, count: 0 };
  size.add(responseBytes(version));
  const pairs = !countOnly && matchesFilters(version, request)
    ? [toResponsePair(version, request)]
    : [];
  return { pairs, more: false, count: 1 };
}

/** Counts the live keys of a range as of row `last`. An undefined range has none. */
function* countKeys(
  { index, meter }: VersionTable,
  range: KeyRange | undefined,
  last: number,
): IncrementalRead<number> {
  let count = 0;
  while (range !== undefined) {
    const { found, rest } = index.count(range, last, meter);
    count += found;
    range = rest;
    if (rest !== undefined) yield;
  }
  return count;
}

/** Filters and sorts a range, reads it up to the limit, and counts the remaining keys. */
function* findMany(
  versions: VersionTable,
  range: KeyRange,
  last: number,
  request: RangeRequest,
  size: ResponseSize,
): IncrementalRead<Found> {
  const limit = request.limit > 0 ? request.limit : Infinity;
  const byValue = request.sortTarget === SortTarget.value;
  const sorted = new SortedVersions(orderOf(request), limit, size);
  const sortedMax = limitsFirst(request) ? limit + 1 : Infinity;
  let [count, passed] = [0, 0];
  let rest: KeyRange | undefined = range;
  while (rest !== undefined && passed < sortedMax) {
    const page = versions.scan(rest, last, Math.min(PAGE_ROWS, sortedMax - passed), byValue);
    rest = page.rest;
    const read = page.found.map((id) => versions.version(id));
    if (byValue) versions.loadValues(read);
    const passing = read.filter((version) => matchesFilters(version, request));
    // Copy, so that a retained value does not retain the buffer of its whole chunk.
    if (byValue) { for (const version of passing) version.value = version.value!.slice(); }
    count += read.length;
    passed += passing.length;
    yield* sorted.add(passing);
    if (rest !== undefined && passed < sortedMax) yield;
  }
  count += yield* countKeys(versions, rest, last);
  const pairs: KeyValue[] = [];
  const withValues = !request.keysOnly && !byValue;
  for (const chunk of chunksOf(yield* sorted.finish(), versions.pageBytes)) {
    if (withValues) {
      for (const { valueBytes } of chunk) size.add(valueBytes);
      versions.loadValues(chunk);
    } else versions.meter.add(chunk.length);
    for (const version of chunk) pairs.push(toResponsePair(version, request));
    if (versions.meter.isSpent) yield;
  }
  return { pairs, more: passed > limit, count };
}

/** Splits versions into chunks that one query can load. */
function* chunksOf(versions: readonly Version[], bytesMax: number): Generator<Version[]> {
  for (let start = 0, end = 0; start < versions.length; start = end) {
    const endMax = Math.min(versions.length, start + PAGE_ROWS);
    for (let bytes = 0; end < endMax && bytes < bytesMax;) bytes += versions[end++].recordBytes;
    yield versions.slice(start, end);
  }
}

/**
 * Converts a version to a response pair. `keysOnly` also omits the lease, unless sorting by value.
 */
function toResponsePair(version: Version, { keysOnly, sortTarget }: RangeRequest): KeyValue {
  if (!keysOnly) return pairOf(version);
  const lease = sortTarget === SortTarget.value ? version.lease : NO_LEASE;
  return { ...pairOf(version), value: NO_BYTES, lease };
}

/** Whether a range request is in ascending key order and has no revision filters. */
export function isPlainRange(request: RangeRequest): boolean {
  return request.sortOrder !== SortOrder.descend && request.sortTarget === SortTarget.key &&
    !isFiltered(request);
}

/**
 * Whether to sort only the first `limit + 1` keys. etcd does this for an unfiltered request that
 * has a sort target but no sort order. In key order, the other keys cannot affect the result.
 */
function limitsFirst(request: RangeRequest): boolean {
  return isPlainRange(request) || request.sortOrder === SortOrder.none && !isFiltered(request);
}

function isFiltered(request: RangeRequest): boolean {
  return request.minModRevision !== 0 || request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 || request.maxCreateRevision !== 0;
}

function matchesFilters({ revision, createRevision }: Version, request: RangeRequest): boolean {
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
