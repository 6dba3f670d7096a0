/**
 * Low-level MVCC access: appends key versions and looks them up at any point in history. Keeps the
 * in-memory index consistent with the `history` table, which is read only for values.
 *
 * A point in history is identified by the sequence number of its last `history` row. Rows are
 * immutable, so a read stays consistent while writes continue.
 *
 * @module
 */

import type { HistoryIndex, Page } from "../index/history_index.ts";
import type { RowRef, VersionId } from "../index/version_slots.ts";
import { KvCorruptError } from "../model/errors.ts";
import type { KeyRange } from "../model/key_range.ts";
import { type KeyValue, NO_BYTES, NO_LEASE } from "../model/types.ts";
import type { Database } from "../database/database.ts";
import { decodeRecords, HistoryTable } from "../database/history_table.ts";
import { ValueCache } from "./value_cache.ts";
import type { Version } from "./version.ts";
import type { WorkMeter } from "./work_meter.ts";

/** Total key and value size at which a page of versions ends. */
const PAGE_BYTES = 256 * 1024;

/** Reads and writes key versions in one database. */
export class VersionTable {
  /** Called for each appended version. */
  onAppend: ((sequence: number, pair: KeyValue) => void) | undefined;
  readonly index: HistoryIndex;
  /** Work done by the current step of a read or an apply. */
  readonly meter: WorkMeter;
  /** Size at which a page of versions ends, in bytes. */
  readonly pageBytes: number;
  /** Total size of the records appended since the table was opened. */
  appendedBytes = 0;
  readonly #path: string;
  readonly #history: HistoryTable;
  readonly #cache: ValueCache;

  /**
   * @param index Index of all rows that the database contains.
   * @param cacheBytes Approximate size of the value cache.
   */
  constructor(database: Database, index: HistoryIndex, cacheBytes: number, meter: WorkMeter) {
    this.index = index;
    this.meter = meter;
    this.pageBytes = Math.min(PAGE_BYTES, meter.stepBytes);
    this.#path = database.path;
    this.#history = new HistoryTable(database);
    this.#cache = new ValueCache(cacheBytes);
  }

  /** Returns the size of a key's latest value, or 0 if the key does not exist. */
  valueBytes(key: Uint8Array): number {
    const head = this.index.head(key);
    return head === 0 ? 0 : this.index.versions.valueBytes(head);
  }

  /** Appends a version as row `sequence` and makes it the latest of its key. */
  append(sequence: number, pair: KeyValue): void {
    const row = this.#history.append(sequence, pair);
    this.index.add(row, pair);
    this.meter.add(1, row.recordBytes);
    this.appendedBytes += row.recordBytes;
    this.onAppend?.(sequence, pair);
  }

  /** Deletes versions, each of which must then be the oldest of its key. */
  remove(ids: readonly VersionId[]): void {
    this.#history.delete(ids.map((id) => this.index.versions.sequence(id)));
    for (const id of ids) this.index.remove(id);
  }

  /** Returns a key's version as of `history` row `last`, or undefined if the key did not exist. */
  find(key: Uint8Array, last: number, withValue: boolean): Version | undefined {
    const id = this.index.versions.asOf(this.index.head(key), last);
    if (!this.index.versions.isLive(id)) return undefined;
    const version = this.#versionOf(id, key);
    if (!withValue) return version;
    version.value = this.#cache.get(version);
    if (version.value !== undefined) this.meter.add(1, version.recordBytes);
    else {
      this.loadValues([version]);
      this.#cache.set(version, version.value!);
    }
    return version;
  }

  /**
   * Returns the IDs of the next live versions of a range as of row `last`. They are valid until the
   * next write. A page may be empty before the end of the range.
   *
   * @param withValues Whether values count towards the size of the page.
   */
  scan(range: KeyRange, last: number, count: number, withValues: boolean): Page<VersionId[]> {
    const limits = { versions: count, bytes: this.pageBytes, withValues };
    return this.index.scan(range, last, limits, this.meter);
  }

  /** Copies a version out of the index, without its value. */
  version(id: VersionId): Version {
    const key = this.index.keys.copy(this.index.versions.key(id));
    this.meter.add(1, key.length);
    return this.#versionOf(id, key);
  }

  /** Returns a version by sequence number. A missing row is reported as corruption. */
  existing(sequence: number): Version {
    return this.version(this.idOf(sequence));
  }

  /** Returns the last row up to `last` that is at or before `revision`. */
  rowAt(revision: number, last: number): number {
    return Math.min(this.index.rowAt(revision), last);
  }

  /** Loads the values of versions with one query. They are views of one buffer. */
  loadValues(versions: readonly Version[]): void {
    const pairs = decodeRecords(this.#read(versions));
    for (let at = 0; at < pairs.length; at++) versions[at].value = pairs[at].value;
  }

  /** Returns the concatenated records of versions; see `../database/history_table.ts`. */
  records(ids: readonly VersionId[]): Uint8Array {
    return this.#read(ids.map((id) => this.index.versions.row(id)));
  }

  /** Reads a version including its value. */
  pair(id: VersionId): KeyValue {
    if (this.index.versions.isLive(id)) return decodeRecords(this.records([id]))[0];
    const { keys, versions } = this.index;
    const key = keys.copy(versions.key(id));
    this.meter.add(1, key.length);
    return tombstone(key, versions.revision(id));
  }

  /** Reads versions including their values, with one query. The values are views of one buffer. */
  pairs(ids: readonly VersionId[]): KeyValue[] {
    const { versions } = this.index;
    const live = decodeRecords(this.records(ids.filter((id) => versions.isLive(id))));
    let at = 0;
    return ids.map((id) => versions.isLive(id) ? live[at++] : this.pair(id));
  }

  /** Returns the version in a `history` row. A missing row is reported as corruption. */
  idOf(sequence: number): VersionId {
    const id = this.index.row(sequence);
    if (id !== 0) return id;
    throw new KvCorruptError(this.#path, `row ${sequence} of history is missing`);
  }

  #read(rows: readonly RowRef[]): Uint8Array {
    const records = this.#history.read(rows);
    this.meter.add(rows.length, records.length);
    return records;
  }

  #versionOf(id: VersionId, key: Uint8Array): Version {
    const { versions } = this.index;
    return {
      sequence: versions.sequence(id),
      recordBytes: versions.recordBytes(id),
      checksum: versions.checksum(id),
      key,
      createRevision: versions.createRevision(id),
      revision: versions.revision(id),
      version: versions.version(id),
      lease: versions.lease(id),
      valueBytes: versions.valueBytes(id),
      value: undefined,
    };
  }
}

/** Returns the pair that marks the deletion of a key. */
export function tombstone(key: Uint8Array, modRevision: number): KeyValue {
  return { key, createRevision: 0, modRevision, version: 0, value: NO_BYTES, lease: NO_LEASE };
}
