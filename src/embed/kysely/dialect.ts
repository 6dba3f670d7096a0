/**
 * Kysely's SQLite dialect, with concurrent connections and transactional schema changes.
 *
 * @module
 */

import {
  CompiledQuery,
  type DatabaseMetadataOptions,
  type Dialect,
  type Driver,
  SqliteAdapter,
  SqliteIntrospector,
  type TableMetadata,
} from "kysely";
import { ConfigError } from "../../raft/mod.ts";
import type { Database } from "../database/mod.ts";
import { Connection } from "./connection.ts";
import { Compiler } from "./results.ts";

/**
 * Kysely's `Dialect`.
 * @ignore
 */
export type KyselyDialect = Dialect;

/**
 * Returns a Kysely dialect. `Kysely.destroy` leaves the database open.
 *
 * Kysely cannot run a transaction's function again, so a conflict throws `ConflictError`. Wrap each
 * transaction in `Database.retry`. Transactions are strictly serializable at every isolation level.
 *
 * @param db Its options, as set by `Database.with`, apply to every query.
 * @throws ConfigError if `db` is not a `Database`.
 *
 * @example
 * ```ts ignore
 * const kysely = new Kysely<Tables>({ dialect: dialect(db) });
 * await db.retry(() => kysely.transaction().execute((tx) => tx.deleteFrom("posts").execute()));
 * ```
 */
export function dialect(db: Database): KyselyDialect {
  if (typeof db?.migrate !== "function") {
    throw new ConfigError("dialect() needs a Database: pass the result of await openDatabase()");
  }
  return {
    createDriver: () => driverOf(db.with({ retry: false })),
    createQueryCompiler: () => new Compiler(),
    createAdapter: () => new Adapter(),
    createIntrospector: (kysely) => new Introspector(kysely),
  };
}

function driverOf(db: Database): Driver {
  const nothing = () => Promise.resolve();
  const savepoint = (command: string) => async (connection: Connection, name: string) => {
    await connection.executeQuery(CompiledQuery.raw(`${command} "${name.replaceAll('"', '""')}"`));
  };
  return {
    init: nothing,
    acquireConnection: () => Promise.resolve(new Connection(db)),
    beginTransaction: (connection: Connection, settings) => connection.begin(settings),
    commitTransaction: (connection: Connection) => connection.end("commit"),
    rollbackTransaction: (connection: Connection) => connection.end("rollback"),
    savepoint: savepoint("savepoint"),
    rollbackToSavepoint: savepoint("rollback to"),
    releaseSavepoint: savepoint("release"),
    releaseConnection: nothing,
    destroy: nothing,
  };
}

/**
 * Concurrent migrators are safe without a lock: each reads the table of migrations, so only one
 * commits. Those of one `Kysely` queue all the same, rather than fail with a conflict.
 */
class Adapter extends SqliteAdapter {
  /** Starts each migrator. The first one is running. */
  readonly #migrators: (() => void)[] = [];

  override acquireMigrationLock(): Promise<void> {
    return new Promise((start) => {
      if (this.#migrators.push(start) === 1) start();
    });
  }

  override releaseMigrationLock(): Promise<void> {
    this.#migrators.shift();
    this.#migrators[0]?.();
    return Promise.resolve();
  }

  override get supportsMultipleConnections(): boolean {
    return true;
  }

  override get supportsTransactionalDdl(): boolean {
    return true;
  }
}

/** Hides the library's own tables, for which tools would generate types or DROP statements. */
class Introspector extends SqliteIntrospector {
  override async getTables(options?: DatabaseMetadataOptions): Promise<TableMetadata[]> {
    return (await super.getTables(options)).filter(({ name }) => !name.startsWith("_flaredb"));
  }
}
