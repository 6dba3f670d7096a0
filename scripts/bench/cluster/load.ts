/**
 * A closed-loop load generator: each client has one call in flight. Clients share a few
 * connections, as they would in one application process.
 *
 * @module
 */

import process from "node:process";
import type { Http2Connection } from "./http2_connection.ts";
import type { ClientWorkload } from "./workload.ts";

/** Operation to benchmark. `mix` is 90% gets and 10% puts. */
export type Operation = "put" | "get" | "mix";

/** gRPC path of the Put method. */
export const PUT_PATH = "/etcdserverpb.KV/Put";
const RANGE_PATH = "/etcdserverpb.KV/Range";
const CALLS_PER_PUT = 10;

/** A running load generator. */
export interface Loader {
  /** Number of failed calls. */
  readonly failed: number;
  /** Error message of the first failed call. */
  readonly firstFailure: string;
  /** Starts recording latencies. */
  measure(): void;
  /** Stops recording and returns the latencies in milliseconds, in ascending order. */
  measured(): Promise<Float64Array>;
  /** Returns the CPU time that the load generator has used. */
  cpuSeconds(): number;
  /** Stops the load and waits for in-flight calls. Rejects if any response was incorrect. */
  stop(): Promise<void>;
}

/** An in-process load generator. */
export class Load implements Loader {
  failed = 0;
  firstFailure = "";
  readonly #operation: Operation;
  #latencies: number[] | undefined;
  #stopping = false;
  #running = 0;
  #calls = 0;
  #verificationError: Error | undefined;
  #finished: () => void = () => {};

  /** Starts one call per client. Connections are assigned round-robin. */
  constructor(
    operation: Operation,
    workloads: readonly ClientWorkload[],
    connections: readonly Http2Connection[],
  ) {
    this.#operation = operation;
    this.#running = workloads.length;
    workloads.forEach((work, at) => this.#next(work, connections[at % connections.length]));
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

  cpuSeconds(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    if (this.#running > 0) await new Promise<void>((resolve) => this.#finished = resolve);
    if (this.#verificationError !== undefined) throw this.#verificationError;
  }

  #next(work: ClientWorkload, connection: Http2Connection): void {
    if (this.#stopping || this.#verificationError !== undefined) return this.#end();
    const isPutDue = this.#operation === "put" ||
      this.#operation === "mix" && this.#calls++ % CALLS_PER_PUT === 0;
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

  /** Records a failure and continues after a delay, so that immediate failures cannot busy-loop. */
  #failed(
    work: ClientWorkload,
    connection: Http2Connection,
    written: number,
    failure: string,
  ): void {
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
      this.#verificationError ??= error as Error;
    }
  }

  #end(): void {
    if (--this.#running === 0) this.#finished();
  }
}
