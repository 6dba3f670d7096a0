/**
 * Background maintenance that runs in short time slices: physical compaction, defragmentation and
 * state hashing.
 *
 * @module
 */

import { PAGE_BYTES } from "../../../api/internal.ts";
import type { Clock, DigestChunk } from "../../../api/node.ts";
import type { LiveDatabase } from "./live_database.ts";
import { checkRevision } from "../mvcc/range.ts";
import { stateChunks } from "../verify/digest.ts";
import { hashRecords, hashVersions } from "../verify/state_hash.ts";
import type { KvHash } from "../model/types.ts";
import type { Database } from "../database/database.ts";
import type { IncrementalRead } from "../mvcc/range_cursor.ts";
import { STEP_PAUSE_MS } from "../mvcc/work_meter.ts";
import type { StoreTables } from "./tables.ts";

/** Time spent on maintenance per event loop turn, in milliseconds. */
const SLICE_MS = 2;

/** Pause between maintenance slices, in milliseconds. */
const PAUSE_MS = 2;

/** Estimated size of the modified pages at which a slice of compaction ends. */
const SLICE_BYTES = 1024 * 1024;

/** Pages released per defragmentation step. */
const RELEASED_PAGES = 128;

/** Schedules and runs a store's maintenance tasks. */
export class Maintenance {
  readonly #database: LiveDatabase;
  readonly #clock: Clock;
  #purging: Promise<void> | undefined;
  /** Number of digests being read. The purge waits for them. */
  #digests = 0;
  /** Resolves when the most recently queued task finishes. */
  #last: Promise<void> = Promise.resolve();

  constructor(database: LiveDatabase, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Starts deleting compacted rows in the background, if any remain. */
  wake(): void {
    const tables = this.#database.writable;
    if (tables === undefined || tables.purge.isDone || this.#purging !== undefined) return;
    this.#purging = this.#purge().finally(() => this.#purging = undefined);
  }

  /** Resolves once all compacted rows are deleted, or the store is no longer open. */
  async compacted(): Promise<void> {
    for (;;) {
      this.wake();
      if (this.#purging === undefined) return;
      await this.#purging;
    }
  }

  /**
   * Returns the currently free pages to the file system, without blocking reads or writes.
   *
   * @throws KvStorageError (as a rejection) if the database fails. The store is then unusable.
   */
  defragment(): Promise<void> {
    return this.#enqueue("defragment", async () => {
      // Fix the page count up front, so that the loop ends even if more pages keep being freed.
      let left = this.#database.writable?.database.freePages ?? 0;
      while (left > 0 && this.#database.writable !== undefined) {
        let released = 0;
        this.#database.change("defragment", ({ database }) => {
          released = database.releasePages(RELEASED_PAGES);
          // Moving a page also modifies the page that points to it.
          return 2 * released * PAGE_BYTES;
        });
        if (released === 0 && !this.#database.isApplying) break;
        left -= released;
        await this.#pause();
      }
      this.#database.expectAvailable("defragment");
      this.#database.flush();
    });
  }

  /**
   * Hashes all key versions up to `revision` (0 for the latest). Consistent members with the same
   * compacted revision return the same hash.
   *
   * @throws KvReadError (as a rejection) if the revision is compacted or in the future.
   * @throws KvCorruptError (as a rejection) if a row is corrupt. The store is then unusable.
   */
  hashKv(revision = 0): Promise<KvHash> {
    return this.#hash(function* (reader, { meta, versions }) {
      checkRevision(revision, meta);
      const { compactedRevision } = meta;
      const last = revision === 0 ? meta.revision : revision;
      const row = last === meta.revision ? undefined : versions.rowAt(last, meta.sequence);
      return { hash: yield* hashVersions(reader, row), revision: last, compactedRevision };
    });
  }

  /**
   * Returns what `hashKv(revision)` would have returned just before the compaction at `revision`.
   * Undefined unless that is the latest compaction and was applied since the store was opened.
   */
  async compactionHash(revision: number): Promise<KvHash | undefined> {
    this.#database.expectAvailable("hash");
    await this.compacted();
    this.#database.expectAvailable("hash");
    const { lastHash } = this.#database.tables.purge;
    return lastHash?.revision === revision ? lastHash : undefined;
  }

  /** Like `hashKv`, but also hashes the leases, alarms, users and roles. */
  hash(): Promise<number> {
    return this.#hash(function* (reader) {
      return hashRecords(reader, yield* hashVersions(reader));
    });
  }

  /** Queues a hash, and runs it in time slices. */
  #hash<T>(read: (reader: Database, tables: StoreTables) => IncrementalRead<T>): Promise<T> {
    return this.#enqueue("hash", async () => {
      const steps = this.#database.scan("hash", read);
      for (let sliceEnd = this.#clock.now() + SLICE_MS;;) {
        const step = steps.next();
        if (step.done === true) return step.value;
        if (this.#clock.now() < sliceEnd) continue;
        await new Promise<void>((resolve) => void this.#clock.after(STEP_PAUSE_MS, resolve));
        sliceEnd = this.#clock.now() + SLICE_MS;
      }
    });
  }

  /** See `KvStore.digestChunks`. */
  *digestChunks(): Generator<DigestChunk> {
    this.#digests++;
    try {
      yield* this.#database.scan("hash", stateChunks);
    } finally {
      this.#digests--;
    }
  }

  /** Queues a full-database task. Tasks run one at a time, after any pending compaction. */
  async #enqueue<T>(operation: string, task: () => Promise<T>): Promise<T> {
    this.#database.expectAvailable(operation);
    const result = this.#last.then(async () => {
      await this.compacted();
      // A batch in progress may contain a compaction, and so may one applied during any `await`.
      while (this.#database.isApplying || this.#database.writable?.purge.isDone === false) {
        await this.#pause();
        await this.compacted();
      }
      return await task();
    });
    this.#last = result.then(() => {}, () => {});
    return await result;
  }

  /** Yields the event loop. Resumes between batches, so that long ones cannot starve maintenance. */
  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => void this.#clock.after(PAUSE_MS, resolve));
    await this.#database.applying;
  }

  async #purge(): Promise<void> {
    for (;;) {
      await this.#pause();
      const tables = this.#database.writable;
      if (tables === undefined || tables.purge.isDone) return;
      if (this.#digests > 0) continue;
      try {
        this.#database.change("compact", ({ purge }) => {
          this.#database.pinReaders();
          return purge.run(this.#clock, SLICE_MS, SLICE_BYTES);
        });
      } catch {
        // The store has failed and has already reported the error.
        return;
      }
    }
  }
}
