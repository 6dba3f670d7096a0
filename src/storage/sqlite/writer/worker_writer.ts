/**
 * The side of the event loop of the thread that writes: hands it one batch at a time, as one
 * transferred buffer that comes back with the response and serves for the next.
 *
 * @module
 */

import { errorMessage } from "../../../base/error_message.ts";
import { Worker } from "node:worker_threads";
import { checkJournal } from "../../../base/sqlite.ts";
import { StorageError } from "../../errors.ts";
import { toStorageError } from "../disk_errors.ts";
import { BUSY_TIMEOUT_MS, connectionSettings } from "../files.ts";
import { StatementBatch } from "./statement_batch.ts";
import { Transaction } from "./transaction.ts";
import {
  WORKER_ROLE,
  type WorkerFailure,
  type WorkerOptions,
  type WorkerReply,
  type WorkerRequest,
} from "./log_writer_thread.ts";
import { CHECKPOINT_SQL, type DatabaseSpace, type LogWriter, SPACE_SQL } from "./writer.ts";
import type { WriteOperation } from "./operations.ts";

/**
 * The file of the thread that writes to a slow disk. It imports nothing but the runtime's own modules,
 * and is all of the program that Deno must be allowed to read (`--allow-read`) for it. A bundled program looks
 * for it beside its own file, where a common name could be that of another worker.
 */
export const WORKER_FILE: URL = new URL(
  import.meta.url.endsWith(".ts") ? "log_writer_thread.ts" : "log_writer_thread.js",
  import.meta.url,
);

interface PendingRequest {
  readonly resolve: (reply: WorkerReply) => void;
  readonly reject: (error: StorageError) => void;
}

/** Writes in a thread of its own. One call at a time. */
export class WorkerWriter implements LogWriter {
  readonly #worker: Worker;
  readonly #path: string;
  readonly #batch = new StatementBatch();
  readonly #transaction = new Transaction(this.#batch);
  #pending: PendingRequest | undefined = undefined;
  /** Why the thread is gone, if it is. */
  #failure: StorageError | undefined = undefined;

  private constructor(path: string) {
    this.#path = path;
    const workerData: WorkerOptions = { role: WORKER_ROLE, path, busyTimeoutMs: BUSY_TIMEOUT_MS };
    this.#worker = new Worker(WORKER_FILE, { workerData });
    this.#worker.on("message", (reply: WorkerReply) => this.#receive(reply));
    this.#worker.on("error", (error: unknown) => this.#end(error));
    this.#worker.on("exit", (code: number) => this.#end(new Error(`exit code ${code}`)));
  }

  /**
   * Starts the thread and waits until it has the database open.
   *
   * @param path the database, which is open already.
   * @param bytesMax the most bytes that it may have.
   * @throws StorageError (by rejection) when either fails; nothing stays open.
   */
  static async start(path: string, bytesMax: number): Promise<WorkerWriter> {
    let writer: WorkerWriter;
    try {
      writer = new WorkerWriter(path);
    } catch (error) {
      throw threadError(path, error);
    }
    try {
      await new Promise<WorkerReply>((resolve, reject) => writer.#pending = { resolve, reject });
      const [journal] = await writer.#rows(connectionSettings(bytesMax));
      checkJournal(journal!, "wal");
      return writer;
    } catch (error) {
      await writer.#terminate();
      throw toStorageError(error, `open ${path}`);
    }
  }

  async commit(operations: readonly WriteOperation[]): Promise<void> {
    this.#transaction.run(operations);
    const buffer = this.#batch.take();
    this.#batch.reuse(await this.#request(buffer, [buffer]) as ArrayBuffer);
  }

  async checkpoint(): Promise<void> {
    await this.#rows([CHECKPOINT_SQL]);
  }

  async space(): Promise<DatabaseSpace> {
    const [pages, freePages] = (await this.#rows(SPACE_SQL)).map(([[value]]) => value as number);
    return { pages, freePages };
  }

  async close(): Promise<void> {
    try {
      await this.#request("close");
    } finally {
      await this.#terminate();
    }
  }

  async #rows(texts: readonly string[]): Promise<readonly (readonly unknown[][])[]> {
    return await this.#request(texts) as readonly (readonly unknown[][])[];
  }

  #request(request: WorkerRequest, transfer: ArrayBuffer[] = []): Promise<WorkerReply> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      // An idle thread keeps no process alive, a write under way does.
      this.#worker.ref();
      this.#worker.postMessage(request, transfer);
    });
  }

  #receive(reply: WorkerReply): void {
    this.#worker.unref();
    const pending = this.#pending;
    this.#pending = undefined;
    if (reply === "done" || !("failure" in reply)) return pending?.resolve(reply);
    pending?.reject(this.#errorOf(reply.failure));
  }

  #errorOf({ message, code, errcode, rowsFound }: WorkerFailure): StorageError {
    const error = rowsFound === undefined
      ? Object.assign(new Error(message), { code, errcode })
      : this.#batch.missingRow(rowsFound);
    return toStorageError(error, `write to ${this.#path}`);
  }

  #end(cause: unknown): void {
    this.#failure ??= threadError(this.#path, cause);
    this.#pending?.reject(this.#failure);
    this.#pending = undefined;
  }

  async #terminate(): Promise<void> {
    this.#failure ??= threadError(this.#path, new Error("it was closed"));
    await this.#worker.terminate();
  }
}

function threadError(path: string, cause: unknown): StorageError {
  const [found] = errorMessage(cause).split("\n");
  return new StorageError(
    "STORAGE_IO",
    `The thread that writes to ${path} has ended: ${found}; choose \`writer: "direct"\` where ` +
      "threads cannot be started",
    { cause },
  );
}
