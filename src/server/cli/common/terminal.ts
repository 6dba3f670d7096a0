/**
 * Standard streams and termination signals, injected into commands so that tests can run them
 * in-process.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { once } from "node:events";
import process from "node:process";
import { createInterface } from "node:readline";
import { abortable } from "../../../api/internal_client.ts";

/** Standard streams and interrupt signal of a command. */
export interface Terminal {
  /** Writes to standard output. */
  out(data: string | Uint8Array): void;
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
    errorIsTerminal: process.stderr.isTTY === true,
    inputIsTerminal: process.stdin.isTTY === true,
    secret: (question) => process.stdin.isTTY ? promptSecret(question, signal) : readLine(signal),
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

async function readLine(signal: AbortSignal): Promise<string> {
  let line = Buffer.alloc(0);
  for await (const chunk of readInput(signal)) {
    const end = chunk.indexOf(0x0a);
    line = Buffer.concat([line, end < 0 ? chunk : chunk.subarray(0, end)]);
    if (end < 0) continue;
    unread.push(chunk.subarray(end + 1));
    break;
  }
  return line.toString().replace(/\r$/, "");
}

async function promptSecret(question: string, signal: AbortSignal): Promise<string> {
  // Without an output stream, nothing is echoed.
  const editor = createInterface({ input: process.stdin, terminal: true, signal });
  // In raw mode, Ctrl-C arrives as a key instead of a signal.
  editor.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
  process.stderr.write(question);
  const { value = "" } = await editor[Symbol.asyncIterator]().next();
  editor.close();
  process.stderr.write("\n");
  return value;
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
