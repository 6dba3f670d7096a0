/**
 * Operations and sequential model of the simulator's key-value store. Like etcd, it has a
 * store-wide revision, multi-key compare/then/else transactions and historical reads. Only
 * `KV_HISTORY_REVISIONS` past revisions are retained, to keep snapshots small.
 *
 * @module
 */

import { type Codec, json } from "../../node/mod.ts";
import type { Model } from "./machine.ts";

/** Comparison target: a key's value, version, create revision or mod revision. */
export type KvField = "value" | "version" | "create" | "modify";

/**
 * A transaction comparison. For an absent key, the version and revisions are 0 and value
 * comparisons always fail.
 */
export interface KvCompare {
  /** Key to compare. */
  readonly key: number;
  /** Field to compare. */
  readonly field: KvField;
  /** Comparison operator. */
  readonly operator: "=" | "!=" | "<" | ">";
  /** Right-hand side of the comparison. */
  readonly operand: number;
}

/** A put (of a positive integer), range delete or range read. */
export type KvOperation =
  | { readonly type: "put"; readonly key: number; readonly value: number }
  /** Deletes the keys in [`key`, `end`). */
  | { readonly type: "delete"; readonly key: number; readonly end: number }
  /** Reads the keys in [`key`, `end`) at `revision`, or at the latest revision if 0. */
  | {
    readonly type: "range";
    readonly key: number;
    readonly end: number;
    readonly revision: number;
  };

/** A transaction: executes `then` if all comparisons succeed, otherwise `else`. */
export interface KvInput {
  /** Comparisons to evaluate. An empty list succeeds. */
  readonly compare: readonly KvCompare[];
  /** Operations to execute if all comparisons succeed. */
  readonly then: readonly KvOperation[];
  /** Operations to execute if any comparison fails. */
  readonly else: readonly KvOperation[];
}

/** Codec that encodes transactions as log commands. */
export const KV_COMMANDS: Codec<KvInput> = json();

/** A key-value pair with its version and revisions. */
export interface KvPair {
  /** The key. */
  readonly key: number;
  /** The key's value. */
  readonly value: number;
  /** Number of puts since the key was created. */
  readonly version: number;
  /** Revision at which the key was created. */
  readonly create: number;
  /** The revision that put this value. */
  readonly modify: number;
}

/** A transaction's response. */
export interface KvOutput {
  /** Store revision after the transaction. */
  readonly revision: number;
  /** Whether all comparisons succeeded. */
  readonly succeeded: boolean;
  /** Set if the transaction was aborted for reading a compacted or future revision. */
  readonly failure: "compacted" | "future-revision" | undefined;
  /** For each operation, the pairs read, or the previous pairs for a put or delete. */
  readonly results: readonly (readonly KvPair[])[];
}

/** Number of past revisions that remain readable. */
export const KV_HISTORY_REVISIONS = 16;

/** An immutable store state. Each model interns its states, so equal states are the same object. */
export interface KvState {
  /** State ID, unique within one model. */
  readonly id: number;
  /** Store revision: the number of transactions that changed the store. */
  readonly revision: number;
  /** Current key-value pairs, by key. */
  readonly pairs: readonly (KvPair | undefined)[];
  /** State at the previous revision. */
  readonly before: KvState | undefined;
}

/** The empty store at revision 0. */
export const EMPTY_KV_STATE: KvState = { id: 0, revision: 0, pairs: [], before: undefined };

/**
 * Sequential model of the key-value store. All keys share one revision, so histories cannot be
 * partitioned by key.
 */
export class KvModel implements Model<KvInput, KvOutput, KvState> {
  readonly #states = new Map<string, KvState>();

  /** Returns the single partition that covers the whole store. */
  partition(): string {
    return "store";
  }

  /** An empty store. */
  initial(): KvState {
    return EMPTY_KV_STATE;
  }

  /** Executes a transaction and returns the new state and the response. */
  step(state: KvState, input: KvInput): { readonly state: KvState; readonly output: KvOutput } {
    const { output, pairs } = transact(state, input);
    if (pairs === undefined) return { state, output };
    const key = `${state.id} ${JSON.stringify(pairs)}`;
    const after = this.#states.get(key) ??
      { id: this.#states.size + 1, revision: output.revision, pairs, before: state };
    this.#states.set(key, after);
    return { state: after, output };
  }

  /** Whether two responses are equal. */
  equal(a: KvOutput, b: KvOutput): boolean {
    return a.revision === b.revision && a.succeeded === b.succeeded && a.failure === b.failure &&
      JSON.stringify(a.results) === JSON.stringify(b.results);
  }

  /** Returns the state's unique ID, for memoization. */
  stateKey(state: KvState): number {
    return state.id;
  }
}

/** Executes a transaction without modifying `state`. Returns the response and any new pairs. */
export function transact(
  state: KvState,
  input: KvInput,
): { readonly output: KvOutput; readonly pairs?: KvState["pairs"] | undefined } {
  const succeeded = input.compare.every((compare) => kvCompare(state.pairs[compare.key], compare));
  const operations = succeeded ? input.then : input.else;
  let { revision } = state;
  const failure = firstFailure(revision, operations);
  if (failure !== undefined) return { output: { revision, succeeded, failure, results: [] } };
  const pairs = state.pairs.slice();
  const results = operations.map((operation) => {
    const { key } = operation;
    if (operation.type === "range") {
      const source = operation.revision === 0 ? pairs : stateAt(state, operation.revision).pairs;
      return existing(source, key, operation.end);
    }
    if (operation.type === "delete") {
      const deleted = existing(pairs, key, operation.end);
      if (deleted.length > 0) revision = state.revision + 1;
      pairs.fill(undefined, key, operation.end);
      return deleted;
    }
    const before = pairs[key];
    const modify = revision = state.revision + 1;
    const version = (before?.version ?? 0) + 1;
    pairs[key] = { key, value: operation.value, version, create: before?.create ?? modify, modify };
    return before === undefined ? [] : [before];
  });
  const output = { revision, succeeded, failure, results };
  return { output, pairs: revision > state.revision ? pairs : undefined };
}

function stateAt(state: KvState, revision: number): KvState {
  return state.revision > revision ? stateAt(state.before!, revision) : state;
}

/** Whether a comparison holds for a key. */
function kvCompare(pair: KvPair | undefined, compare: KvCompare): boolean {
  if (pair === undefined && compare.field === "value") return false;
  const found = pair === undefined ? 0 : pair[compare.field];
  switch (compare.operator) {
    case "=":
      return found === compare.operand;
    case "!=":
      return found !== compare.operand;
    case "<":
      return found < compare.operand;
    case ">":
      return found > compare.operand;
  }
}

function firstFailure(
  revision: number,
  operations: readonly KvOperation[],
): KvOutput["failure"] {
  for (const operation of operations) {
    if (operation.type !== "range" || operation.revision === 0) continue;
    if (operation.revision > revision) return "future-revision";
    if (operation.revision < revision - KV_HISTORY_REVISIONS) return "compacted";
  }
  return undefined;
}

function existing(pairs: readonly (KvPair | undefined)[], first: number, end: number): KvPair[] {
  return pairs.slice(first, end).filter((pair) => pair !== undefined);
}
