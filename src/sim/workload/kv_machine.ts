/**
 * The simulator's own state machine: the key-value store of `kv_model.ts`, with as much of its past as can
 * be read, and a digest that is kept up to date revision by revision.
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

/** A state with a hash of its pairs. */
interface Version {
  readonly state: KvState;
  readonly hash: number;
}

/** A key-value store in memory. */
export class KvMachine implements SimStateMachine<KvOutput> {
  /** The states that can still be read, in order. */
  #versions: Version[] = [];
  #lastApplied = 0;
  #digest = 0;

  /** Carries the commands out. */
  apply(batch: ApplyBatch): KvOutput[] {
    const results: KvOutput[] = [];
    for (const { bytes } of batch.commands) {
      const { output, changed } = transact(this.#state, KV_COMMANDS.decode(bytes));
      if (changed !== undefined) this.#add(changed.pairs, output.revision);
      results.push(output);
    }
    this.#lastApplied = batch.lastApplied;
    return results;
  }

  /** The last index applied. */
  lastApplied(): number {
    return this.#lastApplied;
  }

  /** Carries a transaction out that only reads. */
  read(input: KvInput): KvOutput {
    return transact(this.#state, input).output;
  }

  /** The state, as bytes: each revision with its pairs. */
  save(): Uint8Array {
    return SAVED.encode(this.#versions.map(({ state: { revision, pairs } }) => (
      { revision, pairs: pairs.filter((pair) => pair !== undefined) }
    )));
  }

  /** Takes over a state that was saved. */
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

  /** A number that equal states share. */
  digest(): number {
    return this.#digest;
  }

  get #state(): KvState {
    return this.#versions.at(-1)?.state ?? EMPTY_KV_STATE;
  }

  /** Adds a revision, and forgets one that can no longer be read. */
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
