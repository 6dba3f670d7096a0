/**
 * The in-memory index of the `history` table: every key in key order, and every version in write
 * order. It serves every query that needs no value, at any point in history, and is rebuilt by the
 * scan that verifies the table at startup.
 *
 * A point in history is the sequence number of its last row. Each block of keys stores its number
 * of live keys and the row at which that number last changed. A count therefore visits individual
 * keys only in blocks that changed after the requested row, and a scan skips blocks of tombstones.
 *
 * @module
 */

import type { KeyRange } from "../model/key_range.ts";
import type { KeyValue } from "../model/types.ts";
import type { WorkMeter } from "../mvcc/work_meter.ts";
import { LeaseIndex } from "./attached_keys.ts";
import { KeyLoader } from "./key_loader.ts";
import { type KeyId, KeySlots } from "./key_slots.ts";
import { type Block, offsetOf, OrderedIds, type Position } from "./ordered_ids.ts";
import { type RowRef, VERSION_BYTES, type VersionId, VersionSlots } from "./version_slots.ts";

/** Work charged for visiting a key or a block in memory, in bytes. See `WorkMeter`. */
const VISIT_BYTES = 32;

/** Key counts of a block. */
interface Counts {
  /** Number of live keys in the block since its last key creation or deletion (`changedAt`). */
  live: number;
  /** Cached count at an older revision, which all pages of a paginated list reuse. */
  past: { readonly last: number; readonly removals: number; readonly live: number } | undefined;
}

/** Bounds of one page of a scan. A page ends once it has reached either. */
export interface PageLimits {
  readonly versions: number;
  /** Total size of the keys, and of the values if `withValues` is set. */
  readonly bytes: number;
  readonly withValues: boolean;
}

/** The result of one step through a key range. */
export interface Page<Found> {
  readonly found: Found;
  /** Unvisited remainder of the range, or undefined after the last page. */
  readonly rest: KeyRange | undefined;
}

/** The keys and versions of one store. */
export class HistoryIndex {
  readonly keys: KeySlots = new KeySlots();
  readonly versions: VersionSlots = new VersionSlots();
  readonly leases: LeaseIndex = new LeaseIndex(this.keys, this.versions);
  /** Order-independent checksum of the sequence numbers, which reveals missing and stale rows. */
  sum = 0;
  /** Limit on {@linkcode bytes}. */
  bytesMax: number;
  /** Number of keys whose latest version is not a tombstone. */
  liveKeys = 0;
  readonly #byKey = new OrderedIds<Counts>();
  readonly #bySequence = new OrderedIds();
  /** Position of the last lookup. A write looks its key up twice, and often follows the last key. */
  #hint: Position = 0;
  #removals = 0;

  constructor(bytesMax: number = Infinity) {
    this.bytesMax = bytesMax;
  }

  /** Approximate memory in use, in bytes. */
  get bytes(): number {
    return this.keys.bytes + this.versions.count * VERSION_BYTES;
  }

  /** Returns the latest version of a key, which may be a tombstone. */
  head(key: Uint8Array): VersionId {
    const id = this.#find(key);
    return id === 0 ? 0 : this.keys.head(id);
  }

  /**
   * Adds the latest version of a key. Rows must be added in write order.
   *
   * @throws RangeError if the index has reached its memory limit.
   */
  add(row: RowRef, pair: KeyValue): VersionId {
    this.#checkSize();
    let key = this.#find(pair.key);
    if (key === 0) this.#hint = this.#byKey.insert(this.#hint, key = this.keys.add(pair.key));
    const { liveKeys } = this;
    const id = this.#addVersion(row, pair, key);
    if (this.liveKeys !== liveKeys) {
      const block = this.#byKey.blockAt(this.#hint);
      block.changedAt = row.sequence;
      if (block.summary !== undefined) block.summary.live += this.liveKeys - liveKeys;
    }
    return id;
  }

