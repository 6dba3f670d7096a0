/**
 * A Wing-Gong-Lowe linearizability checker ("Testing for linearizability", 2017). It searches for
 * an order of operations that respects real time and that the sequential model accepts. Independent
 * partitions are checked separately, and visited (linearized set, state) pairs are memoized.
 *
 * An operation with an unknown outcome may take effect at any time after its call, with any
 * response, or never. Two operations are concurrent if one returns at the timestamp of the other's
 * call.
 *
 * @module
 */

import type { HistoryOperation } from "./history.ts";
import type { Model } from "../workload/machine.ts";

/** Result of a linearizability check. */
export interface LinearizabilityResult {
  /** The verdict. `unknown` means that the search exceeded `stepsMax`. */
  readonly verdict: "linearizable" | "not linearizable" | "unknown";
  /** The partition that is not linearizable or exceeded the step limit. */
  readonly partition: string | undefined;
  /** Total search steps across all partitions. */
  readonly steps: number;
}

/** Default step limit for a linearizability check. */
export const LINEARIZABILITY_STEPS_MAX = 2_000_000;

/** Checks a history against a model. */
export function checkLinearizability<Input, Output, State>(
  history: readonly HistoryOperation<Input, Output>[],
  model: Model<Input, Output, State>,
  stepsMax: number = LINEARIZABILITY_STEPS_MAX,
): LinearizabilityResult {
  const partitions = Map.groupBy(history, ({ input }) => model.partition(input));
  let steps = 0;
  for (const [partition, operations] of partitions) {
    const search = new Search(operations, model, stepsMax - steps);
    const verdict = search.run();
    steps += search.steps;
    if (verdict !== "linearizable") return { verdict, partition, steps };
  }
  return { verdict: "linearizable", partition: undefined, steps };
}

class Search<Input, Output, State> {
  steps = 0;
  readonly #model: Model<Input, Output, State>;
  readonly #stepsMax: number;
  /** Operations sorted by call time. */
  readonly #operations: readonly HistoryOperation<Input, Output>[];
  /** Bitset of the operations linearized so far. */
  readonly #done: Uint32Array;
  readonly #seen = new Set<string>();

  constructor(
    operations: readonly HistoryOperation<Input, Output>[],
    model: Model<Input, Output, State>,
    stepsMax: number,
  ) {
    this.#model = model;
    this.#stepsMax = stepsMax;
    this.#operations = operations.toSorted((a, b) => a.call - b.call);
    this.#done = new Uint32Array((operations.length + 31) >>> 5);
  }

  run(): LinearizabilityResult["verdict"] {
    const path: { readonly position: number; readonly state: State }[] = [];
    let left = this.#operations.filter((operation) => operation.return !== undefined).length;
    let state = this.#model.initial();
    let from = 0;
    while (left > 0) {
      if (this.steps++ > this.#stepsMax) return "unknown";
      const position = this.#next(from);
      if (position >= 0) {
        const next = this.#linearize(position, state);
        from = next === undefined ? position + 1 : 0;
        if (next === undefined) continue;
        path.push({ position, state });
        state = next.state;
        if (this.#operations[position].return !== undefined) left--;
        continue;
      }
      // No remaining operation can be linearized next, so backtrack.
      const last = path.pop();
      if (last === undefined) return "not linearizable";
      state = last.state;
      from = last.position + 1;
      this.#flip(last.position);
      if (this.#operations[last.position].return !== undefined) left++;
    }
    return "linearizable";
  }

  /**
   * Returns the first operation at or after `from` that no remaining operation precedes in real
   * time, or -1.
   */
  #next(from: number): number {
    let returned = Infinity;
    for (let at = this.#firstLeft(); at < this.#operations.length; at++) {
      const operation = this.#operations[at];
      if (operation.call > returned) return -1;
      if ((this.#done[at >>> 5] >>> (at & 31) & 1) === 1) continue;
      if (at >= from) return at;
      returned = Math.min(returned, operation.return ?? Infinity);
    }
    return -1;
  }

  #firstLeft(): number {
    const word = this.#done.findIndex((bits) => bits !== 0xffff_ffff);
    return word < 0 ? this.#operations.length : 32 * word;
  }

  /**
   * Linearizes an operation and returns the new state, unless the model rejects it or the result
   * was already visited.
   */
  #linearize(position: number, state: State): { readonly state: State } | undefined {
    const { input, output, return: returned } = this.#operations[position];
    const next = this.#model.step(state, input);
    const isAccepted = returned === undefined || this.#model.equal(output as Output, next.output);
    if (!isAccepted) return undefined;
    this.#flip(position);
    const key = `${this.#doneKey()}:${this.#model.stateKey(next.state)}`;
    if (!this.#seen.has(key)) {
      this.#seen.add(key);
      return next;
    }
    this.#flip(position);
    return undefined;
  }

  #flip(position: number): void {
    this.#done[position >>> 5] ^= 1 << (position & 31);
  }

  /** Serializes the linearized bitset, omitting leading all-ones and trailing all-zero words. */
  #doneKey(): string {
    const done = this.#done;
    let start = 0;
    let end = done.length;
    while (start < end && done[start] === 0xffff_ffff) start++;
    while (end > start && done[end - 1] === 0) end--;
    return `${start},${done.subarray(start, end).join()}`;
  }
}

/**
 * Whether this order of operations is a valid linearization: it respects real time and every
 * response matches the model. Runs in linear time, and log order usually passes. A false result is
 * inconclusive and requires the full search.
 */
export function isWitness<Input, Output, State>(
  ordered: readonly HistoryOperation<Input, Output>[],
  model: Model<Input, Output, State>,
): boolean {
  for (const operations of Map.groupBy(ordered, ({ input }) => model.partition(input)).values()) {
    let state = model.initial();
    let lastCall = -Infinity;
    for (const { call, return: returned, input, output } of operations) {
      lastCall = Math.max(lastCall, call);
      const next = model.step(state, input);
      state = next.state;
      if (returned === undefined) continue;
      if (returned < lastCall || !model.equal(output as Output, next.output)) return false;
    }
  }
  return true;
}
