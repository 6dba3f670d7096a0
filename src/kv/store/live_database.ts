/**
 * The database of a store that is open: what it holds, connections that read beside the one that writes,
 * and whether it can still be used. When it fails, that is final.
 *
 * @module
 */

import type { SnapshotChunks } from "../../node/contract/state_machine.ts";
import { RaftError } from "../../raft/mod.ts";
import { Database, databaseError, withKvErrors } from "../sqlite/database.ts";
import { KvClosedError, KvCorruptError, KvUsageError } from "../model/errors.ts";
import { readMeta } from "../sqlite/schema.ts";
import { snapshotChunks } from "../snapshot/snapshot.ts";
import type { StoreTables } from "./tables.ts";

/** A snapshot reads every page once. */
const SNAPSHOT_CACHE_BYTES = 1024 * 1024;

/** The database of one store. */
export class LiveDatabase {
  /** The file. */
  readonly path: string;
  /** What it holds; a snapshot that is restored replaces all of it. */
  tables!: StoreTables;
  status: "open" | "restoring" | "failed" | "closed" = "open";
  /** Whether a batch is being applied in pieces. The open transaction is its own then. */
  isApplying = false;
  readonly #readers = new Set<Database>();
  #tellFailure!: (error: RaftError) => void;
  /** Resolves when it has failed, with the reason. Never rejects. */
  readonly failed: Promise<RaftError> = new Promise((resolve) => this.#tellFailure = resolve);

  constructor(path: string) {
    this.path = path;
  }

  /** What it holds, while that may be changed. */
  get writable(): StoreTables | undefined {
    return this.status === "open" ? this.tables : undefined;
  }

  /** Runs what reads it. @throws what `guard` does, and when it cannot be used any more */
  read<T>(read: (tables: StoreTables) => T): T {
    this.expectUsable("read");
    return this.guard("read", () => read(this.tables));
  }

  /** Changes something apart from commands, in the open transaction, unless that is a batch's own. */
  change(what: string, change: (tables: StoreTables) => number): void {
    if (this.isApplying) return;
    this.guard(what, () => {
      this.tables.pace.begin();
      this.tables.pace.add(0, change(this.tables));
    });
  }

  /** Commits and syncs what is applied, unless that is a part of a batch. */
  flush(): void {
    this.expectOpen("flush");
    if (this.isApplying) return;
    this.guard("flush", () => {
      this.tables.pace.commit();
      this.tables.pace.checkpoint();
    });
  }

  /** Runs `read` with a connection that sees the state as of now. */
  async withReader<T>(what: string, read: (reader: Database) => Promise<T>): Promise<T> {
    this.expectOpen(what);
    const reader = this.guard(what, () => this.openReader());
    try {
      return await read(reader);
    } catch (cause) {
      const error = databaseError(what, this.path, cause);
      if (error instanceof KvCorruptError) this.fail(error);
      throw error;
    } finally {
      this.closeReader(reader);
    }
  }

  /** Another connection, which sees the state as of now until it is closed. */
  openReader(): Database {
    if (!this.isApplying) this.tables.pace.commit();
    // To write, even to its settings, it would have to wait for the open transaction.
    const options = { synchronous: "normal", readOnly: true } as const;
    const reader = new Database(this.path, { ...options, cacheBytes: SNAPSHOT_CACHE_BYTES });
    this.#readers.add(reader);
    reader.begin();
    // A read transaction begins with its first read, not with BEGIN.
    readMeta(reader);
    return reader;
  }

  /** Closes a connection that `openReader` has opened. */
  closeReader(reader: Database): void {
    this.#readers.delete(reader);
    reader.close();
  }

  /** See `KvStore.snapshot`. */
  snapshot(): SnapshotChunks {
    this.expectOpen("snapshot");
    return this.guard("snapshot", () => {
      const reader = this.openReader();
      const closed = (): void => void this.#readers.delete(reader);
      return snapshotChunks(reader, closed, (error) => this.fail(error));
    });
  }

  /** Closes all connections, so that another file can take its place. */
  disconnect(): void {
    for (const reader of this.#readers) reader.close();
    this.tables.database.close();
  }

  /** See `KvStore.close`. */
  close(): void {
    if (this.status === "closed") return;
    const { status, tables: { database, pace } } = this;
    this.status = "closed";
    withKvErrors("close the store", this.path, () => {
      try {
        for (const reader of this.#readers) reader.close();
        if (status === "failed") return;
        if (status === "open") {
          if (this.isApplying) database.rollback();
          pace.commit();
          pace.checkpoint();
        }
        database.close();
      } finally {
        // Does nothing to one that is closed.
        database.abandon();
      }
    });
  }

  /** @throws KvClosedError or KvUsageError unless it may be changed */
  expectOpen(what: string): void {
    if (this.status !== "open") throw this.unusable(what);
  }

  /** @throws KvClosedError unless it may be read */
  expectUsable(what: string): void {
    if (this.status !== "open" && this.status !== "restoring") throw this.unusable(what);
  }

  /** Why something cannot be done. */
  unusable(what: string): RaftError {
    if (this.status === "restoring") {
      return new KvUsageError(`Cannot ${what} as the store is restoring a snapshot`);
    }
    const why = this.status === "failed" ? "of no use since its database failed" : "closed";
    return new KvClosedError(`Cannot ${what} as the store is ${why}`);
  }

  /** Errors that are not ours come from the database, after which nothing can be relied on. */
  guard<T>(what: string, action: () => T): T {
    try {
      return action();
    } catch (cause) {
      if (cause instanceof RaftError && !(cause instanceof KvCorruptError)) throw cause;
      const error = databaseError(what, this.path, cause);
      this.fail(error);
      throw error;
    }
  }

  /** From now on it is of no use. */
  fail(error: RaftError): void {
    if (this.status === "closed") return;
    this.status = "failed";
    this.tables.database.rollback();
    this.#tellFailure(error);
  }
}
