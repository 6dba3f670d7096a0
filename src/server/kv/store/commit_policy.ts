/**
 * Decides when the store commits and checkpoints. A transaction spans several apply batches, so
 * pages that they share are written only once.
 *
 * Commits and checkpoints block the event loop for a time proportional to the modified pages.
 * Writes only append, so their size predicts the number of pages, and frequent small checkpoints
 * write no more than rare large ones.
 *
 * @module
 */

import type { Histogram } from "../../../api/internal.ts";
import type { HistoryIndex } from "../index/history_index.ts";
import type { Database, Statement } from "../database/database.ts";
import { type Meta, metaRow, WRITE_META } from "../database/schema.ts";
import type { StoreLimits } from "./options.ts";

/**
 * Number of rows charged for an early commit, because even a small commit adds pages to the WAL.
 */
const EARLY_COMMIT_ROWS = 8;

/** Cumulative write counters at a point in time. */
interface WriteTotals {
  readonly rows: number;
  readonly bytes: number;
}

/** Commits and checkpoints the database when write thresholds are reached. */
export class CommitPolicy {
  readonly #database: Database;
  readonly #meta: Meta;
  readonly #index: HistoryIndex;
  readonly #limits: StoreLimits;
  readonly #writeMeta: Statement;
  readonly #commits: Histogram;
  /** Applied index at the last complete checkpoint. */
  #durableIndex = 0;
  #changes = 0;
  #bytes = 0;
  #committed: WriteTotals;
  #checkpointed: WriteTotals;

  /**
   * @param meta Store counters, persisted with every commit.
   * @param commits Histogram that records commit latency.
   */
  constructor(
    database: Database,
    meta: Meta,
    index: HistoryIndex,
    limits: StoreLimits,
    commits: Histogram,
  ) {
    this.#commits = commits;
    this.#database = database;
    this.#meta = meta;
    this.#index = index;
    this.#limits = limits;
    this.#writeMeta = database.prepare(WRITE_META);
    this.#committed = this.#checkpointed = this.#written();
  }

  /** The last index whose effects survive a crash. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  /** Begins a transaction unless one is already open. */
  begin(): void {
    if (!this.#database.inTransaction) this.#database.begin("immediate");
  }

  /**
   * Records a write, then commits and checkpoints if their thresholds are reached.
   *
   * @param bytes Size of the appended rows, or of the pages that maintenance has modified.
   */
  add(bytes: number): void {
    this.#bytes += bytes;
    const { commitRows, commitBytes } = this.#limits;
    if (!this.#reachedThreshold(this.#committed, commitRows, commitBytes)) return;
    this.#commitAndCheckpointIfDue();
  }

  /** Commits before the threshold is reached, so that other connections see all applied batches. */
  commitEarly(): void {
    this.#changes += EARLY_COMMIT_ROWS;
    this.#commitAndCheckpointIfDue();
  }

  #commitAndCheckpointIfDue(): void {
    const { checkpointRows, checkpointBytes } = this.#limits;
    this.commit();
    if (this.#reachedThreshold(this.#checkpointed, checkpointRows, checkpointBytes)) {
      this.checkpoint();
    }
  }

  /** Commits the open transaction, if there is one. */
  commit(): void {
    if (!this.#database.inTransaction) return;
    const startedAt = performance.now();
    this.#writeMeta.run(...metaRow(this.#meta, this.#index.sum));
    this.#database.commit();
    this.#commits.observe((performance.now() - startedAt) / 1000);
    this.#committed = this.#written();
  }

  /**
   * Checkpoints the WAL; no transaction may be open. An incomplete checkpoint is retried when the
   * threshold is next reached.
   */
  checkpoint(): void {
    if (this.#database.checkpoint()) this.#durableIndex = this.#meta.lastApplied;
    this.#checkpointed = this.#written();
  }

  #written(): WriteTotals {
    return { rows: this.#meta.sequence + this.#changes, bytes: this.#bytes };
  }

  #reachedThreshold(since: WriteTotals, rowsMax: number, bytesMax: number): boolean {
    const { rows, bytes } = this.#written();
    return rows - since.rows >= rowsMax || bytes - since.bytes >= bytesMax;
  }
}
