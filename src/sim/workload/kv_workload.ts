/**
 * The default workload: puts of unique values, range deletes, current and historical reads, and
 * transactions on a few keys. Comparisons use values from earlier responses, so some succeed and
 * some fail.
 *
 * @module
 */

import type { RandomStream } from "../world/random.ts";
import type { KvMachine } from "./kv_machine.ts";
import {
  KV_COMMANDS,
  type KvCompare,
  type KvField,
  type KvInput,
  KvModel,
  type KvOperation,
  type KvOutput,
  type KvPair,
  type KvState,
} from "./kv_model.ts";
import type { Operation, SimStateMachine, Workload } from "./machine.ts";

/** Size of the key space. */
const KEYS = 4;
/** Per-mille probability that an operation is a read. */
const READS_PER_MILLE = 400;
const FIELDS: readonly KvField[] = ["value", "version", "create", "modify"];
const OPERATORS: readonly KvCompare["operator"][] = ["=", "=", "=", "!=", "<", ">"];
/** Maximum age of a historical read, in revisions. Deliberately exceeds the retained history. */
const PAST_REVISIONS = 20;

/** Random transactions and reads on a small key space. */
export class KvWorkload implements Workload<KvInput, KvOutput, KvState> {
  /** Sequential model for the linearizability check. */
  readonly model: KvModel = new KvModel();
  /** Last pair that any client read for each key. Value 0 means that the key was absent. */
  readonly #seen: KvPair[] = Array.from({ length: KEYS }, (_, key) => absent(key));
  #seenRevision = 0;
  #nextValue = 1;

  /** The next operation of a client. */
  next(random: RandomStream, _client: number): Operation<KvInput> {
    if (random.hits(READS_PER_MILLE)) {
      return { kind: "read", input: { compare: [], then: [this.#range(random)], else: [] } };
    }
    const input = random.hits(450) ? this.#transaction(random) : this.#change(random);
    return { kind: "write", input };
  }

  /** Encodes a transaction as a log command. */
  encode(input: KvInput): Uint8Array {
    return KV_COMMANDS.encode(input);
  }

  /** Reads from a replica. */
  read(machine: SimStateMachine, input: KvInput): KvOutput {
    return this.output((machine as KvMachine).read(input), input);
  }

  /** Returns a transaction's response and remembers the pairs read, for later comparisons. */
  output(result: unknown, input: KvInput): KvOutput {
    const output = result as KvOutput;
    this.#seenRevision = Math.max(this.#seenRevision, output.revision);
    const operations = output.succeeded ? input.then : input.else;
    output.results.forEach((pairs, position) => {
      const operation = operations[position];
      if (operation.type !== "range" || operation.revision !== 0) return;
      for (let key = operation.key; key < operation.end; key++) this.#seen[key] = absent(key);
      for (const pair of pairs) this.#seen[pair.key] = pair;
    });
    return output;
  }

  #change(random: RandomStream): KvInput {
    const key = random.below(KEYS);
    const then = random.hits(200) ? this.#delete(key, random) : this.#put(key);
    return { compare: [], then: [then], else: [] };
  }

  /** Generates a transaction whose branches modify each key at most once, as etcd requires. */
  #transaction(random: RandomStream): KvInput {
    const first = random.below(KEYS);
    const second = (first + 1) % KEYS;
    const compare = [this.#compare(random, first)];
    if (random.hits(400)) compare.push(this.#compare(random, second));
    const then: KvOperation[] = [
      random.hits(200) ? { type: "delete", key: first, end: first + 1 } : this.#put(first),
    ];
    if (random.hits(400)) then.push(this.#put(second));
    if (random.hits(400)) then.push(this.#range(random));
    const otherwise = [random.hits(200) ? this.#put(second) : this.#range(random)];
    return { compare, then, else: otherwise };
  }

  #put(key: number): KvOperation {
    return { type: "put", key, value: this.#nextValue++ };
  }

  #delete(key: number, random: RandomStream): KvOperation {
    const end = random.hits(700) ? key + 1 : random.between(key + 1, KEYS);
    return { type: "delete", key, end };
  }

  #range(random: RandomStream): KvOperation {
    const key = random.below(KEYS);
    const end = random.hits(600) ? key + 1 : random.between(key + 1, KEYS);
    const isPast = random.hits(150);
    const revision = isPast ? Math.max(0, this.#seenRevision - random.below(PAST_REVISIONS)) : 0;
    return { type: "range", key, end, revision };
  }

  #compare(random: RandomStream, key: number): KvCompare {
    const field = random.pick(FIELDS);
    return { key, field, operator: random.pick(OPERATORS), operand: this.#seen[key][field] };
  }
}

function absent(key: number): KvPair {
  return { key, value: 0, version: 0, create: 0, modify: 0 };
}
