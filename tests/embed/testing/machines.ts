/**
 * Application state machines that store a list of names.
 *
 * @module
 */

import { existsSync, readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { joinBytes } from "../../../src/base/join_bytes.ts";
import { type ApplyBatch, type DurableStateMachine, json } from "../../../src/node/mod.ts";

const NAMES = json<string[]>();
const FILE = json<[number, string[]]>();

/** An in-memory state machine. */
export class MemoryNames {
  names: string[] = [];
  apply = (name: string) => this.names.push(name);
  snapshot = () => NAMES.encode(this.names);
  restore = (state: Uint8Array) => void (this.names = NAMES.decode(state));
}

/** A durable state machine with asynchronous I/O, which persists only every third batch. */
export class FileNames implements DurableStateMachine<string, number> {
  readonly commandCodec = json<string>();
  names: string[] = [];
  readonly #path: string;
  #lastApplied = 0;
  #durableIndex = 0;
  #batches = 0;

  constructor({ data }: { readonly data: string }) {
    this.#path = join(data, "names.json");
    if (!existsSync(this.#path)) return;
    [this.#lastApplied, this.names] = FILE.decode(readFileSync(this.#path));
    this.#durableIndex = this.#lastApplied;
  }

  async apply({ commands, lastApplied }: ApplyBatch): Promise<number[]> {
    const results = commands.map(({ bytes }) => this.names.push(this.commandCodec.decode(bytes)));
    this.#lastApplied = lastApplied;
    if (++this.#batches % 3 === 0) await this.#persist();
    return results;
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  durableIndex(): number {
    return this.#durableIndex;
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const bytes = NAMES.encode(this.names);
    return (async function* () {
      yield bytes;
    })();
  }

  async restore(chunks: AsyncIterable<Uint8Array>, lastApplied: number): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    this.names = NAMES.decode(joinBytes(parts));
    this.#lastApplied = lastApplied;
    await this.#persist();
  }

  async #persist(): Promise<void> {
    const index = this.#lastApplied;
    await writeFile(`${this.#path}.new`, FILE.encode([index, this.names]));
    await rename(`${this.#path}.new`, this.#path);
    this.#durableIndex = index;
  }
}
