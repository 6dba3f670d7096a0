/**
 * A list state machine with session support. The list and the session rows share one object, so
 * they survive or are lost together.
 *
 * @module
 */

import type { ApplyBatch, Codec, DurableStateMachine } from "../../../src/node/mod.ts";
import type { ListState } from "../../harness/list_machine.ts";

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Encodes numbers as decimal text. */
export const NUMBER_CODEC: Codec<number> = {
  encode: (result) => encoder.encode(String(result)),
  decode: (bytes) => Number(decoder.decode(bytes)),
};

/** The persistent state of a `SessionListMachine`. */
export interface SessionListState extends ListState {
  sessionRows?: Map<string, Uint8Array>;
}

/** Appends each command to a list; the result is the length of the list. */
export class SessionListMachine implements DurableStateMachine<Uint8Array, number> {
  readonly state: SessionListState;
  readonly resultCodec: Codec<number> | undefined;
  /** Batches that carried commands. */
  readonly batches: ApplyBatch[] = [];

  constructor(state: SessionListState, resultCodec: Codec<number> = NUMBER_CODEC) {
    this.state = state;
    this.state.sessionRows ??= new Map();
    this.resultCodec = resultCodec;
  }

  get texts(): string[] {
    return this.state.applied.map(({ text }) => text);
  }

  apply(batch: ApplyBatch): number[] {
    if (batch.commands.length > 0) this.batches.push(batch);
    const results = batch.commands.map(({ index, term, bytes }) =>
      this.state.applied.push({ index, term, text: decoder.decode(bytes) })
    );
    for (const [key, value] of batch.sessionChanges?.(results) ?? []) {
      if (value === undefined) this.state.sessionRows!.delete(key);
      else this.state.sessionRows!.set(key, value);
    }
    this.state.lastApplied = batch.lastApplied;
    return results;
  }

  lastApplied(): number {
    return this.state.lastApplied;
  }

  durableIndex(): number {
    return this.state.lastApplied;
  }

  sessionRows(): ReadonlyMap<string, Uint8Array> {
    return this.state.sessionRows!;
  }

  async *snapshot(): AsyncIterable<Uint8Array> {
    const { lastApplied, applied, sessionRows } = this.state;
    const rows = [...sessionRows!].map(([key, value]) => [key, [...value]]);
    // Without sessions the snapshot equals a `ListMachine`'s, so both can bootstrap one cluster.
    const state = { lastApplied, applied, ...(rows.length > 0 && { rows }) };
    yield await Promise.resolve(encoder.encode(JSON.stringify(state)));
  }

  async restore(chunks: AsyncIterable<Uint8Array>, lastApplied: number): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    const saved = JSON.parse(Buffer.concat(parts).toString());
    this.state.applied.splice(0, this.state.applied.length, ...saved.applied);
    this.state.sessionRows = new Map(
      (saved.rows ?? []).map(([key, value]: [string, number[]]) => [key, Uint8Array.from(value)]),
    );
    this.state.lastApplied = lastApplied;
  }
}
