/**
 * A child process that exchanges JSON lines on its standard input and output.
 *
 * @module
 */

import { spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";

const running = new Set<JsonProcess>();
process.once("exit", () => running.forEach((child) => void child.kill()));

/** A child that answers each line with one line. It is killed when the parent exits. */
export class JsonProcess {
  readonly #child;
  readonly #lines: AsyncIterator<string>;
  readonly #exited: Promise<unknown>;

  constructor([program, ...args]: readonly string[], cwd?: string) {
    this.#child = spawn(program, args, { cwd, stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdin.on("error", () => {});
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    this.#exited = new Promise((resolve) => this.#child.once("exit", resolve));
    running.add(this);
    void this.#exited.then(() => running.delete(this));
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Sends a request and returns the response. */
  call<Response>(request: unknown): Promise<Response> {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    return this.read();
  }

  /** Returns the next line of output. Rejects if the process has exited. */
  async read<Response>(): Promise<Response> {
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`${this.#child.spawnargs.join(" ")} exited unexpectedly`);
    return JSON.parse(value);
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }
}
