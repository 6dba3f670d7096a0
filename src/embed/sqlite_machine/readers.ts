/**
 * The read-only connections of a database: one for single queries, and one for each state that
 * read-only transactions are looking at.
 *
 * @module
 */

import type { Outcome, Statement } from "./engine/model.ts";
import { type ConnectionSettings, Reader } from "./engine/reader.ts";

/** Maximum number of states that have a view. Each takes a connection. */
const VIEWS_MAX = 64;
/** Unused connections that stay open, with their prepared statements. */
const SPARE_READERS_MAX = 4;

/** A fixed state of the database, for a read-only transaction. */
export interface ReadView {
  /** Runs queries. Returns undefined once the view has been revoked. */
  run(statements: readonly Statement[]): Outcome[] | undefined;
  /** Must be called once. */
  close(): void;
}

/** The read transaction that the views of one state share. */
interface SharedView {
  readonly reader: Reader;
  users: number;
}

/** Serves the queries of one database on the event loop. */
export class Readers {
  readonly #settings: ConnectionSettings;
  #latest: Reader | undefined;
  /** Whether the schema may have changed since `#latest` last checked it. */
  #isSchemaInDoubt = false;
  /** By applied index, oldest first. */
  readonly #views = new Map<number, SharedView>();
  readonly #spare: Reader[] = [];

  constructor(settings: ConnectionSettings) {
    this.#settings = settings;
  }

  get hasViews(): boolean {
    return this.#views.size > 0;
  }

  /** Runs queries on the latest committed state. */
  read(statements: readonly Statement[]): Outcome[] {
    const reader = this.#latest ??= new Reader(this.#settings);
    if (!this.#isSchemaInDoubt) return reader.run(statements);
    try {
      reader.begin();
      return reader.run(statements);
    } finally {
      reader.end();
    }
  }

  /** Awaits `write`, during which another thread may commit a schema change at any moment. */
  async during<Value>(write: () => Promise<Value>): Promise<Value> {
    this.#isSchemaInDoubt = true;
    const value = await write();
    this.#latest?.begin();
    this.#latest?.end();
    this.#isSchemaInDoubt = false;
    return value;
  }

  /** Opens a view of the latest committed state, whose applied index is `index`. */
  view(index: number): ReadView {
    const shared = this.#views.get(index) ?? this.#begin(index);
    const isOpen = () => this.#views.get(index) === shared;
    shared.users++;
    return {
      run: (statements) => isOpen() ? shared.reader.run(statements) : undefined,
      close: () => {
        if (--shared.users === 0 && isOpen()) this.#end(index);
      },
    };
  }

  /** Revokes all views, so that a checkpoint can complete. */
  revokeViews(): void {
    for (const index of this.#views.keys()) this.#end(index);
  }

  close(): void {
    this.revokeViews();
    for (const reader of this.#spare.splice(0)) reader.close();
    this.#latest?.close();
    this.#latest = undefined;
  }

  #begin(index: number): SharedView {
    // Revoking the oldest view instead could keep every long transaction from finishing.
    if (this.#views.size === VIEWS_MAX) this.#end(Math.max(...this.#views.keys()));
    const reader = this.#spare.pop() ?? new Reader(this.#settings);
    try {
      reader.begin();
    } catch (error) {
      reader.close();
      throw error;
    }
    const shared = { reader, users: 0 };
    this.#views.set(index, shared);
    return shared;
  }

  #end(index: number): void {
    const { reader } = this.#views.get(index)!;
    this.#views.delete(index);
    reader.end();
    if (this.#spare.length < SPARE_READERS_MAX) this.#spare.push(reader);
    else reader.close();
  }
}
