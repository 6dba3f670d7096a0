/**
 * Runs `bcryptjs` in worker threads. Its own asynchronous API blocks the event loop for 100 ms at a
 * time, which would delay heartbeats, and a native addon could not be bundled.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { startWorker } from "../../../api/internal.ts";
import { BCRYPT_SCRIPT } from "./bcrypt_script.ts";

/** Time after which an unused thread exits, in milliseconds. */
const IDLE_MS = 60_000;

const idle = new Set<HashThread>();

/**
 * Hashes a password. Each concurrent call occupies one thread, so the caller must limit them.
 *
 * @param salt The first 29 characters of a bcrypt hash: version, cost and salt.
 */
export async function bcrypt(password: string, salt: string): Promise<string> {
  const [thread = new HashThread()] = idle;
  return await thread.hash(password, salt);
}

/** A thread that computes one hash at a time. It keeps the process alive only while it is busy. */
class HashThread {
  readonly #worker = startWorker(BCRYPT_SCRIPT);
  #pending: PromiseWithResolvers<string> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor() {
    this.#worker.on("message", (hash: string) => this.#finish(hash));
    this.#worker.on("error", (error: unknown) => this.#fail(error));
    this.#worker.on("exit", (code) => this.#fail(new Error(`bcrypt thread exited with ${code}`)));
  }

  hash(password: string, salt: string): Promise<string> {
    idle.delete(this);
    clearTimeout(this.#timer);
    this.#pending = Promise.withResolvers();
    this.#worker.ref();
    this.#worker.postMessage([password, salt]);
    return this.#pending.promise;
  }

  #finish(hash: string): void {
    this.#pending?.resolve(hash);
    this.#worker.unref();
    idle.add(this);
    this.#timer = setTimeout(() => {
      idle.delete(this);
      this.#worker.terminate();
    }, IDLE_MS).unref();
  }

  #fail(error: unknown): void {
    idle.delete(this);
    this.#pending?.reject(error);
  }
}
