/**
 * The worker thread for long statements. `deno task generate workers` bundles it with the engine.
 *
 * @module
 */

import { DatabaseSync } from "node:sqlite";
import type { MessagePort } from "node:worker_threads";
import { errorMessage } from "../../../base/error_message.ts";
import { type Connection, whileConnected, writeSettings } from "../../../base/sqlite.ts";
import { Executor } from "./executor.ts";
import { rewriteInto, rowProblems } from "./imported_files.ts";
import type { Metadata, SessionRows } from "./metadata.ts";
import type { EntryContext, Failure, Outcome, Statement, Verdict, Write } from "./model.ts";
import { type ConnectionSettings, Reader } from "./reader.ts";

const CACHE_BYTES = 16 * 1024 * 1024;

/** The operations of a thread. It has at most one transaction at a time, on its own connection. */
export class BackgroundEngine {
  #connection: DatabaseSync | undefined;
  #executor: Executor | undefined;
  #reader: Reader | undefined;

  /** Opens a connection and starts a read transaction. `end` must follow, also after an error. */
  beginRead(settings: ConnectionSettings): void {
    this.#reader = new Reader(settings);
    this.#reader.begin();
  }

  read(statements: readonly Statement[]): Outcome[] {
    return this.#reader!.run(statements);
  }

  readEncoded(statements: string): string | Failure {
    return this.#reader!.runEncoded(statements);
  }

  /** Opens a connection and starts a write transaction. `end` must follow, also after an error. */
  begin({ path, doubleQuotedStrings }: ConnectionSettings): void {
    const options = { enableDoubleQuotedStringLiterals: doubleQuotedStrings };
    const connection = this.#connection = new DatabaseSync(path, options);
    // Another program may hold the write lock for an instant.
    connection.exec("PRAGMA busy_timeout = 5000");
    // The event loop would otherwise have to sync the large WAL that this transaction may write.
    for (const sql of writeSettings({ synchronous: "full", cacheBytes: CACHE_BYTES })) {
      connection.prepare(sql).all();
    }
    this.#executor = new Executor(connection);
    this.#executor.begin();
  }

  apply(write: Write): Verdict {
    return this.#executor!.apply(write);
  }

  enter(context: EntryContext): void {
    this.#executor!.enter(context);
  }

  run(statements: readonly Statement[]): Outcome[] {
    return this.#executor!.run(statements);
  }

  keep(): Failure | undefined {
    return this.#executor!.keep();
  }

  discard(): void {
    this.#executor!.discard();
  }

  reindex(): void {
    this.#executor!.reindex();
  }

  commit(metadata: Metadata, sessions: SessionRows | undefined): void {
    this.#executor!.commit(metadata, sessions);
  }

  /** Returns the findings of SQLite's integrity check. Like the next two, it needs no `end`. */
  checkFile(path: string): string[] {
    return withPrivateFile(path, (database) => database.integrityProblems());
  }

  checkRows(path: string): string[] {
    return withPrivateFile(path, rowProblems);
  }

  rewriteFile(path: string, target: string): void {
    withPrivateFile(path, (database) => rewriteInto(database, target));
  }

  /** Closes the connection, which rolls back what was not committed. */
  end(): void {
    this.#executor?.close();
    this.#connection?.close();
    this.#reader?.close();
    this.#connection = this.#executor = this.#reader = undefined;
  }
}

/** Opens the file of an import or export. A read-only connection would ignore CHECK constraints. */
function withPrivateFile<Result>(path: string, use: (database: Connection) => Result): Result {
  return whileConnected(path, { doubleQuotedStrings: true }, (database) => {
    database.run(`PRAGMA cache_size = -${CACHE_BYTES / 1024}`);
    return use(database);
  });
}

/** A call of a `BackgroundEngine` method. */
export interface EngineRequest {
  readonly method: keyof BackgroundEngine;
  readonly args: unknown[];
}

/** The return value of a call, or the message of its exception. */
export type EngineReply = { readonly value: unknown } | { readonly error: string };

/** Responds to each request with one reply. */
export function serve(port: MessagePort): void {
  const engine = new BackgroundEngine();
  port.on("message", ({ method, args }: EngineRequest) => {
    try {
      port.postMessage({ value: Reflect.apply(engine[method], engine, args) });
    } catch (error) {
      port.postMessage({ error: errorMessage(error) });
    }
  });
}
