/**
 * Standard streams and termination signals, injected into commands so that tests can run them
 * in-process.
 *
 * @module
 */

import process from "node:process";

/** Standard streams and interrupt signal of a command. */
export interface Terminal {
  /** Writes to standard output. */
  out(text: string): void;
  /** Writes bytes to standard output. */
  outBytes(bytes: Uint8Array): void;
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
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.on(name, () => controller.abort(name));
  }
  // Ignore write errors, such as EPIPE after `head` has closed the pipe.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  return {
    out: (text) => void process.stdout.write(text),
    outBytes: (bytes) => void process.stdout.write(bytes),
    error: (text) => void process.stderr.write(text),
    errorIsTerminal: process.stderr.isTTY === true,
    inputIsTerminal: process.stdin.isTTY === true,
    secret: (question) => promptSecret(question, controller.signal),
    input: () => untilAborted(process.stdin, controller.signal),
    signal: controller.signal,
  };
}

/** Input read past the end of the last password, kept for the next prompt. */
let unread = "";

async function promptSecret(question: string, signal: AbortSignal): Promise<string> {
  const { stdin, stderr } = process;
  if (stdin.isTTY) {
    stderr.write(question);
    stdin.setRawMode(true);
  }
  const line = new SecretLine(unread);
  try {
    const chunks = line.isComplete
      ? []
      : untilAborted(stdin.iterator({ destroyOnReturn: false }), signal);
    for await (const chunk of chunks) {
      line.type(chunk.toString());
      if (line.isComplete) break;
    }
  } finally {
    if (stdin.isTTY) {
      stdin.setRawMode(false);
      stderr.write("\n");
    }
    stdin.pause();
  }
  unread = line.rest;
  return line.text;
}

/**
 * Minimal line editor for password entry in raw mode. Handles Enter, Backspace, Ctrl-C and Ctrl-D.
 */
export class SecretLine {
  /** Text entered so far. */
  text = "";
  /** Input received after the line terminator. */
  rest = "";
  /** Whether the line terminator has been received. */
  isComplete = false;

  constructor(typed = "") {
    this.type(typed);
  }

  /** Processes typed characters. */
  type(typed: string): void {
    for (const character of typed) {
      if (this.isComplete) this.rest += character;
      else if (character === "\n" || character === "\r" || character === "\x04") {
        this.isComplete = true;
      } else if (character === "\x7f" || character === "\b") this.text = this.text.slice(0, -1);
      // In raw mode, Ctrl-C arrives as a character instead of a signal.
      else if (character === "\x03") process.kill(process.pid, "SIGINT");
      else this.text += character;
    }
    // Drop the LF of a CRLF line ending.
    if (this.isComplete) this.rest = this.rest.replace(/^\n/, "");
  }
}

/** Yields chunks until `input` ends or `signal` is aborted, even during a pending read. */
export async function* untilAborted(
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, void> {
  const aborted = new Promise<{ done: true }>((resolve) => {
    if (signal.aborted) resolve({ done: true });
    else signal.addEventListener("abort", () => resolve({ done: true }), { once: true });
  });
  const chunks = input[Symbol.asyncIterator]();
  for (;;) {
    // A pending TTY read cannot be canceled, so it is abandoned until the process exits.
    const next = await Promise.race([chunks.next(), aborted]);
    if (next.done === true) return;
    yield next.value;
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
