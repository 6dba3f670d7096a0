/**
 * The simulator's default state machine: the key-value store of `kv_model.ts`, with bounded
 * revision history and an incrementally updated digest.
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

/** Store state and a hash of its key-value pairs. */
interface Version {
  readonly state: KvState;
  readonly hash: number;
}

/** A key-value store in memory. */
export class KvMachine implements SimStateMachine<KvOutput> {
  /** Uncompacted revisions, oldest first. */
  #versions: Version[] = [];
  #lastApplied = 0;
  #digest = 0;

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
    return SAVED.encode(this.#versions.map(({ state: { revision, pairs } }) => (
      { revision, pairs: pairs.filter((pair) => pair !== undefined) }
    )));
  }

  /** Restores the state serialized by `save`. */
  load(bytes: Uint8Array, lastApplied: number): void {
    this.#versions = [];
    this.#digest = 0;
    for (const { revision, pairs: existing } of SAVED.decode(bytes)) {
      const pairs: (KvPair | undefined)[] = [];
      for (const pair of existing) pairs[pair.key] = pair;
      this.#add(pairs, revision);
    }
    this.#lastApplied = lastApplied;
  }

  /** Returns a hash of all uncompacted revisions. */
  digest(): number {
    return this.#digest;
  }

  get #state(): KvState {
    return this.#versions.at(-1)?.state ?? EMPTY_KV_STATE;
  }

  /** Adds a revision and compacts the oldest if the history is full. */
  #add(pairs: KvState["pairs"], revision: number): void {
    let hash = revision;
    for (const pair of pairs) if (pair !== undefined) hash = mix(hash, pairHash(pair));
    this.#versions.push({ state: { id: 0, revision, pairs, before: this.#state }, hash });
    this.#digest ^= hash;
    if (this.#versions.length <= KV_HISTORY_REVISIONS + 1) return;
    this.#digest ^= this.#versions.shift()!.hash;
  }
}

function pairHash({ key, value, version, create, modify }: KvPair): number {
  return mix(mix(mix(mix(mix(17, key), value), version), create), modify);
}