  /**
   * Fills an empty index with the rows that `read` passes to its argument, which works like
   * {@linkcode add}. Keys are sorted once, when `read` returns or throws.
   */
  load<T>(read: (add: (row: RowRef, pair: KeyValue) => void) => T): T {
    const loader = new KeyLoader(this.keys);
    try {
      return read((row, pair) => {
        this.#checkSize();
        this.#addVersion(row, pair, loader.intern(pair.key));
      });
    } finally {
      for (const key of loader.sorted()) {
        const block = this.#byKey.blockAt(this.#byKey.insert(this.#byKey.end, key));
        block.changedAt = Math.max(block.changedAt, this.versions.sequence(this.keys.head(key)));
      }
    }
  }

  #checkSize(): void {
    if (this.bytes <= this.bytesMax) return;
    throw new RangeError(
      `the index of ${this.keys.count} keys and ${this.versions.count} versions exceeds its ` +
        `memory limit of ${this.bytesMax} bytes: give the process more memory`,
    );
  }

  #addVersion(row: RowRef, pair: KeyValue, key: KeyId): VersionId {
    const head = this.keys.head(key);
    const id = this.versions.add(row, pair, key, head);
    this.keys.setHead(key, id);
    this.#bySequence.insert(this.#bySequence.end, id);
    this.leases.replace(pair.key, head, id);
    this.sum = (this.sum + sequenceHash(row.sequence)) | 0;
    this.liveKeys += Number(pair.version > 0) - Number(this.versions.isLive(head));
    return id;
  }

  /** Removes the oldest version of a key, which must be superseded or a tombstone. */
  remove(id: VersionId): void {
    const sequence = this.versions.sequence(id);
    const key = this.versions.key(id);
    if (this.keys.head(key) === id) {
      this.#byKey.remove(this.#seekKey(this.keys.view(key)));
      this.keys.remove(key);
      this.#hint = 0;
    }
    this.#bySequence.remove(this.#seekRow(sequence));
    this.versions.remove(id);
    this.sum = (this.sum - sequenceHash(sequence)) | 0;
    this.#removals++;
  }

  /** Returns the version in row `sequence`, if that row exists. */
  row(sequence: number): VersionId {
    const id = this.#bySequence.at(this.#seekRow(sequence));
    return id !== 0 && this.versions.sequence(id) === sequence ? id : 0;
  }

  /** Returns up to `count` versions in write order, starting at row `sequence`. */
  rowsFrom(sequence: number, count: number): VersionId[] {
    const rows = this.#bySequence;
    const found: VersionId[] = [];
    const { end } = rows;
    for (let at = this.#seekRow(sequence); at < end && found.length < count; at = rows.next(at)) {
      found.push(rows.at(at));
    }
    return found;
  }

  /** Returns the sequence number of the last row at or before `revision`, or 0. */
  rowAt(revision: number): number {
    const rows = this.#bySequence;
    const id = rows.before(rows.seek((id) => this.versions.revision(id) <= revision));
    return id === 0 ? 0 : this.versions.sequence(id);
  }

  /**
   * Returns the first live versions of a range as of row `last`, in key order. The page also ends
   * when the work budget is exhausted, so it may be empty before the end of the range.
   */
  scan(range: KeyRange, last: number, limits: PageLimits, meter: WorkMeter): Page<VersionId[]> {
    const { keys, versions } = this;
    const found: VersionId[] = [];
    const end = this.#endOf(range);
    let at = this.#seekKey(range.key);
    let bytes = 0;
    const hasRoom = () => found.length < limits.versions && bytes < limits.bytes;
    while (at < end && hasRoom()) {
      const block = this.#byKey.blockAt(at);
      const first = offsetOf(at);
      const stop = Math.min(block.size, first + end - at);
      const isEmpty = block.changedAt <= last &&
        (block.summary ?? this.#summarize(block, meter)).live === 0;
      let offset = isEmpty ? stop : first;
      const skipped = offset - first;
      for (; offset < stop && hasRoom(); offset++) {
        const key = block.ids[offset];
        const id = versions.asOf(keys.head(key), last);
        if (!versions.isLive(id)) continue;
        found.push(id);
        bytes += keys.length(key) + (limits.withValues ? versions.valueBytes(id) : 0);
      }
      meter.add(0, (1 + offset - first - skipped) * VISIT_BYTES);
      at = offset === block.size ? this.#byKey.nextBlock(at) : at + offset - first;
      if (meter.isSpent) break;
    }
    return { found, rest: this.#restOf(range, at, end) };
  }

  /** Counts the live keys of a range as of row `last`, until the work budget is exhausted. */
  count(range: KeyRange, last: number, meter: WorkMeter): Page<number> {
    const end = this.#endOf(range);
    let at = this.#seekKey(range.key);
    let found = 0;
    while (at < end) {
      const block = this.#byKey.blockAt(at);
      const first = offsetOf(at);
      const stop = Math.min(block.size, first + end - at);
      found += stop - first === block.size
        ? this.#countBlock(block, last, meter)
        : this.#countKeys(block, first, stop, last, meter);
      at = this.#byKey.nextBlock(at);
      if (meter.isSpent) break;
    }
    return { found, rest: this.#restOf(range, at, end) };
  }

  #countBlock(block: Block<Counts>, last: number, meter: WorkMeter): number {
    meter.add(0, VISIT_BYTES);
    const counts = block.summary ?? this.#summarize(block, meter);
    if (block.changedAt <= last) return counts.live;
    // After compaction removes rows, the same sequence number may represent a later revision.
    const removals = this.#removals;
    if (counts.past?.last !== last || counts.past.removals !== removals) {
      counts.past = { last, removals, live: this.#countKeys(block, 0, block.size, last, meter) };
    }
    return counts.past.live;
  }

  #countKeys(
    { ids }: Block<Counts>,
    first: number,
    stop: number,
    last: number,
    meter: WorkMeter,
  ): number {
    const { keys, versions } = this;
    let live = 0;
    for (let offset = first; offset < stop; offset++) {
      if (versions.isLive(versions.asOf(keys.head(ids[offset]), last))) live++;
    }
    meter.add(0, (stop - first) * VISIT_BYTES);
    return live;
  }

  #summarize(block: Block<Counts>, meter: WorkMeter): Counts {
    const live = this.#countKeys(block, 0, block.size, Infinity, meter);
    return block.summary = { live, past: undefined };
  }

  /** Returns a key's ID, or 0. Leaves the hint at the key, or where it would be inserted. */
  #find(key: Uint8Array): KeyId {
    const ids = this.#byKey;
    const compare = (id: KeyId) => id === 0 ? 1 : this.keys.compare(id, key);
    let order = compare(ids.at(this.#hint));
    let isNear = true;
    if (order < 0) isNear = (order = compare(ids.at(this.#hint = ids.next(this.#hint)))) >= 0;
    else if (order > 0) isNear = this.#hint === 0 || compare(ids.before(this.#hint)) < 0;
    if (!isNear) order = compare(ids.at(this.#hint = this.#seekKey(key)));
    return order === 0 ? ids.at(this.#hint) : 0;
  }

  #seekKey(key: Uint8Array): Position {
    return this.#byKey.seek((id) => this.keys.compare(id, key) < 0);
  }

  #seekRow(sequence: number): Position {
    return this.#bySequence.seek((id) => this.versions.sequence(id) < sequence);
  }

  #endOf({ end }: KeyRange): Position {
    return end === undefined ? this.#byKey.end : this.#seekKey(end);
  }

  #restOf(range: KeyRange, at: Position, end: Position): KeyRange | undefined {
    return at < end ? { key: this.keys.copy(this.#byKey.at(at)), end: range.end } : undefined;
  }
}

/**
 * Returns a row's contribution to the checksum `HistoryIndex.sum`. It is hashed, so that two errors
 * are unlikely to cancel out.
 */
export function sequenceHash(sequence: number): number {
  let mixed = Math.imul(sequence | 0, 0x9e3779b1) + Math.floor(sequence / 2 ** 32);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x85ebca77);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae3d);
  return mixed ^ (mixed >>> 16);
}
