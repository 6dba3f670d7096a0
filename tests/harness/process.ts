/**
 * Child processes for tests and benchmarks.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { within } from "./wait.ts";

const TAIL_CHARACTERS = 4_000;
const STOP_TIMEOUT_MS = 20_000;

/** Signals that tests send. */
export type Signal = "SIGINT" | "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT";

/** Input and output of a {@linkcode TestProcess}. */
export interface ProcessOptions {
  /** Complete standard input. If omitted, stdin stays open until the parent exits. */
  readonly input?: string;
  /** File to append the output to. If set, only the tail of the output is kept in memory. */
  readonly logFile?: string;
  /** Called with each line of stdout and stderr. */
  readonly onLine?: (line: string) => void;
}

const running = new Set<TestProcess>();
process.once("exit", () => running.forEach((child) => child.kill("SIGKILL")));

/** A child process with captured output. It is killed when the parent exits. */
export class TestProcess {
  readonly name: string;
  /** Lines of stdout. Empty if `logFile` is set. */
  readonly lines: string[] = [];
  standardOutput = "";
  standardError = "";
  /** Resolves with the exit code: null after a fatal signal, -1 if the program did not start. */
  readonly ended: Promise<number | null>;
  /** Process state for messages, such as `exit code 4` or `signal SIGKILL`. */
  status = "running";
  readonly #child: ChildProcess;

  constructor(program: string, args: readonly string[], options: ProcessOptions = {}) {
    this.name = [program, ...args].join(" ");
    const child = this.#child = spawn(program, [...args], { stdio: "pipe" });
    running.add(this);
    child.stdin?.on("error", () => {});
    if (options.input !== undefined) child.stdin?.end(options.input);
    this.#capture("standardOutput", child.stdout, options);
    this.#capture("standardError", child.stderr, options);
    this.ended = new Promise((resolve) => {
      const end = (code: number | null, signal?: string | null): void => {
        running.delete(this);
        this.status = signal ? `signal ${signal}` : `exit code ${code}`;
        resolve(code);
      };
      child.once("close", end).once("error", (error) => {
        this.standardError += `\n${error.message}`;
        end(-1);
      });
    });
  }

  #capture(
    field: "standardOutput" | "standardError",
    stream: ChildProcess["stdout"],
    { logFile, onLine }: ProcessOptions,
  ): void {
    if (!stream) return;
    stream.setEncoding("utf8").on("data", (text: string) => {
      this[field] += text;
      if (logFile === undefined) return;
      appendFileSync(logFile, text);
      this[field] = this[field].slice(-TAIL_CHARACTERS);
    });
    createInterface({ input: stream }).on("line", (line) => {
      if (field === "standardOutput" && logFile === undefined) this.lines.push(line);
      onLine?.(line);
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get isRunning(): boolean {
    return running.has(this);
  }

  /** Throws if the process has exited. */
  checkRunning(): void {
    if (!this.isRunning) {
      throw new Error(`process exited with ${this.status}: ${this.transcript()}`);
    }
  }

  /** Writes a line to standard input. */
  writeLine(line: string): void {
    this.#child.stdin?.write(`${line}\n`);
  }

  kill(signal: Signal): void {
    // After ChildProcess.kill(), Deno does not report the real exit status.
    if (this.isRunning && this.pid !== 0) killPid(this.pid, signal);
  }

  /** Sends `signal` and waits for the process to exit. Falls back to SIGKILL after 20 s. */
  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.kill(signal);
    const timer = setTimeout(() => this.kill("SIGKILL"), STOP_TIMEOUT_MS);
    await this.exitCode().finally(() => clearTimeout(timer));
  }

  /** Waits for the process to exit, up to the default deadline. */
  exitCode(): Promise<number | null> {
    return within(`exit of ${this.name}\n${this.standardError}`, this.ended);
  }

  /** Returns the command line and output, for failure messages. */
  transcript(): string {
    return `${this.name}\n--- stdout\n${this.standardOutput}\n--- stderr\n${this.standardError}`;
  }
}

/** Sends a signal to a process if it still exists. */
export function killPid(pid: number, signal: Signal = "SIGKILL"): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}

/** Returns the rest of each output line that starts with `prefix`. */
export function printed({ lines }: TestProcess, prefix: string): string[] {
  return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
}
