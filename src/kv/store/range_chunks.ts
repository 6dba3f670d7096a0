/**
 * Reading a range in parts, all of one revision, however the store goes on meanwhile: each part costs
 * what it holds, and others have the event loop in between.
 *
 * @module
 */

import { type KeyRange, keyRangeOf, successor } from "../model/key_range.ts";
import type { LiveDatabase } from "./live_database.ts";
import { checkRevision } from "../mvcc/range.ts";
import type { StoreTables } from "./tables.ts";
import type { KeyValue, RangeRequest } from "../model/types.ts";
import { keyOnlyOf, pairOf } from "../mvcc/version_rows.ts";

/** Most keys that are read at once. */
const KEYS_AT_ONCE = 1_000;

/** Bytes of values after which no more are read at once. */
const BYTES_AT_ONCE = 512 * 1024;

/** A range that is read in parts. */
export class RangeParts {
  /** The revision that all parts are read at. */
  readonly revision: number;
  readonly #database: LiveDatabase;
  readonly #keysOnly: boolean;
  /** What was not read yet; undefined at the end. */
  #rest: KeyRange | undefined;
  /** Keys to read next: more as long as their values are short, so that few are read in vain. */
  #keys = 100;

  /**
   * @internal Begins at the first key.
   *
   * @throws KvReadError when the revision is in the future or compacted
   */
  constructor(database: LiveDatabase, { key, rangeEnd, revision, keysOnly }: RangeRequest) {
    this.#database = database;
    const meta = database.read((tables) => tables.meta);
    checkRevision(revision, meta);
    this.revision = revision > 0 ? revision : meta.revision;
    this.#keysOnly = keysOnly;
    this.#rest = keyRangeOf(key, rangeEnd) ?? { key, end: successor(key) };
  }

  /** Whether there is nothing more. */
  get isDone(): boolean {
    return this.#rest === undefined;
  }

  /**
   * Some of the next pairs in their order, at most `count`: so few that others need not wait for long.
   * None do not mean the end, as keys that were deleted are passed over.
   *
   * @throws KvReadError when the revision was compacted meanwhile
   */
  next(count: number): KeyValue[] {
    return this.#read(count, !this.#keysOnly);
  }

  /** Counts some of what was not read yet, and passes over it. @throws KvReadError as `next` */
  countSome(): number {
    return this.#read(KEYS_AT_ONCE, false).length;
  }

  #read(count: number, withValues: boolean): KeyValue[] {
    return this.#database.read((tables) => this.#readFrom(tables, count, withValues));
  }

  #readFrom({ versions, meta }: StoreTables, count: number, withValues: boolean): KeyValue[] {
    checkRevision(this.revision, meta);
    if (this.#rest === undefined) return [];
    const last = versions.rowAt(this.revision, meta.sequence);
    const keys = Math.min(count, this.#keys);
    // One more tells whether anything is left.
    const newest = versions.newestOf(this.#rest, last, keys + 1, withValues);
    const found: KeyValue[] = [];
    let [read, bytes] = [0, 0];
    for (; read < Math.min(keys, newest.length) && bytes < BYTES_AT_ONCE; read++) {
      const version = versions.versionAt(newest[read], last);
      if (version === undefined || version.version === 0) continue;
      if (withValues) {
        versions.loadValue(version);
        bytes += version.value!.length;
      }
      found.push(withValues ? pairOf(version) : keyOnlyOf(version));
    }
    const next = newest[read]?.key;
    this.#rest = next && { key: next, end: this.#rest.end };
    this.#keys = Math.min(2 * read, KEYS_AT_ONCE);
    return found;
  }
}
