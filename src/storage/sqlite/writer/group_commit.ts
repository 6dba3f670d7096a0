/**
 * Group commit. Writes from all regions that arrive in the same event loop turn, or while a
 * transaction is in flight, share the next transaction, its sync and its promise.
 *
 * @module
 */

import { clearImmediate, setImmediate, setTimeout } from "node:timers";
import { Histogram } from "../../../base/histogram.ts";
import { closedError, type StorageError } from "../../errors.ts";
import type { RegionState } from "../../region_state.ts";
import { toStorageError } from "../disk_errors.ts";
import type { RegionIds } from "../rows.ts";
import {
  BUSY_BYTES,
  excessPages,
  VACUUM_DELAY_MS,
  VACUUM_INTERVAL_MS,
  VACUUM_PAGES,
} from "../tools/vacuum.ts";
import type { LogWriter } from "./writer.ts";
import type { WriteOperation } from "./transaction.ts";

/** One region's share of a group commit. */
export interface RegionWrite {
  /** The state as of the last write in the group. */
  state: RegionState;
  /** Lowest log index that the group appends or overwrites, or `Infinity` if none. */
  lowIndex: number;
  /** Number of entries that the group appends. */
  appendedRows: number;
}

/** A region that participates in group commits. */
export interface GroupMember extends RegionIds {
  /** Called once `write` is durable. */
  committed(write: RegionWrite): void;
}

/** The writes that will be committed together. */
export interface WriteGroup {
  readonly operations: WriteOperation[];
  readonly regions: Map<GroupMember, RegionWrite>;
  /** Resolves once all writes in the group are durable. */
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: StorageError) => void;
  /** Total size of the group's entries and snapshots. */
  bytes: number;
  /** The part of `bytes` that is due to entries. */
  entryBytes: number;
  /** Whether the group deletes rows, which may leave space to reclaim. */
  frees: boolean;
}

/** The part of the log writer that a {@linkcode GroupCommitter} uses. */
export type GroupWriter = Pick<LogWriter, "commit" | "checkpoint" | "space">;

/** The limits of a {@linkcode GroupCommitter}. */
export interface GroupCommitLimits {
  /** A group that holds this many bytes is full; later writes go into the next. */
  readonly transactionBytesMax: number;
  /** Approximate WAL size, in bytes, that triggers a checkpoint. */
  readonly checkpointBytes: number;
}

/** Cumulative group commit counters. */
export interface CommitCounters {
  /** Number of committed transactions. Each requires one sync. */
  transactions: number;
  /** Number of entries written. `entries / transactions` is the mean batch size. */
  entries: number;
}

/** Estimated WAL overhead for each region that a transaction modifies: two pages. */
const REGION_WAL_BYTES = 2 * 4096;

/** Estimated WAL growth per vacuumed page: the page itself and the page that points to it. */
const VACUUM_WAL_BYTES = 2 * 4096;

/** Batches writes into groups and commits the groups sequentially. */
export class GroupCommitter {
  readonly counters: CommitCounters = { transactions: 0, entries: 0 };
  /** Commit latency in seconds, including sync time. */
  readonly durations: Histogram = new Histogram();
  readonly #writer: GroupWriter;
  readonly #limits: GroupCommitLimits;
  readonly #action: string;
  readonly #after: (delayMs: number, step: () => void) => void;
  /** Queued groups, in commit order. Only the last accepts more writes. */
  readonly #groups: WriteGroup[] = [];
  #scheduled = false;
  /** Set while the next step waits only for the end of the event loop turn. */
  #immediate: ReturnType<typeof setImmediate> | undefined;
  #walBytes = 0;
  /** Whether a vacuum step waits for its timer or transaction, or should run next. */
  #vacuum: "idle" | "waiting" | "due" = "idle";
  /** Size of the entries appended since the next vacuum step was scheduled. */
  #appendedBytes = 0;
  #failure: StorageError | undefined = undefined;
  #closing = false;
  #idle: (() => void) | undefined = undefined;
  readonly #flush = (): void => this.#start();

  /**
   * @param path Identifies the database in error messages.
   * @param after Runs the next vacuum step later. By default, uses an unref'd timer.
   */
  constructor(
    writer: GroupWriter,
    limits: GroupCommitLimits,
    path: string,
    after = (delayMs: number, step: () => void): void => void setTimeout(step, delayMs).unref(),
  ) {
    this.#after = after;
    this.#writer = writer;
    this.#limits = limits;
    this.#action = `write to ${path}`;
  }

  /** The error to reject writes with if the committer has failed or is closing. */
  get failure(): StorageError | undefined {
    return this.#closing ? closedError() : this.#failure;
  }

  /** Whether `close` was called. */
  get closing(): boolean {
    return this.#closing;
  }

