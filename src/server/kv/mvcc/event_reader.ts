/**
 * Reads the key history as watch events, in write order.
 *
 * @module
 */

import type { VersionId } from "../index/version_slots.ts";
import type { Meta } from "../database/schema.ts";
import type { KeyValue } from "../model/types.ts";
import type { VersionTable } from "./version_table.ts";

/** A change to one key. All watchers share the event object and its cached encodings. */
export interface KvEvent {
  /**
   * The new key-value pair. For a deletion, `version` is 0 and only `key` and `modRevision` are
   * set.
   */
  readonly pair: KeyValue;
  /** The event's `history` row. */
  readonly sequence: number;
  /**
   * The pair before this event's revision, loaded only for `prevKv` watchers. Undefined if the key
   * did not exist or that revision is compacted.
   */
  previous: KeyValue | undefined;
  /** Whether the previous key-value pair was loaded. */
  isPreviousLoaded: boolean;
  /** Cached protobuf encoding of the event without `prev_kv`. */
  encoded: Uint8Array | undefined;
  /** Cached protobuf encoding of the event with `prev_kv`. */
  encodedWithPrevious: Uint8Array | undefined;
}

/** Approximate encoded size of an event's revisions, versions, leases and field tags. */
const EVENT_OVERHEAD_BYTES = 64;

/** Estimates the encoded size of an event. */
export function eventBytes({ pair, previous }: KvEvent, withPrevious: boolean): number {
  const bytes = EVENT_OVERHEAD_BYTES + pair.key.length + pair.value.length;
  return withPrevious && previous ? bytes + previous.key.length + previous.value.length : bytes;
}

/** Total key size at which a page of history ends. */
const PAGE_KEY_BYTES = 4 * 1024 * 1024;

/** Position and key of a `history` row, without the value. */
export interface HistoryRef {
  readonly sequence: number;
  readonly revision: number;
  readonly key: Uint8Array;
}

/** Reads watch events from the `history` table. Scans omit a partly applied batch. */
export class EventReader {
  readonly #versions: VersionTable;
  readonly #meta: Meta;

  constructor(versions: VersionTable, meta: Meta) {
    this.#versions = versions;
    this.#meta = meta;
  }

  /** Converts a `history` row to an event. */
  eventOf(sequence: number, pair: KeyValue): KvEvent {
    return {
      pair,
      sequence,
      previous: undefined,
      isPreviousLoaded: false,
      encoded: undefined,
      encodedWithPrevious: undefined,
    };
  }

  /**
   * Reads the event stored in a `history` row.
   *
   * @throws KvCorruptError if the row is missing or corrupt.
   */
  eventAt(sequence: number): KvEvent {
    return this.eventOf(sequence, this.#versions.pair(this.#versions.idOf(sequence)));
  }

  /**
   * Reads up to `count` events of one revision, starting at row `sequence`. Stops after the event
   * with which their records reach `bytesMax`.
   *
   * @param withPrevious Whether to load previous pairs, which must not be compacted.
   */
  eventsFrom(sequence: number, count: number, bytesMax: number, withPrevious: boolean): KvEvent[] {
    const { index } = this.#versions;
    const { versions } = index;
    const last = index.rowAt(this.#versions.existing(sequence).revision - 1);
    const ids: VersionId[] = [];
    const before: VersionId[] = [];
    let bytes = 0;
    for (const id of index.rowsFrom(sequence, count)) {
      const found = withPrevious ? versions.asOf(id, last) : 0;
      const previous = versions.isLive(found) ? found : 0;
      ids.push(id);
      before.push(previous);
      bytes += versions.recordBytes(id) + (previous && versions.recordBytes(previous));
      if (bytes >= bytesMax) break;
    }
    const previousPairs = this.#versions.pairs(before.filter((id) => id !== 0)).values();
    return this.#versions.pairs(ids).map((pair, at) => {
      const event = this.eventOf(versions.sequence(ids[at]), pair);
      event.isPreviousLoaded = withPrevious;
      if (before[at] !== 0) event.previous = previousPairs.next().value;
      return event;
    });
  }

  /** Loads `event.previous` if it has not been loaded yet. */
  addPrevious(event: KvEvent): void {
    if (event.isPreviousLoaded) return;
    event.isPreviousLoaded = true;
    const { modRevision } = event.pair;
    if (modRevision <= this.#meta.compactedRevision) return;
    const { index } = this.#versions;
    // A transaction may write a key more than once.
    const last = index.rowAt(modRevision - 1);
    const before = index.versions.asOf(index.row(event.sequence), last);
    if (index.versions.isLive(before)) event.previous = this.#versions.pair(before);
  }

  /** Returns the position in `history` from which to read the events at or after `revision`. */
  sequenceOf(revision: number): number {
    return this.#versions.rowAt(revision - 1, this.#meta.sequence) + 1;
  }

  /**
   * Reads up to `count` rows starting at `sequence`. The page ends at a revision boundary, unless a
   * single revision fills it, in which case `isWhole` is false.
   */
  writtenFrom(sequence: number, count: number): { page: HistoryRef[]; isWhole: boolean } {
    const { keys, versions } = this.#versions.index;
    const page: HistoryRef[] = [];
    let bytes = 0;
    for (const id of this.#versions.index.rowsFrom(sequence, count)) {
      if (versions.sequence(id) > this.#meta.sequence || bytes > PAGE_KEY_BYTES) break;
      const key = keys.copy(versions.key(id));
      page.push({ sequence: versions.sequence(id), revision: versions.revision(id), key });
      bytes += key.length;
    }
    if (page.length < count && bytes <= PAGE_KEY_BYTES) return { page, isWhole: true };
    const last = page[page.length - 1].revision;
    const end = page.findIndex(({ revision }) => revision === last);
    return end > 0 ? { page: page.slice(0, end), isWhole: true } : { page, isWhole: false };
  }

  /**
   * Returns the writes to `key` at or after `revision`, oldest first, or undefined if there are
   * more than `countMax`.
   */
  writtenTo(key: Uint8Array, revision: number, countMax: number): HistoryRef[] | undefined {
    const written: HistoryRef[] = [];
    const { versions } = this.#versions.index;
    let id = versions.asOf(this.#versions.index.head(key), this.#meta.sequence);
    for (; id !== 0 && versions.revision(id) >= revision; id = versions.previous(id)) {
      if (written.length === countMax) return undefined;
      written.push({ sequence: versions.sequence(id), revision: versions.revision(id), key });
    }
    return written.reverse();
  }
}
