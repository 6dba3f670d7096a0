/**
 * Long work on the store that goes on a little at a time between everything else: removing what
 * compaction has made unreadable, giving free pages back, and hashing the state.
 *
 * @module
 */

import type { Clock } from "../../node/contract/clock.ts";
import type { LiveDatabase } from "./live_database.ts";
import { checkRevision } from "../mvcc/range.ts";
import { hashRecords, hashVersions } from "../verify/state_hash.ts";
import type { KvHash } from "../model/types.ts";

/** For how long something is done in one tick of the event loop, in milliseconds. */
const SLICE_MS = 2;

/** For how long others have the processor after each slice, in milliseconds. */
const REST_MS = 2;

/** Pages that are given back in one slice. */
const RELEASED_PAGES = 128;

/** Does the work. */
export class Maintenance {
  readonly #database: LiveDatabase;
  readonly #clock: Clock;
  #purging: Promise<void> | undefined;
  /** Resolves when what was asked for last has ended. */
  #last: Promise<void> = Promise.resolve();

  constructor(database: LiveDatabase, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Goes on with what compaction has left to do, if anything. */
  wake(): void {
    const tables = this.#database.writable;
    if (tables === undefined || tables.purge.isDone || this.#purging !== undefined) return;
    this.#purging = this.#purge().finally(() => this.#purging = undefined);
  }

  /** Resolves when what compaction has made unreadable is removed, or the store is not open. */
  async compacted(): Promise<void> {
    for (;;) {
      this.wake();
      if (this.#purging === undefined) return;
      await this.#purging;
    }
  }

  /** Gives the pages that are free now back to the file system. */
  defragment(): Promise<void> {
    this.#database.expectOpen("defragment");
    return this.#afterOthers(async () => {
      // Further ones may become free all the time.
      let left = this.#database.writable?.database.freePages ?? 0;
      while (left > 0 && this.#database.writable !== undefined) {
        let released = 0;
        this.#database.change("defragment", ({ database }) => {
          return released = database.releasePages(RELEASED_PAGES);
        });
        if (released === 0 && !this.#database.isApplying) break;
        left -= released;
        await this.#rest();
      }
      if (this.#database.writable !== undefined) this.#database.flush();
    });
  }

  /** Hashes all versions up to `revision`, 0 for the newest. @throws KvReadError by rejection */
  hashVersions(revision: number): Promise<KvHash> {
    this.#database.expectOpen("hash");
    return this.#afterOthers(() =>
      this.#database.withReader("hash", async (reader) => {
        const meta = this.#database.writable!.meta;
        checkRevision(revision, meta);
        const { compactedRevision } = meta;
        const last = revision === 0 ? meta.revision : revision;
        return {
          hash: await hashVersions(reader, last, this.#clock),
          revision: last,
          compactedRevision,
        };
      })
    );
  }

  /** Hashes all versions, leases and alarms. */
  hashAll(): Promise<number> {
    this.#database.expectOpen("hash");
    return this.#afterOthers(() =>
      this.#database.withReader("hash", async (reader) => {
        return hashRecords(reader, await hashVersions(reader, Infinity, this.#clock));
      })
    );
  }

  /** Each reads or moves all there is: however many are asked for, one goes on at a time. */
  #afterOthers<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(async () => {
      await this.compacted();
      // The batch that is being applied may hold a compaction.
      while (this.#database.isApplying) {
        await this.#rest();
        await this.compacted();
      }
      return await task();
    });
    this.#last = result.then(() => {}, () => {});
    return result;
  }

  /** Lets others have the processor. */
  #rest(): Promise<void> {
    return new Promise((resolve) => void this.#clock.after(REST_MS, resolve));
  }

  async #purge(): Promise<void> {
    for (;;) {
      await this.#rest();
      const tables = this.#database.writable;
      if (tables === undefined || tables.purge.isDone) return;
      try {
        this.#database.change("compact", ({ purge }) => purge.run(this.#clock, SLICE_MS));
      } catch {
        // The store has failed, and told so.
        return;
      }
    }
  }
}
