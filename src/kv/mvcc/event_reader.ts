/**
 * The history of keys as events: what was written from some revision on, in the order of writing.
 *
 * @module
 */

import type { Database, Query } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import type { Meta } from "../sqlite/schema.ts";
import type { KeyValue } from "../model/types.ts";
import type { HistoryRow } from "./version_rows.ts";
import type { VersionTable } from "./version_table.ts";

/** A change of one key. One object serves all watchers, also for what they make of it. */
export interface KvEvent {
  /** What was written. Of a deletion only key and `modRevision` say something; its version is 0. */
  readonly pair: KeyValue;
  /** The row of the version before it, or 0. */
  readonly previousSequence: number;
  /**
   * The pair as it was before the revision of this event, for whoever asks for it; undefined when the
   * key did not exist, or when that revision is compacted.
   */
  previous: KeyValue | undefined;
  /** Whether `previous` was looked up. */
  knowsPrevious: boolean;
  /** The event as bytes of the API, without what was before, once somebody needed them. */
  encoded: Uint8Array | undefined;
  /** The same with what was before. */
  encodedWithPrevious: Uint8Array | undefined;
}

/** Where something was written, without its value. */
export interface Written {
  readonly sequence: number;
  readonly revision: number;
  readonly key: Uint8Array;
}

/** Reads events of one database. */
export class EventReader {
  readonly #path: string;
  readonly #versions: VersionTable;
  readonly #meta: Meta;
  readonly #rowsFrom: Query<readonly ["integer", "integer", "bytes"]>;

  constructor(database: Database, versions: VersionTable, meta: Meta) {
    this.#path = database.path;
    this.#versions = versions;
    this.#meta = meta;
    this.#rowsFrom = database.query(
      "SELECT sequence, revision, key FROM history WHERE sequence >= ? ORDER BY sequence LIMIT ?",
      ["integer", "integer", "bytes"],
    );
  }

  /** The event that a row of `history` is. */
  eventOf(row: HistoryRow): KvEvent {
    const { key, revision, createRevision, version, value, lease } = row;
    return {
      pair: { key, createRevision, modRevision: revision, version, value, lease },
      previousSequence: row.previous,
      previous: undefined,
      knowsPrevious: false,
      encoded: undefined,
      encodedWithPrevious: undefined,
    };
  }

  /** The event of a row that exists. @throws KvCorruptError */
  eventAt(sequence: number): KvEvent {
    const row = this.#versions.row(sequence);
    if (row !== undefined) return this.eventOf(row);
    throw new KvCorruptError(this.#path, `row ${sequence} of history is missing`);
  }

  /** Looks up what was before an event, unless that is done. */
  addPrevious(event: KvEvent): void {
    if (event.knowsPrevious) return;
    event.knowsPrevious = true;
    const { modRevision } = event.pair;
    if (modRevision <= this.#meta.compactedRevision) return;
    // A transaction may write a key more than once.
    let before = this.#versions.row(event.previousSequence);
    while (before?.revision === modRevision) before = this.#versions.row(before.previous);
    if (before !== undefined && before.version > 0) event.previous = this.eventOf(before).pair;
  }

  /** The first row that was written at a revision or after it; one past the last when there is none. */
  sequenceOf(revision: number): number {
    return this.#versions.rowAt(revision - 1, this.#meta.sequence) + 1;
  }

  /**
   * Up to `count` rows from a sequence on.
   *
   * @returns whole revisions, as far as they were not read before, or a part of one that is longer.
   */
  writtenFrom(sequence: number, count: number): { page: Written[]; isWhole: boolean } {
    const page = this.#rowsFrom.all(sequence, count)
      .map(([sequence, revision, key]) => ({ sequence, revision, key }));
    if (page.length < count) return { page, isWhole: true };
    const last = page[count - 1].revision;
    const end = page.findIndex(({ revision }) => revision === last);
    return end > 0 ? { page: page.slice(0, end), isWhole: true } : { page, isWhole: false };
  }

  /**
   * The rows in which a key was written from a revision on, in order; undefined when they are more than
   * `countMax`.
   */
  writtenTo(key: Uint8Array, revision: number, countMax: number): Written[] | undefined {
    const written: Written[] = [];
    let sequence = this.#versions.head(key)?.sequence ?? 0;
    for (;;) {
      const link = this.#versions.version(sequence);
      if (link === undefined || link.revision < revision) return written.reverse();
      if (written.length === countMax) return undefined;
      written.push({ sequence, revision: link.revision, key });
      sequence = link.previous;
    }
  }
}
