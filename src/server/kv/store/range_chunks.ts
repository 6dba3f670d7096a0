/**
 * Streams a range in chunks at a fixed revision while writes continue. Each chunk's cost is
 * proportional to its size, and the caller can yield the event loop between chunks.
 *
 * @module
 */

import type { HistoryIndex } from "../index/history_index.ts";
import type { VersionId } from "../index/version_slots.ts";
import { type KeyRange, rangeOf } from "../model/key_range.ts";
import { type KeyValue, NO_BYTES, NO_LEASE, type RangeRequest } from "../model/types.ts";
import { checkRevision } from "../mvcc/range.ts";
import type { IncrementalRead } from "../mvcc/range_cursor.ts";
import type { VersionTable } from "../mvcc/version_table.ts";
import { decodeRecords, encodeRecords } from "../database/history_table.ts";
import type { LiveDatabase } from "./live_database.ts";

/** Maximum number of keys per chunk. */
const CHUNK_KEYS_MAX = 1_000;

/** Size of the pairs that a cursor has yet to return, including their values. */
export interface RangeSize {
  /** Number of pairs. */
  readonly pairs: number;
  /** Total length of their chunks from `nextEncoded`. */
  readonly bytes: number;
}

/** Pairs encoded as field 2 of a protobuf message, which is `kvs` in a `RangeResponse`. */
export interface EncodedPairs {
  /** Number of pairs. */
  readonly pairs: number;
  /** The repeated field, including tags and lengths. The caller owns the buffer. */
  readonly bytes: Uint8Array;
}

/**
 * A cursor that reads a key range in chunks. Its methods throw `KvReadError` if the revision has
 * since been compacted.
 */
export class RangeChunks {
  /** Revision at which all chunks are read. */
  readonly revision: number;
  readonly #database: LiveDatabase;
  readonly #keysOnly: boolean;
  /** Unread remainder of the range, or undefined at the end. */
  #rest: KeyRange | undefined;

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
    this.#rest = rangeOf(key, rangeEnd);
  }

  /** Whether the whole range has been read. */
  get isDone(): boolean {
    return this.#rest === undefined;
  }

  /**
   * Returns the next chunk of at most `count` pairs, in key order. Deleted keys are skipped, so a
   * chunk can be empty before the end; check `isDone`.
   */
  next(count: number): readonly KeyValue[] {
    return decodeRecords(this.nextEncoded(count).bytes);
  }

  /** Like {@linkcode next}, but returns the pairs as they are stored, without decoding them. */
  nextEncoded(count: number): EncodedPairs {
    return this.#read((versions, last) => {
      if (this.#rest === undefined) return { pairs: 0, bytes: NO_BYTES };
      const keys = Math.min(count, CHUNK_KEYS_MAX);
      const { found, rest } = versions.scan(this.#rest, last, keys, !this.#keysOnly);
      this.#rest = rest;
      const bytes = this.#keysOnly ? encodeKeys(versions.index, found) : versions.records(found);
      return { pairs: found.length, bytes };
    });
  }

  /** Counts the unread keys from the index, without moving the cursor. */
  *count(): IncrementalRead<number> {
    let count = 0;
    yield* this.#lookAhead(({ index, meter }, range, last) => {
      const { found, rest } = index.count(range, last, meter);
      count += found;
      return rest;
    });
    return count;
  }

  /** Measures the next `limit` pairs from the index, without moving the cursor. */
  *measure(limit: number): IncrementalRead<RangeSize> {
    let [pairs, bytes] = [0, 0];
    yield* this.#lookAhead(({ index, meter }, range, last) => {
      const limits = { versions: limit - pairs, bytes: Infinity, withValues: false };
      const { found, rest } = index.scan(range, last, limits, meter);
      for (const id of found) bytes += index.versions.recordBytes(id);
      pairs += found.length;
      return pairs < limit ? rest : undefined;
    });
    return { pairs, bytes };
  }

  /** Runs `step` on the unread range, and then on each remainder that it returns. */
  *#lookAhead(
    step: (versions: VersionTable, range: KeyRange, last: number) => KeyRange | undefined,
  ): IncrementalRead<void> {
    for (let range = this.#rest; range !== undefined;) {
      range = this.#read((versions, last) => step(versions, range!, last));
      if (range !== undefined) yield;
    }
  }

  #read<T>(read: (versions: VersionTable, last: number) => T): T {
    return this.#database.read(({ versions, meta }) => {
      checkRevision(this.revision, meta);
      return read(versions, versions.rowAt(this.revision, meta.sequence));
    });
  }
}

/** Encodes versions for a `keysOnly` response, omitting the value and, as in etcd, the lease. */
function encodeKeys({ keys, versions }: HistoryIndex, ids: readonly VersionId[]): Uint8Array {
  return encodeRecords(ids.map((id) => ({
    key: keys.view(versions.key(id)),
    createRevision: versions.createRevision(id),
    modRevision: versions.revision(id),
    version: versions.version(id),
    value: NO_BYTES,
    lease: NO_LEASE,
  })));
}
