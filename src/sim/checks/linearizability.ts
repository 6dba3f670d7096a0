/**
 * A checker of linearizability in the way of Wing, Gong and Lowe ("Testing for linearizability",
 * 2017): it looks for an order of the operations that respects real time and that the sequential
 * model accepts. Parts of the state that are independent are checked one by one. What was tried is
 * remembered as (set of operations done, state), so that no such pair is tried twice.
 *
 * An operation of unknown outcome may take effect at any time after its call, with whatever response,
 * or never. Operations of which one returns at the moment at which another is called overlap.
 *
 * @module
 */

import type { HistoryOperation } from "./history.ts";
import type { Model } from "../workload/machine.ts";

/** What a check found. */
export interface LinearizabilityResult {
  /** `unknown`: given up after `stepsMax` steps. */
  readonly verdict: "linearizable" | "not linearizable" | "unknown";
  /** The part that is not linearizable, or was given up on. */
  readonly partition: string | undefined;
  /** Steps of the search, over all parts. */
  readonly steps: number;
}

/** Most steps of one check, by default. */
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
  /** By the time of their calls. */
  readonly #operations: readonly HistoryOperation<Input, Output>[];
  /** The operations that are placed, a bit each. */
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
        const next = this.#place(position, state);
        from = next === undefined ? position + 1 : 0;
        if (next === undefined) continue;
        path.push({ position, state });
        state = next.state;
        if (this.#operations[position].return !== undefined) left--;
        continue;
      }
      // One of those that could come next had to be placed: take the last one back.
      const last = path.pop();
      if (last === undefined) return "not linearizable";
      state = last.state;
      from = last.position + 1;
      this.#flip(last.position);
      if (this.#operations[last.position].return !== undefined) left++;
    }
    return "linearizable";
  }

  /** The first operation at or after `from` that may come next, as none that is left returned before; or -1. */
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

  /** The state after the operation, when the model accepts it there and it was not tried before. */
  #place(position: number, state: State): { readonly state: State } | undefined {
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

  /** The set of operations done as text, without full words at its start and empty ones at its end. */
  #doneKey(): string {
    const done = this.#done;
    let start = 0;
    let end = done.length;
    while (start < end && done[start] === 0xffff_ffff) start++;
    while (end > start && done[end - 1] === 0) end--;
    return `${start},${done.subarray(start, end).join()}`;
  }
}

/** What is left of a part of the state, as far as the order has been followed. */
interface Part<State> {
  state: State;
  /** The last moment at which any operation of the part so far was called. */
  calledAt: number;
}

/**
 * Whether the operations, in this order, show that their history is linearizable: each answers what the
 * model does, and none returned before one that precedes it was called. The order of the log mostly does, at
 * the cost of one step an operation. Where it does not, it says nothing, and the search decides.
 */
export function isWitness<Input, Output, State>(
  ordered: readonly HistoryOperation<Input, Output>[],
  model: Model<Input, Output, State>,
): boolean {
  const parts = new Map<string, Part<State>>();
  for (const { call, return: returned, input, output } of ordered) {
    const partition = model.partition(input);
    let part = parts.get(partition);
    if (part === undefined) {
      part = { state: model.initial(), calledAt: -Infinity };
      parts.set(partition, part);
    }
    part.calledAt = Math.max(part.calledAt, call);
    const next = model.step(part.state, input);
    if (returned !== undefined) {
      if (returned < part.calledAt) return false;
      if (!model.equal(output as Output, next.output)) return false;
    }
    part.state = next.state;
  }
  return true;
}
