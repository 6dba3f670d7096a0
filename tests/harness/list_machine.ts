/**
 * A durable state machine that records its commands.
 *
 * @module
 */

import type { ApplyBatch, DurableStateMachine } from "../../src/node/mod.ts";

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Encodes a text as a command. */
export function command(text: string): Uint8Array {
  return encoder.encode(text);
}

/** The persistent state of a `ListMachine`. */
export interface ListState {
  lastApplied: number;
  readonly applied: { readonly index: number; readonly term: number; readonly text: string }[];
}

/** Creates an empty list state. */
export function emptyState(): ListState {
  return { lastApplied: 0, applied: [] };
}

/** Yields small chunks, so that a transfer takes many steps. */
async function* chunksOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let start = 0; start < bytes.length; start += 100) {
    yield await Promise.resolve(bytes.slice(start, start + 100));
  }
}

/** Appends each command to a list; the result is the length of the list. */
export class ListMachine implements DurableStateMachine<Uint8Array, number> {
  readonly state: ListState;
  /** All batches passed to this instance. */
  readonly batches: ApplyBatch[] = [];
  closed = false;

  constructor(state: ListState = emptyState()) {
    this.state = state;
  }

  get texts(): string[] {
    return this.state.applied.map(({ text }) => text);
  }

  apply(batch: ApplyBatch): number[] | Promise<number[]> {
    this.batches.push(batch);
    const results = batch.commands.map(({ index, term, bytes }) => {
      if (index <= this.state.lastApplied) throw new Error(`index ${index} is applied twice`);
      return this.state.applied.push({ index, term, text: decoder.decode(bytes) });
    });
    this.state.lastApplied = batch.lastApplied;
    return results;
  }

  lastApplied(): number {
    return this.state.lastApplied;
  }

  durableIndex(): number {
    return this.state.lastApplied;
  }

  snapshot(): AsyncIterable<Uint8Array> {
    return chunksOf(encoder.encode(JSON.stringify(this.state)));
  }

  async restore(chunks: AsyncIterable<Uint8Array>, lastApplied: number): Promise<void> {
    const parts: number[] = [];
    for await (const chunk of chunks) parts.push(...chunk);
    const state: ListState = JSON.parse(decoder.decode(Uint8Array.from(parts)));
    if (state.lastApplied !== lastApplied) {
      throw new Error(`unexpected snapshot index ${state.lastApplied}`);
    }
    this.state.lastApplied = state.lastApplied;
    this.state.applied.splice(0, this.state.applied.length, ...state.applied);
  }

  close(): void {
    this.closed = true;
  }
}
