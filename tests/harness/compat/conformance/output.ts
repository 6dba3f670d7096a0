/**
 * Buffers the output of a trace command, with support for indentation and log level `none`.
 *
 * @module
 */

import type { ByteString } from "./byte_string.ts";

/** The output of one command. */
export class Output {
  /** Whether all output except the command's error is suppressed. */
  quiet = false;
  #text: ByteString = "";

  /** Appends text, unless output is suppressed. */
  write(text: ByteString): void {
    if (!this.quiet) this.#text += text;
  }

  /** Runs `print`, indents its output and ensures a trailing newline. */
  async indented(print: () => void | Promise<void>): Promise<void> {
    const outer = this.#text;
    this.#text = "";
    try {
      await print();
    } finally {
      const inner = this.#text.split("\n");
      if (inner.at(-1) === "") inner.pop();
      this.#text = outer + inner.map((line) => `  ${line}\n`).join("");
    }
  }

  /** Returns and clears the buffered output. */
  take(): ByteString {
    const text = this.#text;
    this.#text = "";
    return text;
  }
}
