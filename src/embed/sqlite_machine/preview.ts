/**
 * The tables that a new cluster will start with. The first log entry decides the initial schema
 * version, because a new member of an old cluster must replay its log from an older one. Until then,
 * reads use this temporary database, which is not part of the replicated state.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { ConfigError } from "../../raft/mod.ts";
import { DatabaseFile, removeDatabase } from "./database_file.ts";
import { Executor } from "./executor.ts";
import { QueryCache } from "./queries.ts";
import { checkQuery } from "./statements.ts";

/** The position at which initial scripts run, which seeds their `random()` and sets their time. */
export const INITIAL_ENTRY = { index: 0, timeMs: 0 } as const;

/** A read-only database at the latest schema. */
export class Preview {
  readonly reads: QueryCache;
  readonly #path: string;
  readonly #file: DatabaseFile;

  /** @throws ConfigError if a script fails. */
  constructor(path: string, scripts: readonly string[]) {
    removeDatabase(path);
    this.#path = path;
    const file = this.#file = new DatabaseFile(path);
    let executor: Executor | undefined;
    try {
      executor = new Executor(file.writer);
      file.run("BEGIN IMMEDIATE");
      for (const [version, script] of scripts.entries()) {
        const error = executor.scripts(INITIAL_ENTRY, [script]);
        if (error === undefined) continue;
        throw new ConfigError(`invalid migration ${version}: ${errorMessage(error.cause)}`);
      }
      file.run("COMMIT");
      // The reader notices the new schema only when it runs a statement.
      file.reader.exec("SELECT count(*) FROM sqlite_schema");
      this.reads = new QueryCache(file.reader, checkQuery);
    } catch (error) {
      this.close();
      throw error;
    } finally {
      executor?.close();
    }
  }

  /** Closes and deletes the database. */
  close(): void {
    this.#file.close();
    removeDatabase(this.#path);
  }
}
