/**
 * Physical compaction: incrementally deletes unreachable `history` rows while the store keeps
 * serving. Reads before the compacted revision are rejected as soon as the compaction is applied,
 * so clients cannot observe when rows are deleted.
 *
 * After compaction at revision C, reads need each key's latest version at or before C, and watches
 * starting at C need every write at C. So a row before C is deleted if it is a tombstone or is
 * superseded at or before C. Only rows written since the previous compaction are scanned, so the
 * work is proportional to the changes rather than to the database size.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import type { Database, Query, Statement } from "../sqlite/database.ts";
import { KvCorruptError } from "../model/errors.ts";
import { HISTORY_SUM_SQL, keyChecksum } from "../sqlite/row_checksum.ts";
import type { Meta } from "../sqlite/schema.ts";

/** Number of `history` rows scanned between deadline checks. */
const ROWS_PER_STEP = 32;

/** Column types: sequence, revision, version, previous, key, checksum validity. */
const ROW_TYPES = ["integer", "integer", "integer", "integer", "bytes", "integer"] as const;

/** Deletes compacted rows within the caller's transaction. */
export class Purge {
  readonly #database: Database;
  readonly #meta: Meta;
  readonly #rows: Query<typeof ROW_TYPES>;
  readonly #links: Query<readonly ["integer", "integer"]>;
  readonly #removeVersion: Statement;
  readonly #removeKey: Statement;
  readonly #isNewest: Query<readonly ["integer"]>;
  /** Compacted revision being purged. `#doneRevision` is the last fully purged revision. */
  #targetRevision = 0;
  #doneRevision = 0;
  /** Last row scanned. Rows at the target revision are rescanned by the next compaction. */
  #position = 0;

  /** @param meta Store counters, updated in place as rows are deleted. */
  constructor(database: Database, meta: Meta) {
    this.#database = database;
    this.#meta = meta;
    this.#rows = database.query(
      `SELECT h.sequence, h.revision, h.version, h.previous, h.key, h.sum = ${HISTORY_SUM_SQL}
       FROM history h WHERE h.sequence > ? ORDER BY h.sequence LIMIT ${ROWS_PER_STEP}`,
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

  /** Whether all compacted rows have been deleted. */
  get isDone(): boolean {
    return this.#meta.compactedRevision <= this.#doneRevision;
  }

  /**
   * Purges for about `ms` milliseconds, or until done. Returns the number of rows deleted.
   *
   * @throws KvCorruptError if a row is corrupt.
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
    for (const [sequence, revision, version, previous, key, valid] of rows) {
      if (valid !== 1) {
        throw new KvCorruptError(
          this.#database.path,
          `row ${sequence} of history fails its checksum`,
        );
      }
      if (revision > compacted) {
        this.#doneRevision = compacted;
        return removed;
      }
      const keyCrc = keyChecksum(key);
      if (previous > 0) removed += this.#removeSuperseded(previous, keyCrc);
      if (revision < compacted) {
        if (version === 0) removed += this.#removeTombstone(sequence, previous, key, keyCrc);
        this.#meta.purgedSequence = sequence;
      }
      this.#position = sequence;
    }
    if (rows.length < ROWS_PER_STEP) this.#doneRevision = compacted;
    return removed;
  }

  /** Deletes a superseded row if it is older than the compacted revision. */
  #removeSuperseded(sequence: number, keyCrc: number): number {
    const row = this.#links.first(sequence);
    if (row === undefined) return 0;
    const [revision, previous] = row;
    if (revision >= this.#meta.compactedRevision) return 0;
    this.#remove(sequence, previous, keyCrc);
    return 1;
  }

  #removeTombstone(sequence: number, previous: number, key: Uint8Array, keyCrc: number): number {
    this.#remove(sequence, previous, keyCrc);
    if (this.#isNewest.first(key, sequence) === undefined) return 1;
    this.#removeKey.run(key);
    this.#meta.purgedLinks = (this.#meta.purgedLinks - linkHash(sequence, keyCrc)) | 0;
    return 2;
  }

  #remove(sequence: number, previous: number, keyCrc: number): void {
    this.#removeVersion.run(sequence);
    this.#meta.purgedLinks = (this.#meta.purgedLinks + linksOf(sequence, previous, keyCrc)) | 0;
  }
}

/** Returns a row's contribution to the version chain checksum: its hash minus its predecessor's. */
export function linksOf(sequence: number, previous: number, keyCrc: number): number {
  return (linkHash(sequence, keyCrc) - (previous > 0 ? linkHash(previous, keyCrc) : 0)) | 0;
}

/**
 * Hashes a row's sequence number and key checksum, so that errors are unlikely to cancel in a sum.
 */
export function linkHash(sequence: number, keyCrc: number): number {
  let mixed = Math.imul((sequence | 0) ^ keyCrc, 0x9e3779b1) + Math.floor(sequence / 2 ** 32);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x85ebca77);
  mixed = Math.imul(mixed ^ (mixed >>> 13) ^ keyCrc, 0xc2b2ae3d);
  return mixed ^ (mixed >>> 16);
}
