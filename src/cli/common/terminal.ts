/**
 * What a command sees of the process around it: its standard streams and the wish of the user that
 * it ends. Commands get it passed in, so that tests can run them without a process.
 *
 * @module
 */

import process from "node:process";

/** The surroundings of a command. */
export interface Terminal {
  /** Writes to standard output. */
  out(text: string): void;
  /** Writes bytes to standard output. */
  outBytes(bytes: Uint8Array): void;
  /** Writes to standard error. */
  error(text: string): void;
  /** Whether standard error is a terminal, on which a line can be rewritten. */
  readonly errorIsTerminal: boolean;
  /** The bytes of standard input; they end early when `signal` is aborted. */
  input(): AsyncIterable<Uint8Array>;
  /** Whether somebody types what standard input has. */
  readonly inputIsTerminal: boolean;
  /** Asks for a line that is not shown; where nobody types, it is the next one of standard input. */
  secret(question: string): Promise<string>;
  /** Aborted when the user asks the command to end: SIGINT (Ctrl-C) or SIGTERM. */
  readonly signal: AbortSignal;
}

/** The surroundings of this process. Installs handlers for SIGINT and SIGTERM. */
export function processTerminal(): Terminal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.on(name, () => controller.abort(name));
  }
  // Whoever read our output has gone away, `head` for one: there is nobody left to write to.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  return {
    out: (text) => void process.stdout.write(text),
    outBytes: (bytes) => void process.stdout.write(bytes),
    error: (text) => void process.stderr.write(text),
    errorIsTerminal: process.stderr.isTTY === true,
    inputIsTerminal: process.stdin.isTTY === true,
    secret: (question) => askSecret(question, controller.signal),
    input: () => untilAborted(process.stdin, controller.signal),
    signal: controller.signal,
  };
}

/** What was read of standard input beyond the last secret. */
let unread = "";

async function askSecret(question: string, signal: AbortSignal): Promise<string> {
  const { stdin, stderr } = process;
  if (stdin.isTTY) {
    stderr.write(question);
    stdin.setRawMode(true);
  }
  const line = new SecretLine(unread);
  try {
    const chunks = line.isWhole
      ? []
      : untilAborted(stdin.iterator({ destroyOnReturn: false }), signal);
    for await (const chunk of chunks) {
      line.type(chunk.toString());
      if (line.isWhole) break;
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

/** A line that somebody types, with the keys that a terminal would look after if it showed it. */
export class SecretLine {
  /** What it holds so far. */
  text = "";
  /** What was typed after its end. */
  rest = "";
  /** Whether its end was typed. */
  isWhole = false;

  constructor(typed = "") {
    this.type(typed);
  }

  /** Takes what was typed. */
  type(typed: string): void {
    for (const character of typed) {
      if (this.isWhole) this.rest += character;
      else if (character === "\n" || character === "\r" || character === "\x04") {
        this.isWhole = true;
      } else if (character === "\x7f" || character === "\b") this.text = this.text.slice(0, -1);
      // Ctrl-C, which comes as a character here.
      else if (character === "\x03") process.kill(process.pid, "SIGINT");
      else this.text += character;
    }
    // Windows and some pipes end a line with two characters.
    if (this.isWhole) this.rest = this.rest.replace(/^\n/, "");
  }
}

/** What `input` yields until it ends or `signal` is aborted, also while a read waits. */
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
    // A read that waits for a terminal cannot be called back: it is left to the end of the process.
    const next = await Promise.race([chunks.next(), aborted]);
    if (next.done === true) return;
    yield next.value;
  }
}

/** Waits until what was written to the standard streams has left the process. */
export async function flushOutput(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise<void>((resolve) => {
      if (stream.destroyed || stream.writableEnded) resolve();
      else stream.write("", () => resolve());
    });
  }
}
