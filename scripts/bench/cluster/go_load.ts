/**
 * Drives `../go/load.go`, a load generator that uses etcd's Go client.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Loader, Operation } from "./load.ts";
import { cpuSeconds } from "./measurements.ts";

/** A load generator that runs `clientv3` clients in a child process. */
export class GoLoad implements Loader {
  failed = 0;
  firstFailure = "";
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #ended: Promise<unknown[]>;

  private constructor(program: string, args: readonly string[]) {
    this.#child = spawn(program, ["load", ...args], { stdio: ["pipe", "pipe", "inherit"] });
    this.#ended = once(this.#child, "close");
    this.#lines = createInterface(this.#child.stdout!)[Symbol.asyncIterator]();
  }

  /**
   * Starts the clients with one connection per endpoint, and waits until their keys are written.
   */
  static async start(
    program: string,
    operation: Operation,
    clients: number,
    valueBytes: number,
    endpoints: readonly string[],
  ): Promise<GoLoad> {
    const load = new GoLoad(program, [operation, `${clients}`, `${valueBytes}`, ...endpoints]);
    await load.#read();
    return load;
  }

  measure(): void {
    this.#child.stdin!.write("\n");
  }

  async measured(): Promise<Float64Array> {
    this.#child.stdin!.write("\n");
    const { latencies, failed, failure } = JSON.parse(await this.#read());
    this.failed = failed;
    this.firstFailure = failure;
    return Float64Array.from(latencies as number[]).sort();
  }

  cpuSeconds(): number {
    return cpuSeconds([this.#child.pid!]);
  }

  async stop(): Promise<void> {
    this.#child.stdin!.end();
    await this.#ended;
  }

  /**
   * Reads a line of output. Rejects if the process has exited, as it does on an incorrect response.
   */
  async #read(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done) throw new Error("the Go load generator exited unexpectedly");
    return value;
  }
}
