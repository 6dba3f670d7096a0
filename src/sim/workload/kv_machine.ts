/**
 * The simulator's default state machine: the key-value store of `kv_model.ts`, with bounded
 * revision history.
 *
 * @module
 */

import { type ApplyBatch, type Codec, json } from "../../node/mod.ts";
import {
  EMPTY_KV_STATE,
  KV_COMMANDS,
  KV_HISTORY_REVISIONS,
  type KvInput,
  type KvOutput,
  type KvPair,
  type KvState,
  transact,
} from "./kv_model.ts";
import type { SimStateMachine } from "./machine.ts";
import { mix } from "../world/trace.ts";

const SAVED: Codec<readonly { revision: number; pairs: readonly KvPair[] }[]> = json();

/** A key-value store in memory. */
export class KvMachine implements SimStateMachine<KvOutput> {
  /** Uncompacted revisions, oldest first. */
  #states: KvState[] = [];
  #lastApplied = 0;

  /** Applies a batch of transactions. */
  apply(batch: ApplyBatch): KvOutput[] {
    const results: KvOutput[] = [];
    for (const { bytes } of batch.commands) {
      const { output, pairs } = transact(this.#state, KV_COMMANDS.decode(bytes));
      if (pairs !== undefined) this.#add(pairs, output.revision);
      results.push(output);
    }
    this.#lastApplied = batch.lastApplied;
    return results;
  }

  /** The last index applied. */
  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Executes a read-only transaction. */
  read(input: KvInput): KvOutput {
    return transact(this.#state, input).output;
  }

  /** Serializes all uncompacted revisions. */
  save(): Uint8Array {
    return SAVED.encode(this.#states.map(({ revision, pairs }) => (
      { revision, pairs: pairs.filter((pair) => pair !== undefined) }
    )));
  }

  /** Restores the state serialized by `save`. */
  load(bytes: Uint8Array, lastApplied: number): void {
    this.#states = [];
    for (const { revision, pairs: existing } of SAVED.decode(bytes)) {
      const pairs: (KvPair | undefined)[] = [];
      for (const pair of existing) pairs[pair.key] = pair;
      this.#add(pairs, revision);
    }
    this.#lastApplied = lastApplied;
  }

  /** Returns a hash of the latest revision. */
  digest(): number {
    const { pairs, revision } = this.#state;
    return pairs.reduce((hash, pair) => pair ? mix(hash, pairHash(pair)) : hash, revision);
  }

  get #state(): KvState {
    return this.#states.at(-1) ?? EMPTY_KV_STATE;
  }

  /** Adds a revision and compacts the oldest if the history is full. */
  #add(pairs: KvState["pairs"], revision: number): void {
    this.#states.push({ id: 0, revision, pairs, before: this.#state });
    if (this.#states.length > KV_HISTORY_REVISIONS + 1) this.#states.shift();
  }
}

function pairHash({ key, value, version, create, modify }: KvPair): number {
  return mix(mix(mix(mix(mix(17, key), value), version), create), modify);
}
