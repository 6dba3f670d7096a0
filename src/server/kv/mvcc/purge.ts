/**
 * Physical compaction: incrementally deletes unreachable `history` rows while the store keeps
 * serving. Reads before the compacted revision are rejected as soon as the compaction is applied,
 * so clients cannot observe when rows are deleted.
 *
 * After compaction at revision C, reads need each key's latest version at or before C, and watches
 * starting at C need every write at C. So a row before C is deleted if it is a tombstone or is
 * superseded at or before C. The index decides that without reading a row.
 *
 * Rows are deleted in write order. Each page is then rewritten once, and a tombstone outlives the
 * versions that it hides, wherever a crash interrupts the pass.
 *
 * As in etcd, a pass also hashes the history that it compacts. The index has each row's checksum, so
 * that reads nothing either.
 *
 * @module
 */

import { PAGE_BYTES } from "../../../api/internal.ts";
import type { Clock } from "../../../api/node.ts";
import type { VersionId, VersionSlots } from "../index/version_slots.ts";
import type { KvHash } from "../model/types.ts";
import { extendHash } from "../database/row_checksum.ts";
import type { Meta } from "../database/schema.ts";
import type { VersionTable } from "./version_table.ts";

/** Number of versions examined between deadline checks. */
const SCANNED_PER_STEP = 512;

/** Estimated size of the modified pages at which a step ends. */
const STEP_BYTES = 256 * 1024;

/** Pages that deleting an isolated row modifies: its own, and a sibling that SQLite rebalances. */
const ISOLATED_ROW_BYTES = 2 * PAGE_BYTES;

/** Deletes compacted rows within the caller's transaction. */
export class Purge {
  /**
   * Compacted revision before the latest compaction. Undefined if none has been applied since the
   * store was opened, in which case some of its rows may be gone already.
   */
  previousRevision: number | undefined;
  /** Hash of the history up to the last complete pass, as it was just before that compaction. */
  lastHash: KvHash | undefined;
  readonly #versions: VersionTable;
  readonly #meta: Meta;
  /** Compacted revision of the current pass. A later compaction waits for the next pass. */
  #targetRevision = 0;
  /** Compacted revision of the last complete pass. */
  #doneRevision = 0;
  /** Next row of the current pass, or 0 between passes. */
  #position = 0;
  /** `previousRevision` of the current pass, and the hash of the rows that it has visited. */
  #hashing: { readonly compactedRevision: number; hash: number } | undefined;

  constructor(versions: VersionTable, meta: Meta) {
    this.#versions = versions;
    this.#meta = meta;
  }

  /** Whether all compacted rows have been deleted. */
  get isDone(): boolean {
    return this.#meta.compactedRevision <= this.#doneRevision;
  }

  /**
   * Purges for about `ms` milliseconds, or until done or `bytesMax` is reached. Returns the
   * estimated size of the modified pages.
   */
  run(clock: Clock, ms: number, bytesMax: number): number {
    const end = clock.now() + ms;
    let bytes = 0;
    while (!this.isDone && bytes < bytesMax) {
      bytes += this.#step();
      if (clock.now() >= end) break;
    }
    return bytes;
  }

  #step(): number {
    if (this.#position === 0) this.#startPass();
    const hashing = this.#hashing;
    const { index } = this.#versions;
    const { versions } = index;
    const ids = index.rowsFrom(this.#position, SCANNED_PER_STEP);
    const removed: VersionId[] = [];
    let [bytes, keptBytes, isOver] = [0, ISOLATED_ROW_BYTES, ids.length === 0];
    for (const id of ids) {
      isOver = versions.revision(id) > this.#targetRevision;
      if (isOver || bytes >= STEP_BYTES) break;
      this.#position = versions.sequence(id) + 1;
      // Members purge at their own pace, so rows of earlier compactions may remain.
      if (hashing !== undefined && !isUnreachable(versions, id, hashing.compactedRevision)) {
        hashing.hash = extendHash(hashing.hash, versions.checksum(id));
      }
      if (isUnreachable(versions, id, this.#targetRevision)) {
        removed.push(id);
        bytes += Math.min(keptBytes, ISOLATED_ROW_BYTES) + versions.recordBytes(id);
        keptBytes = 0;
      } else keptBytes += versions.recordBytes(id);
    }
    if (removed.length > 0) this.#versions.remove(removed);
    if (isOver) {
      [this.#doneRevision, this.#position] = [this.#targetRevision, 0];
      this.lastHash = hashing && { ...hashing, revision: this.#targetRevision };
    }
    return bytes;
  }

  #startPass(): void {
    const compactedRevision = this.previousRevision;
    this.#targetRevision = this.#meta.compactedRevision;
    this.#hashing = compactedRevision === undefined ? undefined : { compactedRevision, hash: 0 };
  }
}

/** Returns whether no read or watch needs a version after a compaction at `compactedRevision`. */
export function isUnreachable(
  versions: VersionSlots,
  id: VersionId,
  compactedRevision: number,
): boolean {
  if (versions.revision(id) >= compactedRevision) return false;
  const next = versions.next(id);
  return !versions.isLive(id) || next !== 0 && versions.revision(next) <= compactedRevision;
}
