/**
 * Main-thread side of the writer thread. Sends one batch at a time in a transferred buffer, which
 * is returned with the response and reused.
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
import { LOG_WRITER_SCRIPT } from "./log_writer_script.ts";
import type {
  WorkerFailure,
  WorkerOptions,
  WorkerReply,
  WorkerRequest,
} from "./log_writer_thread.ts";
import { CHECKPOINT_SQL, type DatabaseSpace, type LogWriter, SPACE_SQL } from "./writer.ts";
import type { WriteOperation } from "./operations.ts";

interface PendingRequest {
  readonly resolve: (reply: WorkerReply) => void;
  readonly reject: (error: StorageError) => void;
}

/** A log writer that runs in a worker thread. Calls must not overlap. */
export class WorkerWriter implements LogWriter {
  readonly #worker: Worker;
  readonly #path: string;
  readonly #batch = new StatementBatch();
  readonly #transaction = new Transaction(this.#batch);
  #pending: PendingRequest | undefined = undefined;
  /** Reason that the worker thread exited, if it has. */
  #failure: StorageError | undefined = undefined;

  private constructor(path: string) {
    this.#path = path;
    const workerData: WorkerOptions = { path, busyTimeoutMs: BUSY_TIMEOUT_MS };
    // A data URL needs no file, so it also works in bundles and single-file executables.
    const script = new URL(`data:text/javascript,${encodeURIComponent(LOG_WRITER_SCRIPT)}`);
    this.#worker = new Worker(script, { workerData });
    this.#worker.on("message", (reply: WorkerReply) => this.#receive(reply));
    this.#worker.on("error", (error: unknown) => this.#end(error));
    this.#worker.on("exit", (code: number) => this.#end(new Error(`exit code ${code}`)));
  }

  /**
   * Starts the worker thread and waits until it has opened the database.
   *
   * @param path Path of a database that the main thread has already opened.
   * @param bytesMax Maximum database size.
   * @throws StorageError (as a rejection) if startup fails. The thread is then terminated.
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

  async #rows(queries: readonly string[]): Promise<readonly (readonly unknown[][])[]> {
    return await this.#request(queries) as readonly (readonly unknown[][])[];
  }

  #request(request: WorkerRequest, transfer: ArrayBuffer[] = []): Promise<WorkerReply> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      // Keep the process alive only while a request is in flight.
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
    this.#failure ??= threadError(this.#path, new Error("the writer was closed"));
    await this.#worker.terminate();
  }
}

function threadError(path: string, cause: unknown): StorageError {
  const [found] = errorMessage(cause).split("\n");
  return new StorageError(
    "STORAGE_IO",
    `The writer thread for ${path} exited: ${found}; set \`writer: "direct"\` if ` +
      "worker threads are unavailable",
    { cause },
  );
}
