/**
 * Streams a range in chunks at a fixed revision while writes continue. Each chunk's cost is
 * proportional to its size, and the caller can yield the event loop between chunks.
 *
 * @module
 */

import { type KeyRange, keyRangeOf, successor } from "../model/key_range.ts";
import type { LiveDatabase } from "./live_database.ts";
import { checkRevision } from "../mvcc/range.ts";
import type { StoreTables } from "./tables.ts";
import type { KeyValue, RangeRequest } from "../model/types.ts";
import { keyOnlyOf, pairOf } from "../mvcc/version_rows.ts";

/** Maximum number of keys per chunk. */
const CHUNK_KEYS_MAX = 1_000;

/** Total key and value size at which a chunk ends. */
const CHUNK_BYTES = 512 * 1024;

/** A cursor that reads a key range in chunks. */
export class RangeChunks {
  /** Revision at which all chunks are read. */
  readonly revision: number;
  readonly #database: LiveDatabase;
  readonly #keysOnly: boolean;
  /** Unread remainder of the range, or undefined at the end. */
  #rest: KeyRange | undefined;
  /** Number of keys to fetch next. Adapts to value sizes so that few fetched rows go unused. */
  #keys = 100;

  /**
   * Positions the cursor at the start of the range.
   *
   * @throws KvReadError if the revision is compacted or in the future.
   *
   * @internal
   */
  constructor(database: LiveDatabase, { key, rangeEnd, revision, keysOnly }: RangeRequest) {
    this.#database = database;
    const meta = database.read((tables) => tables.meta);
    checkRevision(revision, meta);
    this.revision = revision > 0 ? revision : meta.revision;
    this.#keysOnly = keysOnly;
    this.#rest = keyRangeOf(key, rangeEnd) ?? { key, end: successor(key) };
  }

  /** Whether the whole range has been read. */
  get isDone(): boolean {
    return this.#rest === undefined;
  }

  /**
   * Returns the next chunk of at most `count` pairs, in key order. Deleted keys are skipped, so a
   * chunk can be empty before the end; check `isDone`.
   *
   * @throws KvReadError if the revision has since been compacted.
   */
  next(count: number): KeyValue[] {
    return this.#read(count, !this.#keysOnly);
  }

  /**
   * Skips the next chunk and returns its number of keys.
   *
   * @throws KvReadError if the revision has since been compacted.
   */
  skipChunk(): number {
    return this.#read(CHUNK_KEYS_MAX, false).length;
  }

  #read(count: number, withValues: boolean): KeyValue[] {
    return this.#database.read((tables) => this.#readFrom(tables, count, withValues));
  }

  #readFrom({ versions, meta }: StoreTables, count: number, withValues: boolean): KeyValue[] {
    checkRevision(this.revision, meta);
    if (this.#rest === undefined) return [];
    const last = versions.rowAt(this.revision, meta.sequence);
    const keys = Math.min(count, this.#keys);
    const { items: newest, rest } = versions.newestOf(this.#rest, last, keys, withValues);
    const found: KeyValue[] = [];
    let [read, bytes] = [0, 0];
    // The page is already loaded, so only further lookups count against the step.
    versions.meter.startStep();
    for (; read < newest.length && bytes < CHUNK_BYTES && !versions.meter.isSpent; read++) {
      const version = versions.versionAt(newest[read], last);
      if (version === undefined || version.version === 0) continue;
      bytes += version.key.length;
      if (withValues) {
        versions.loadValue(version);
        bytes += version.value!.length;
      }
      found.push(withValues ? pairOf(version) : keyOnlyOf(version));
    }
    const next = newest[read]?.key;
    this.#rest = next ? { key: next, end: this.#rest.end } : rest;
    this.#keys = Math.min(2 * (next ? read : keys), CHUNK_KEYS_MAX);
    return found;
  }
}
