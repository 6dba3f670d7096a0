/**
 * A server that the scenario starts, kills and starts again, always with the same command; its output
 * goes to a file.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import process from "node:process";

const OUTPUT_SHOWN = 2_000;

/** One server, which ends with this process. */
export class Program {
  readonly name: string;
  readonly #command: readonly string[];
  readonly #output: string;
  #child: ChildProcess | undefined;
  #ended: Promise<void> = Promise.resolve();

  /** `command` is the program with its arguments, `output` the file that its output is added to. */
  constructor(name: string, command: readonly string[], output: string) {
    this.name = name;
    this.#command = command;
    this.#output = output;
    process.once("exit", () => this.#signal());
  }

  /** Starts it; it must not run. */
  start(): void {
    const [program, ...args] = this.#command;
    const output = openSync(this.#output, "a");
    const child = spawn(program, args, { stdio: ["ignore", output, output] });
    closeSync(output);
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      const end = (): void => {
        this.#child = undefined;
        resolve();
      };
      child.once("error", end).once("close", end);
    });
  }

  /** @throws Error when it has ended, though nobody killed it. */
  checkRunning(): void {
    if (this.#child !== undefined) return;
    const output = readFileSync(this.#output, "utf8").slice(-OUTPUT_SHOWN);
    throw new Error(`${this.name} has ended: ${output}`);
  }

  /** The first line of its output that fits, or undefined. */
  findOutput(pattern: RegExp): string | undefined {
    return readFileSync(this.#output, "utf8").split("\n").find((line) => pattern.test(line));
  }

  /** Ends it at once, as a loss of power would. */
  async kill(): Promise<void> {
    this.#signal();
    await this.#ended;
  }

  #signal(): void {
    try {
      if (this.#child?.pid !== undefined) process.kill(this.#child.pid, "SIGKILL");
    } catch {
      // It has ended this moment.
    }
  }
}
