/**
 * The load that etcd's own client for Go makes, in a process of its own: `../go/load.go`.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Loader, Operation } from "./load.ts";
import { processorSeconds } from "./measurements.ts";

/** Clients of `clientv3` at work. */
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

  /** Starts them; each of `endpoints` gets a connection. Resolves once they have written their keys. */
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

  processorSeconds(): number {
    return processorSeconds([this.#child.pid!]);
  }

  async stop(): Promise<void> {
    this.#child.stdin!.end();
    await this.#ended;
  }

  /** @throws Error by rejection when it has ended, which it does after a wrong answer. */
  async #read(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done) throw new Error("the clients in Go have ended");
    return value;
  }
}
