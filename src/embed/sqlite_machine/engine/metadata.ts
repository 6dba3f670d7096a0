/**
 * Internal tables of `SqliteMachine`, which commit together with the application's tables.
 *
 * @module
 */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { TOO_NEW_ADVICE } from "../../../base/library_version.ts";
import { EMPTY_BLOB } from "../../../base/sqlite.ts";
import { MIGRATIONS_SCHEMA } from "./migrations.ts";

/** Updates to the client session table. An undefined value deletes its key. */
export type SessionRows = readonly (readonly [key: string, value: Uint8Array | undefined])[];

/** Replicated metadata of a `SqliteMachine`. */
export interface Metadata {
  lastApplied: number;
  timeMs: number;
  /** The SQLite build that computed the keys of this file's indexes. Not replicated. */
  indexBuild?: string;
  /** ID of the last entry whose statements took effect. */
  lastWrite: string;
  /** The SQLite build of that entry's caller. */
  lastWriteBuild?: string;
}

/** Version of the internal tables. `_flaredb_state.format` is the same in all future versions. */
export const METADATA_VERSION = 1;

/** Statements that create the internal tables. */
export const METADATA_SCHEMA: readonly string[] = [
  "CREATE TABLE _flaredb_state (format INTEGER PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID",
  "CREATE TABLE _flaredb_sessions (key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID",
  MIGRATIONS_SCHEMA,
];

/** Reads and writes the internal tables. */
export class MetadataTables {
  readonly #connection: DatabaseSync;
  readonly #save: StatementSync;
  readonly #putSession: StatementSync;
  readonly #deleteSession: StatementSync;

  constructor(connection: DatabaseSync) {
    this.#connection = connection;
    this.#save = connection.prepare(`REPLACE INTO _flaredb_state VALUES (${METADATA_VERSION}, ?)`);
    this.#putSession = connection.prepare("REPLACE INTO _flaredb_sessions VALUES (?, ?)");
    this.#deleteSession = connection.prepare("DELETE FROM _flaredb_sessions WHERE key = ?");
  }

  load(): Metadata {
    const [row] = this.#connection.prepare("SELECT * FROM _flaredb_state").all();
    if (row?.format === METADATA_VERSION) return JSON.parse(String(row.json));
    throw new Error(`unsupported database format ${row?.format}: ${TOO_NEW_ADVICE}`);
  }

  save(metadata: Metadata, sessions: SessionRows = []): void {
    this.#save.all(JSON.stringify(metadata));
    for (const [key, value] of sessions) {
      if (value === undefined) this.#deleteSession.all(key);
      else this.#putSession.all(key, value.length === 0 ? EMPTY_BLOB : value);
    }
  }

  sessionRows(): Map<string, Uint8Array> {
    const rows = this.#connection.prepare("SELECT * FROM _flaredb_sessions").all();
    return new Map(rows.map(({ key, value }) => [key as string, value as Uint8Array]));
  }
}
