/** A terminal for tests: remembers what is written, and gives what it was told as input. */
import { Buffer } from "node:buffer";
import type { Terminal } from "../../src/cli/common/terminal.ts";

/** The surroundings of a command under test. */
export class FakeTerminal implements Terminal {
  output = "";
  errors = "";
  readonly errorIsTerminal = false;
  readonly controller: AbortController = new AbortController();
  private readonly inputText: string;
  readonly #lines: string[];

  constructor(inputText = "") {
    this.inputText = inputText;
    this.#lines = inputText.split("\n");
  }

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  out(text: string): void {
    this.output += text;
  }

  outBytes(bytes: Uint8Array): void {
    this.output += Buffer.from(bytes).toString("utf8");
  }

  error(text: string): void {
    this.errors += text;
  }

  readonly inputIsTerminal = false;

  /** The lines of the input, one after the other. */
  secret(_question: string): Promise<string> {
    const [line = ""] = this.#lines.splice(0, 1);
    return Promise.resolve(line);
  }

  async *input(): AsyncGenerator<Uint8Array, void, void> {
    yield await Promise.resolve(Buffer.from(this.inputText, "utf8"));
  }
}
