/**
 * Controls child processes with sequential requests and responses, sent as JSON lines over standard
 * input and output.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

/**
 * Size limit of a V8 semi-space. By default the young generation grows several times larger under
 * write load and does not shrink, which would mask the memory used by the transfer.
 */
const SEMI_SPACE_MIB = 4;

/** Returns the runtime arguments that precede the script path. */
function runtimeOptions(): string[] {
  const limit = `--max-semi-space-size=${SEMI_SPACE_MIB}`;
  if (process.versions.deno !== undefined) {
    return ["run", "-A", "--no-check", `--v8-flags=${limit}`];
  }
  return process.versions.bun === undefined ? [limit] : [];
}

/** A child process that serves requests. */
export class Partner {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #program: string;

  /** Spawns `program`, a path relative to this module. */
  constructor(program: string, ...options: string[]) {
    const path = fileURLToPath(new URL(program, import.meta.url));
    this.#program = program;
    this.#child = spawn(process.execPath, [...runtimeOptions(), path, ...options], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#lines = createInterface({ input: this.#child.stdout! })[Symbol.asyncIterator]();
  }

  /** Sends a request and returns the response. Calls must not overlap. */
  async call<Result>(request: unknown): Promise<Result> {
    this.#child.stdin!.write(JSON.stringify(request) + "\n");
    const { done, value } = await this.#lines.next();
    if (done === true) throw new Error(`${this.#program} exited without responding`);
    return JSON.parse(value) as Result;
  }

  /** Closes the process's standard input and waits for it to exit. */
  async end(): Promise<void> {
    const ended = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.stdin!.end();
    await ended;
  }

  /** Kills the process. */
  kill(): void {
    this.#child.kill("SIGKILL");
  }
}

/** Serves requests until standard input closes. */
export async function serve(handle: (request: never) => Promise<unknown>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const response = await handle(JSON.parse(line) as never);
    process.stdout.write(JSON.stringify(response) + "\n");
  }
}
