/**
 * Lifecycle of an open store's database: its tables, read connections and status. A database
 * failure is permanent.
 *
 * @module
 */

import type { SnapshotChunks } from "../../../api/transport.ts";
import { RaftError } from "../../../api/raft.ts";
import { Database, databaseError, READER, withKvErrors } from "../database/database.ts";
import { KvClosedError, KvCorruptError, KvReadError, KvUsageError } from "../model/errors.ts";
import { readMeta } from "../database/schema.ts";
import { snapshotChunks } from "../snapshot/snapshot.ts";
import type { StoreTables } from "./tables.ts";
import { SNAPSHOT_CHUNK_BYTES } from "../snapshot/codec.ts";

/** The connections and status of an open store. */
export class LiveDatabase {
  readonly path: string;
  /** The database's tables. Replaced when a snapshot is restored. */
  tables!: StoreTables;
  status: "open" | "restoring" | "failed" | "closed" = "open";
  /**
   * Resolves when the partly applied batch is complete. Undefined if there is none. Never rejects.
   */
  applying: Promise<unknown> | undefined;
  readonly #readers = new Set<Database>();
  /**
   * Read connections that must keep a transaction open, because history rows were deleted after
   * they opened.
   */
  readonly #pinned = new WeakSet<Database>();
  #reportFailure!: (error: RaftError) => void;
  /** Resolves with the cause when the database fails. Never rejects. */
  readonly failed: Promise<RaftError> = new Promise((resolve) => this.#reportFailure = resolve);

  constructor(path: string) {
    this.path = path;
  }

  /** Whether a batch is partly applied. That batch owns the open transaction. */
  get isApplying(): boolean {
    return this.applying !== undefined;
  }

  /** The tables, or undefined if the store is restoring, failed or closed. */
  get writable(): StoreTables | undefined {
    return this.status === "open" ? this.tables : undefined;
  }

  /**
   * Runs a read under {@linkcode guard}.
   *
   * @throws KvClosedError if the store has failed or is closed.
   */
  read<T>(read: (tables: StoreTables) => T): T {
    this.expectUsable("read");
    return this.guard("read", () => read(this.tables));
  }

  /**
   * Runs a maintenance write in the open transaction. Skipped while a large batch is in progress.
   *
   * @param change Returns the estimated size of the pages that it has modified.
   */
  change(operation: string, change: (tables: StoreTables) => number): void {
    if (this.isApplying) return;
    this.guard(operation, () => {
      this.tables.commitPolicy.begin();
      this.tables.commitPolicy.add(change(this.tables));
    });
  }

  /** Commits and checkpoints applied changes. Skipped while a large batch is in progress. */
  flush(): void {
    this.expectOpen("flush");
    if (this.isApplying) return;
    this.guard("flush", () => {
      this.tables.commitPolicy.commit();
      this.tables.commitPolicy.checkpoint();
    });
  }

  /**
   * Runs `read` step by step, each under {@linkcode guard}, on a temporary connection. It sees the
   * store as of the first step, and is closed when the generator ends.
   *
   * @throws KvReadError if a restore replaces the database.
   */
  *scan<Item, Result>(
    operation: string,
    read: (reader: Database, tables: StoreTables) => Iterator<Item, Result>,
  ): Generator<Item, Result, undefined> {
    this.expectAvailable(operation);
    if (!this.isApplying) this.guard(operation, () => this.tables.commitPolicy.commit());
    // Open read-only: even setting a persistent pragma would block on the open write transaction.
    const reader = this.guard(operation, () => new Database(this.path, READER));
    this.#readers.add(reader);
    try {
      this.guard(operation, () => beginRead(reader));
      const steps = read(reader, this.tables);
      for (;;) {
        const step = this.guard(operation, () => steps.next());
        if (step.done === true) return step.value;
        yield step.value;
        this.expectUsable(operation);
        if (!this.#readers.has(reader)) throw new KvReadError("KV_READ_INTERRUPTED");
      }
    } finally {
      this.#readers.delete(reader);
      reader.close();
    }
  }

  /**
   * Ends a reader's transaction, if possible. From then on, it may read only the history rows that
   * it could see so far.
   *
   * A read transaction blocks checkpoints, and the large one that follows blocks the event loop.
   * History rows are immutable, so a reader needs no transaction until {@linkcode pinReaders}.
   */
  #unpin(reader: Database): void {
    if (!this.#pinned.has(reader)) reader.rollback();
  }

  /** Preserves the history that the open readers see. Call before deleting any row of it. */
  pinReaders(): void {
    for (const reader of this.#readers) {
      if (!reader.inTransaction) beginRead(reader);
      this.#pinned.add(reader);
    }
  }

  /** See `KvStore.snapshot`. */
  snapshot(): SnapshotChunks {
    const spare: Uint8Array[] = [];
    const chunks = this.scan(
      "snapshot",
      (reader) => snapshotChunks(reader, () => this.#unpin(reader), spare),
    );
    // The first step fixes the point in time, and yields no data.
    chunks.next();
    return {
      [Symbol.asyncIterator]: () => ({
        next: () => new Promise((resolve) => resolve(chunks.next())),
        return: () => Promise.resolve(chunks.return(undefined)),
      }),
      recycle(chunk) {
        if (chunk.length === SNAPSHOT_CHUNK_BYTES && spare.length === 0) spare.push(chunk);
      },
    };
  }

  /** Closes all connections so that the database file can be replaced. */
  disconnect(): void {
    for (const reader of this.#readers) reader.close();
    this.#readers.clear();
    this.tables.database.close();
  }

  /** See `KvStore.close`. */
  close(): void {
    if (this.status === "closed") return;
    const { status, tables: { database, commitPolicy } } = this;
    this.status = "closed";
    withKvErrors("close the store", this.path, () => {
      try {
        for (const reader of this.#readers) reader.close();
        if (status === "failed") return;
        if (status === "open") {
          if (this.isApplying) database.rollback();
          commitPolicy.commit();
          commitPolicy.checkpoint();
        }
        database.close();
      } finally {
        // No-op if the database closed normally.
        database.abandon();
      }
    });
  }

  /** Throws `KvClosedError` or `KvUsageError` unless the store is writable. */
  expectOpen(operation: string): void {
    if (this.status !== "open") throw this.unusable(operation);
  }

  /** As {@linkcode expectOpen}, for requests that may coincide with a restore and can be retried. */
  expectAvailable(operation: string): void {
    if (this.status === "restoring") throw new KvReadError("KV_READ_INTERRUPTED");
    this.expectOpen(operation);
  }

  /** Throws `KvClosedError` unless the store is readable. */
  expectUsable(operation: string): void {
    if (this.status !== "open" && this.status !== "restoring") throw this.unusable(operation);
  }

  /** Creates the error for an operation on a store that is restoring, failed or closed. */
  unusable(operation: string): RaftError {
    if (this.status === "restoring") {
      return new KvUsageError(`cannot ${operation} as the store is restoring a snapshot`);
    }
    const state = this.status === "failed" ? "unusable after a database failure" : "closed";
    return new KvClosedError(`cannot ${operation} as the store is ${state}`);
  }

  /**
   * Runs `action` as one step of work. A SQLite error or corruption permanently fails the store;
   * other errors propagate.
   */
  guard<T>(operation: string, action: () => T): T {
    this.tables.versions.meter.startStep();
    try {
      return action();
    } catch (cause) {
      if (cause instanceof RaftError && !(cause instanceof KvCorruptError)) throw cause;
      const error = databaseError(operation, this.path, cause);
      this.fail(error);
      throw error;
    }
  }

  /** Marks the store as permanently failed and rolls back the open transaction. */
  fail(error: RaftError): void {
    if (this.status === "closed") return;
    this.status = "failed";
    this.tables.database.rollback();
    this.#reportFailure(error);
  }
}

function beginRead(reader: Database): void {
  reader.begin();
  // A read transaction begins with its first read, not with BEGIN.
  readMeta(reader);
}
