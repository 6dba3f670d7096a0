/** In-memory terminal for running CLI commands in-process. */
import { Buffer } from "node:buffer";
import type { Terminal } from "../../../src/server/cli/common/terminal.ts";

/** Terminal that records output and supplies fixed input. */
export class FakeTerminal implements Terminal {
  output = "";
  errors = "";
  readonly outputIsTerminal = false;
  readonly errorIsTerminal = false;
  readonly controller: AbortController = new AbortController();
  readonly #inputText: string;
  readonly #lines: string[];

  constructor(inputText = "") {
    this.#inputText = inputText;
    this.#lines = inputText.split("\n");
  }

  get signal(): AbortSignal {
    return this.controller.signal;
  }

  out(data: string | Uint8Array): void {
    this.output += Buffer.from(data).toString("utf8");
  }

  error(text: string): void {
    this.errors += text;
  }

  readonly inputIsTerminal = false;

  /** Returns the next line of the input. */
  secret(_question: string): Promise<string> {
    const [line = ""] = this.#lines.splice(0, 1);
    return Promise.resolve(line);
  }

  async *input(): AsyncGenerator<Uint8Array, void, void> {
    yield await Promise.resolve(Buffer.from(this.#inputText, "utf8"));
  }
}
