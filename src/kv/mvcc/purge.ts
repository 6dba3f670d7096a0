/**
 * What compaction does to the tables: rows of `history` that nobody can read any more are removed, a
 * few at a time, while the store goes on. Reads before the compacted revision are refused from the
 * moment a compaction is applied, so when the rows go makes no difference to anybody.
 *
 * Compacted at revision C, a read needs of each key its newest version at or before C, and whoever
 * watches from C on needs all that was written at C. So each row before C goes that another one at or
 * before C follows, and each tombstone before C. Which rows those are is read off the rows that were
 * written since the last compaction: the work is proportional to what changed, not to what is stored.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import type { Database, Query, Statement } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { HISTORY_SUM_SQL, keyChecksum } from "../sqlite/row_checksum.ts";
import type { Meta } from "../sqlite/schema.ts";

/** Rows of `history` that are looked at between two looks at the clock. */
const ROWS_AT_A_TIME = 32;

/** Sequence, revision, version, previous, key, and whether the row is sound. */
const ROW_TYPES = ["integer", "integer", "integer", "integer", "bytes", "integer"] as const;

/** Removes what compaction has made unreadable, inside a transaction that its owner holds. */
export class Purge {
  readonly #database: Database;
  readonly #meta: Meta;
  readonly #rows: Query<typeof ROW_TYPES>;
  readonly #links: Query<readonly ["integer", "integer"]>;
  readonly #removeVersion: Statement;
  readonly #removeKey: Statement;
  readonly #isNewest: Query<readonly ["integer"]>;
  /** The compacted revision that is worked for, and the one that everything was done for. */
  #targetRevision = 0;
  #doneRevision = 0;
  /** The last row that was looked at. Those of the target itself are looked at again for the next one. */
  #position = 0;

  /** @param meta is moved on with what is removed. */
  constructor(database: Database, meta: Meta) {
    this.#database = database;
    this.#meta = meta;
    this.#rows = database.query(
      `SELECT h.sequence, h.revision, h.version, h.previous, h.key, h.sum = ${HISTORY_SUM_SQL}
       FROM history h WHERE h.sequence > ? ORDER BY h.sequence LIMIT ${ROWS_AT_A_TIME}`,
      ROW_TYPES,
    );
    this.#links = database.query(
      "SELECT revision, previous FROM history WHERE sequence = ?",
      ["integer", "integer"],
    );
    this.#removeVersion = database.prepare("DELETE FROM history WHERE sequence = ?");
    this.#isNewest = database.query("SELECT 1 FROM current WHERE key = ? AND sequence = ?", [
      "integer",
    ]);
    this.#removeKey = database.prepare("DELETE FROM current WHERE key = ?");
  }

  /** Whether nothing is left to remove. */
  get isDone(): boolean {
    return this.#meta.compactedRevision <= this.#doneRevision;
  }

  /**
   * Goes on for about `ms` of the clock, or to the end. Returns how many rows were removed.
   *
   * @throws KvCorruptError when a row is damaged
   */
  run(clock: Clock, ms: number): number {
    const end = clock.now() + ms;
    let removed = 0;
    while (!this.isDone) {
      removed += this.#step();
      if (clock.now() >= end) break;
    }
    return removed;
  }

  #step(): number {
    const compacted = this.#meta.compactedRevision;
    if (compacted !== this.#targetRevision) this.#position = this.#meta.purgedSequence;
    this.#targetRevision = compacted;
    const rows = this.#rows.all(this.#position);
    let removed = 0;
    for (const [sequence, revision, version, previous, key, sound] of rows) {
      if (sound !== 1) {
        throw new KvCorruptError(
          this.#database.path,
          `row ${sequence} of history fails its checksum`,
        );
      }
      if (revision > compacted) {
        this.#doneRevision = compacted;
        return removed;
      }
      const ofKey = keyChecksum(key);
      if (previous > 0) removed += this.#removeBefore(previous, ofKey);
      if (revision < compacted) {
        if (version === 0) removed += this.#removeTombstone(sequence, previous, key, ofKey);
        this.#meta.purgedSequence = sequence;
      }
      this.#position = sequence;
    }
    if (rows.length < ROWS_AT_A_TIME) this.#doneRevision = compacted;
    return removed;
  }

  /** Removes a row that another one at or before the compacted revision follows. */
  #removeBefore(sequence: number, ofKey: number): number {
    const row = this.#links.first(sequence);
    if (row === undefined) return 0;
    const [revision, previous] = row;
    if (revision >= this.#meta.compactedRevision) return 0;
    this.#remove(sequence, previous, ofKey);
    return 1;
  }

  #removeTombstone(sequence: number, previous: number, key: Uint8Array, ofKey: number): number {
    this.#remove(sequence, previous, ofKey);
    if (this.#isNewest.first(key, sequence) === undefined) return 1;
    this.#removeKey.run(key);
    this.#meta.purgedLinks = (this.#meta.purgedLinks - linkHash(sequence, ofKey)) | 0;
    return 2;
  }

  #remove(sequence: number, previous: number, ofKey: number): void {
    this.#removeVersion.run(sequence);
    this.#meta.purgedLinks = (this.#meta.purgedLinks + linksOf(sequence, previous, ofKey)) | 0;
  }
}

/** What a row adds to the check of the links: itself, less the row it follows. */
export function linksOf(sequence: number, previous: number, ofKey: number): number {
  return (linkHash(sequence, ofKey) - (previous > 0 ? linkHash(previous, ofKey) : 0)) | 0;
}

/** Mixes a row's number and its key's checksum, so that no simple change keeps a sum. */
export function linkHash(sequence: number, ofKey: number): number {
  let mixed = Math.imul((sequence | 0) ^ ofKey, 0x9e3779b1) + Math.floor(sequence / 2 ** 32);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x85ebca77);
  mixed = Math.imul(mixed ^ (mixed >>> 13) ^ ofKey, 0xc2b2ae3d);
  return mixed ^ (mixed >>> 16);
}
