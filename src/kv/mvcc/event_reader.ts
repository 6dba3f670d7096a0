/**
 * Reads the key history as watch events, in write order.
 *
 * @module
 */

import type { Database, Query } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import type { Meta } from "../sqlite/schema.ts";
import type { KeyValue } from "../model/types.ts";
import type { HistoryRow } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** A change to one key. All watchers share the event object and its cached encodings. */
export interface KvEvent {
  /**
   * The new key-value pair. For a deletion, `version` is 0 and only `key` and `modRevision` are
   * set.
   */
  readonly pair: KeyValue;
  /** `history` row of the key's previous version, or 0 if none. */
  readonly previousSequence: number;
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

/** Total key size above which a page of history is shortened. */
const PAGE_KEY_BYTES = 4 * 1024 * 1024;

/** Position and key of a `history` row, without the value. */
export interface HistoryRef {
  readonly sequence: number;
  readonly revision: number;
  readonly key: Uint8Array;
}

/** Reads watch events from the `history` table. Scans omit a partly applied batch. */
export class EventReader {
  readonly #path: string;
  readonly #versions: VersionTable;
  readonly #meta: Meta;
  readonly #rowsFrom: Query<readonly ["integer", "integer", "bytes"]>;
  readonly #keyBytesFrom: Query<readonly ["integer"]>;

  constructor(database: Database, versions: VersionTable, meta: Meta) {
    this.#path = database.path;
    this.#versions = versions;
    this.#meta = meta;
    this.#keyBytesFrom = database.query(
      `SELECT coalesce(sum(bytes), 0) FROM
       (SELECT length(key) AS bytes FROM history WHERE sequence >= ? ORDER BY sequence LIMIT ?)`,
      ["integer"],
    );
    this.#rowsFrom = database.query(
      `SELECT sequence, revision, key FROM history WHERE sequence BETWEEN ? AND ?
       ORDER BY sequence LIMIT ?`,
      ["integer", "integer", "bytes"],
    );
  }

  /** Converts a `history` row to an event. */
  eventOf(row: HistoryRow): KvEvent {
    const { key, revision, createRevision, version, value, lease } = row;
    return {
      pair: { key, createRevision, modRevision: revision, version, value, lease },
      previousSequence: row.previous,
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
    const row = this.#versions.row(sequence);
    if (row !== undefined) return this.eventOf(row);
    throw new KvCorruptError(this.#path, `row ${sequence} of history is missing`);
  }

  /** Loads `event.previous` if it has not been loaded yet. */
  addPrevious(event: KvEvent): void {
    if (event.isPreviousLoaded) return;
    event.isPreviousLoaded = true;
    const { modRevision } = event.pair;
    if (modRevision <= this.#meta.compactedRevision) return;
    // A transaction may write a key more than once.
    let before = this.#versions.row(event.previousSequence);
    while (before?.revision === modRevision) before = this.#versions.row(before.previous);
    if (before !== undefined && before.version > 0) event.previous = this.eventOf(before).pair;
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
    while (count > 1 && this.#keyBytesFrom.first(sequence, count)![0] > PAGE_KEY_BYTES) count >>= 1;
    const page = this.#rowsFrom.all(sequence, this.#meta.sequence, count)
      .map(([sequence, revision, key]) => ({ sequence, revision, key }));
    if (page.length < count) return { page, isWhole: true };
    const last = page[count - 1].revision;
    const end = page.findIndex(({ revision }) => revision === last);
    return end > 0 ? { page: page.slice(0, end), isWhole: true } : { page, isWhole: false };
  }

  /**
   * Returns the writes to `key` at or after `revision`, oldest first, or undefined if there are
   * more than `countMax`.
   */
  writtenTo(key: Uint8Array, revision: number, countMax: number): HistoryRef[] | undefined {
    const written: HistoryRef[] = [];
    let sequence = this.#versions.head(key)?.sequence ?? 0;
    for (;;) {
      const link = this.#versions.version(sequence);
      if (link === undefined || link.revision < revision) return written.reverse();
      if (written.length === countMax) return undefined;
      if (sequence <= this.#meta.sequence) written.push({ sequence, revision: link.revision, key });
      sequence = link.previous;
    }
  }
}
