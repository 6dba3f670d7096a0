/**
 * The load: every client has one call under way, and makes the next when it is answered. The clients
 * share a few connections, as they would in one process that uses the cluster.
 *
 * @module
 */

import process from "node:process";
import type { Http2Connection } from "./http2_connection.ts";
import type { ClientWork } from "./workload.ts";

/** What the clients do; `mix` is nine gets to a put. */
export type Operation = "put" | "get" | "mix";

/** The method that puts. */
export const PUT_PATH = "/etcdserverpb.KV/Put";
const RANGE_PATH = "/etcdserverpb.KV/Range";
const CALLS_A_PUT = 10;

/** Clients at work until they are told to stop. */
export interface Loader {
  /** Calls that failed. */
  readonly failed: number;
  /** What the first of them said. */
  readonly firstFailure: string;
  /** Begins to note how long calls take. */
  measure(): void;
  /** Ends that; the milliseconds that calls took, ascending. */
  measured(): Promise<Float64Array>;
  /** Seconds of processor time that the load has taken so far. */
  processorSeconds(): number;
  /** Waits for what is under way. @throws Error by rejection when an answer was wrong. */
  stop(): Promise<void>;
}

/** Clients in this process. */
export class Load implements Loader {
  failed = 0;
  firstFailure = "";
  readonly #operation: Operation;
  #latencies: number[] | undefined;
  #stopping = false;
  #running = 0;
  #calls = 0;
  #wrong: Error | undefined;
  #finished: () => void = () => {};

  /** Starts one call a client; client `i` uses connection `i` modulo their number. */
  constructor(
    operation: Operation,
    works: readonly ClientWork[],
    connections: readonly Http2Connection[],
  ) {
    this.#operation = operation;
    this.#running = works.length;
    works.forEach((work, at) => this.#next(work, connections[at % connections.length]));
    for (const connection of connections) connection.flush();
  }

  measure(): void {
    this.#latencies = [];
  }

  measured(): Promise<Float64Array> {
    const latencies = Float64Array.from(this.#latencies ?? []);
    this.#latencies = undefined;
    return Promise.resolve(latencies.sort());
  }

  processorSeconds(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    if (this.#running > 0) await new Promise<void>((resolve) => this.#finished = resolve);
    if (this.#wrong !== undefined) throw this.#wrong;
  }

  #next(work: ClientWork, connection: Http2Connection): void {
    if (this.#stopping || this.#wrong !== undefined) return this.#end();
    const isPutDue = this.#operation === "put" ||
      this.#operation === "mix" && this.#calls++ % CALLS_A_PUT === 0;
    let key = isPutDue ? -1 : work.keyToRead();
    const put = key < 0 && this.#operation !== "get";
    if (put) key = work.keyToWrite();
    if (key < 0) return this.#end();
    const request = put ? work.putRequest(key) : work.rangeRequest(key);
    const start = performance.now();
    connection.call(put ? PUT_PATH : RANGE_PATH, request, (response, failure) => {
      if (response === undefined) return this.#failed(work, connection, put ? key : -1, failure);
      this.#latencies?.push(performance.now() - start);
      this.#attempt(() => put ? work.acknowledge(key, response) : work.check(key, response));
      this.#next(work, connection);
    });
  }

  /** Goes on a little later: where nothing works, a failure comes at once. */
  #failed(work: ClientWork, connection: Http2Connection, written: number, failure: string): void {
    this.failed++;
    if (this.firstFailure === "") this.firstFailure = failure;
    if (written >= 0) this.#attempt(() => work.forget(written));
    setTimeout(() => {
      this.#next(work, connection);
      connection.flush();
    }, 20);
  }

  #attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#wrong ??= error as Error;
    }
  }

  #end(): void {
    if (--this.#running === 0) this.#finished();
  }
}