  /** Returns the group that accepts writes. It commits after the current event loop turn. */
  group(): WriteGroup {
    const last = this.#groups[this.#groups.length - 1];
    if (last !== undefined && last.bytes < this.#limits.transactionBytesMax) return last;
    const group = createGroup();
    this.#groups.push(group);
    this.#schedule();
    return group;
  }

  /** Starts the next commit without waiting for the end of the turn, unless one is in flight. */
  startNow(): void {
    if (this.#immediate === undefined) return;
    clearImmediate(this.#immediate);
    this.#start();
  }

  /** Starts a background vacuum if the database has excess free pages. */
  reclaim(): void {
    this.#vacuum = "due";
    this.#schedule();
  }

  /** Rejects new writes and resolves once all earlier writes have committed or failed. */
  close(): Promise<void> {
    this.#closing = true;
    const done = new Promise<void>((resolve) => this.#idle = resolve);
    if (!this.#scheduled) this.#idle?.();
    return done;
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#immediate = setImmediate(this.#flush);
  }

  #start(): void {
    this.#immediate = undefined;
    if (this.#walBytes >= this.#limits.checkpointBytes) {
      this.#walBytes = 0;
      return this.#execute(() => this.#writer.checkpoint(), () => this.#next());
    }
    if (this.#vacuum === "due" && !this.#closing) return this.#vacuumStep();
    const group = this.#groups.shift();
    if (group === undefined) return this.#next();
    this.#commit(group);
  }

  #commit(group: WriteGroup): void {
    const writeAll: WriteOperation = (transaction) => {
      for (const operation of group.operations) operation(transaction);
      for (const [region, { state }] of group.regions) transaction.saveRegion(region, state);
    };
    const startedAt = performance.now();
    this.#execute(() => this.#writer.commit(writeAll), () => {
      this.durations.observe((performance.now() - startedAt) / 1000);
      this.counters.transactions++;
      this.#appendedBytes += group.entryBytes;
      this.#walBytes += group.bytes + (1 + group.regions.size) * REGION_WAL_BYTES;
      if (group.frees && this.#vacuum === "idle") this.#scheduleVacuum(VACUUM_DELAY_MS);
      for (const [region, write] of group.regions) {
        this.counters.entries += write.appendedRows;
        region.committed(write);
      }
      group.resolve();
      this.#next();
    }, group);
  }

  #execute<T>(work: () => T | Promise<T>, done: (value: T) => void, group?: WriteGroup): void {
    try {
      const pending = work();
      if (!(pending instanceof Promise)) return done(pending);
      pending.then(done).catch((error) => this.#fail(error, group));
    } catch (error) {
      this.#fail(error, group);
    }
  }

  /** Schedules the next vacuum step. Unfinished work resumes after a restart. */
  #scheduleVacuum(delayMs: number): void {
    this.#vacuum = "waiting";
    this.#appendedBytes = 0;
    this.#after(delayMs, () => {
      if (this.failure !== undefined) return;
      // A vacuum step shares the disk with appends and would delay them, so it runs only after an
      // interval with few writes.
      if (delayMs !== VACUUM_INTERVAL_MS) this.#scheduleVacuum(VACUUM_INTERVAL_MS);
      else if (this.#appendedBytes >= BUSY_BYTES) this.#scheduleVacuum(VACUUM_DELAY_MS);
      else this.reclaim();
    });
  }

  /** Queues the release of some free pages, or ends the vacuum if there is no excess. */
  #vacuumStep(): void {
    this.#execute(() => excessPages(this.#writer.space()), (excess) => {
      this.#vacuum = excess > 0 ? "waiting" : "idle";
      if (excess > 0) {
        const group = this.group();
        group.operations.push((transaction) => transaction.vacuum(VACUUM_PAGES));
        group.bytes += VACUUM_PAGES * VACUUM_WAL_BYTES;
        // The file shrinks only at a checkpoint, which an idle node might never reach, so the last
        // step forces one.
        if (excess <= VACUUM_PAGES) group.bytes += this.#limits.checkpointBytes;
        group.promise.then(() => this.#scheduleVacuum(VACUUM_INTERVAL_MS), () => {});
      }
      this.#next();
    });
  }

  #next(): void {
    this.#scheduled = false;
    const more = this.#groups.length > 0 || this.#walBytes >= this.#limits.checkpointBytes ||
      (this.#vacuum === "due" && !this.#closing);
    if (more) this.#schedule();
    else this.#idle?.();
  }

  #fail(cause: unknown, group: WriteGroup | undefined): void {
    const failure = toStorageError(cause, this.#action);
    this.#failure ??= failure;
    group?.reject(failure);
    for (const waiting of this.#groups.splice(0)) waiting.reject(failure);
    this.#scheduled = false;
    this.#idle?.();
  }
}

function createGroup(): WriteGroup {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  // Avoid an unhandled rejection. A caller that ignores the promise gets the error on its next
  // write.
  promise.catch(() => {});
  return {
    operations: [],
    regions: new Map(),
    promise,
    resolve,
    reject,
    bytes: 0,
    entryBytes: 0,
    frees: false,
  };
}
