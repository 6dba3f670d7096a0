/**
 * When the store commits what it has written, and when a checkpoint makes that durable. A transaction is
 * kept open over several batches, so that pages which many of them touch are written once.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { Database, Statement } from "../sqlite/database.ts";
import { type Meta, metaRow, WRITE_META } from "../sqlite/schema.ts";
import type { StoreLimits } from "./options.ts";

/** How much was written up to some moment, since the database was opened. */
interface Written {
  readonly rows: number;
  readonly bytes: number;
}

/** Commits and checkpoints one database. */
export class WritePace {
  readonly #database: Database;
  readonly #meta: Meta;
  readonly #limits: StoreLimits;
  readonly #writeMeta: Statement;
  readonly #commits: Histogram;
  /** The last index whose effects survive a crash, as of the last whole checkpoint. */
  #durableIndex = 0;
  #changes = 0;
  #bytes = 0;
  #committed: Written;
  #checkpointed: Written;

  /**
   * @param meta is written with every commit.
   * @param commits is told how long they took.
   */
  constructor(database: Database, meta: Meta, limits: StoreLimits, commits: Histogram) {
    this.#commits = commits;
    this.#database = database;
    this.#meta = meta;
    this.#limits = limits;
    this.#writeMeta = database.prepare(WRITE_META);
    this.#committed = this.#checkpointed = this.#written();
  }

  /** The last index whose effects survive a crash. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  /** Opens a transaction, unless one is. */
  begin(): void {
    if (!this.#database.inTransaction) this.#database.begin("immediate");
  }

  /**
   * Takes note of what was written, and commits when that is much.
   *
   * @param changes rows that were changed apart from `history` growing.
   */
  add(bytes: number, changes = 0): void {
    this.#bytes += bytes;
    this.#changes += changes;
    const { commitRows, commitBytes, checkpointRows, checkpointBytes } = this.#limits;
    if (!this.#isMuch(this.#committed, commitRows, commitBytes)) return;
    this.commit();
    if (this.#isMuch(this.#checkpointed, checkpointRows, checkpointBytes)) this.checkpoint();
  }

  /** Commits the open transaction, if there is one. */
  commit(): void {
    if (!this.#database.inTransaction) return;
    const begunAt = performance.now();
    this.#writeMeta.run(...metaRow(this.#meta));
    this.#database.commit();
    this.#commits.observe((performance.now() - begunAt) / 1000);
    this.#committed = this.#written();
  }

  /** Nothing may be uncommitted. An incomplete one is tried again after as much again is written. */
  checkpoint(): void {
    if (this.#database.checkpoint()) this.#durableIndex = this.#meta.lastApplied;
    this.#checkpointed = this.#written();
  }

  #written(): Written {
    return { rows: this.#meta.sequence + this.#changes, bytes: this.#bytes };
  }

  #isMuch(since: Written, rowsMax: number, bytesMax: number): boolean {
    const { rows, bytes } = this.#written();
    return rows - since.rows >= rowsMax || bytes - since.bytes >= bytesMax;
  }
}
