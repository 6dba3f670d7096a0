/**
 * Standard streams and termination signals, injected into commands so that tests can run them
 * in-process.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { on, once } from "node:events";
import process from "node:process";
import { abortable } from "../../../api/internal_client.ts";
import { CommandFailedError } from "./errors.ts";

/** Standard streams and interrupt signal of a command. */
export interface Terminal {
  /** Writes to standard output. */
  out(data: string | Uint8Array): void;
  /** Whether stdout is a TTY, which interprets control characters. */
  readonly outputIsTerminal: boolean;
  /** Writes to standard error. */
  error(text: string): void;
  /** Whether stderr is a TTY, which allows progress lines to be updated in place. */
  readonly errorIsTerminal: boolean;
  /** Streams standard input. Ends early when `signal` is aborted. */
  input(): AsyncIterable<Uint8Array>;
  /** Whether stdin is a TTY. */
  readonly inputIsTerminal: boolean;
  /** Prompts for a line without echo. If stdin is not a TTY, reads its next line instead. */
  secret(question: string): Promise<string>;
  /** Aborted on SIGINT (Ctrl-C) or SIGTERM. */
  readonly signal: AbortSignal;
}

/** Returns the terminal of the current process and installs SIGINT and SIGTERM handlers. */
export function processTerminal(): Terminal {
  const controller = new AbortController();
  const { signal } = controller;
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.on(name, () => controller.abort(name));
  }
  // Ignore write errors, such as EPIPE after `head` has closed the pipe.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  return {
    out: (data) => void process.stdout.write(data),
    error: (text) => void process.stderr.write(text),
    outputIsTerminal: process.stdout.isTTY === true,
    errorIsTerminal: process.stderr.isTTY === true,
    inputIsTerminal: process.stdin.isTTY === true,
    secret: (question) => process.stdin.isTTY ? promptSecret(question, signal) : readSecret(signal),
    input: () => readInput(signal),
    signal,
  };
}

/** Input read past the end of the last password. */
const unread: Uint8Array[] = [];

async function* readInput(signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
  yield* unread.splice(0);
  yield* untilAborted(process.stdin, signal);
}

/** Reads up to and including the first of the ASCII characters in `ends`. */
async function readLine(input: AsyncIterable<Uint8Array>, ends: string): Promise<string> {
  let line = Buffer.alloc(0);
  for await (const chunk of input) {
    const end = chunk.findIndex((byte) => ends.includes(String.fromCharCode(byte))) + 1;
    line = Buffer.concat([line, end === 0 ? chunk : chunk.subarray(0, end)]);
    if (end === 0) continue;
    unread.push(chunk.subarray(end));
    break;
  }
  return line.toString();
}

async function readSecret(signal: AbortSignal): Promise<string> {
  return (await readLine(readInput(signal), "\n")).replace(/\r?\n?$/, "");
}

/** In raw mode, Ctrl-C arrives as a key instead of a signal. */
const [CTRL_C, CTRL_D] = ["\x03", "\x04"];

/**
 * Reads a password in raw mode, which disables the echo. `node:readline` is unsuitable: Ctrl-Z
 * enables the echo again, and Backspace becomes part of the password if `TERM` is `dumb`.
 */
async function promptSecret(question: string, signal: AbortSignal): Promise<string> {
  const { stdin, stderr } = process;
  // Unlike the stream's iterator, a data listener can stop reading, and leave the TTY to a child.
  async function* keys() {
    yield* unread.splice(0);
    for await (const [chunk] of on(stdin.resume(), "data", { signal })) yield chunk;
  }
  stdin.setRawMode(true);
  stderr.write(question);
  // A signal or a read error ends the prompt as Ctrl-C does.
  const line = await readLine(keys(), `\r\n${CTRL_C}${CTRL_D}`).catch(() => CTRL_C);
  stdin.pause().setRawMode(false);
  stderr.write("\n");
  if (line.endsWith(CTRL_C)) throw new CommandFailedError("interrupted");
  const password: string[] = [];
  for (const key of line.slice(0, -1)) {
    if (key === "\x7f" || key === "\b") password.pop();
    else password.push(key);
  }
  return password.join("");
}

/** Resolves once one of the signals has aborted. */
export async function whenAborted(...signals: AbortSignal[]): Promise<void> {
  await Promise.race(signals.map((signal) => signal.aborted || once(signal, "abort")));
}

/** Yields chunks until `input` ends or `signal` is aborted, even during a pending read. */
export async function* untilAborted(
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, void> {
  const chunks = input[Symbol.asyncIterator]();
  try {
    for (;;) {
      // A pending TTY read cannot be canceled, so it is abandoned until the process exits.
      const next = await abortable(chunks.next(), signal, () => signal.reason);
      if (next.done === true) return;
      yield next.value;
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Waits until stdout and stderr are flushed. */
export async function flushOutput(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise<void>((resolve) => {
      if (stream.destroyed || stream.writableEnded) resolve();
      else stream.write("", () => resolve());
    });
  }
}
