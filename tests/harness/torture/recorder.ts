/**
 * Records the clients' history. Calls and responses get unique microsecond timestamps from a single
 * clock.
 *
 * @module
 */

import { checkLinearizability } from "../../../src/sim/mod.ts";
import { KEY_MODEL, type KeyInput, type KeyOperation } from "./model.ts";
import type { OperationResult } from "./operation.ts";
import { checkRevisions, hasChanged, type SeenRevisions, type SeenVersion } from "./revisions.ts";
import { type ReadVersion, resolveUnknownOutcomes } from "./unknown_outcomes.ts";

/** Step limit of the linearizability search. A one-minute history needs far fewer steps. */
const STEPS_MAX = 20_000_000;

/** A call in flight. */
export interface OpenCall {
  readonly client: number;
  readonly call: number;
  readonly input: KeyInput;
}

/** The result of checking a history. */
export interface Verdict {
  /** Description of the violation, or undefined if the history is valid. */
  readonly problem: string | undefined;
  /** Number of linearizability search steps. */
  readonly steps: number;
  readonly milliseconds: number;
}

/** Records a history. */
export class Recorder {
  readonly #operations: KeyOperation[] = [];
  readonly #responses: SeenRevisions[] = [];
  #lastTimestamp = 0;
  #unknown = 0;

  /** All operations that completed or may have taken effect. */
  get operations(): readonly KeyOperation[] {
    return this.#operations;
  }

  /** Number of writes with unknown outcome. */
  get unknown(): number {
    return this.#unknown;
  }

  /** Records the start of a call. */
  call(client: number, input: KeyInput): OpenCall {
    return { client, call: this.#timestamp(), input };
  }

  /** Records a response. Returns the key's resulting version, or undefined if the key is absent. */
  completed(
    open: OpenCall,
    { output, revision, before }: OperationResult,
  ): SeenVersion | undefined {
    const operation = { ...open, return: this.#timestamp(), output };
    const seen: SeenRevisions = { operation, revision, before, after: undefined };
    const action = output.succeeded ? open.input.then : open.input.else;
    const after = action.type !== "put" ? undefined : {
      value: action.value,
      version: (before?.version ?? 0) + 1,
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
    };
    this.#operations.push(operation);
    this.#responses.push({ ...seen, after });
    return hasChanged(seen) ? after : before;
  }

  /** Records a call whose outcome is unknown. */
  lost(open: OpenCall): void {
    this.#unknown++;
    this.#operations.push({ ...open, return: undefined, output: undefined });
  }

  /** Checks linearizability and revisions. `read` queries the store under test. */
  async check(read: ReadVersion): Promise<Verdict> {
    const start = performance.now();
    const { problem, steps } = await this.#search(read);
    return {
      problem: problem ?? checkRevisions(this.#responses),
      steps,
      milliseconds: performance.now() - start,
    };
  }

  async #search(read: ReadVersion): Promise<{ problem: string | undefined; steps: number }> {
    let history: KeyOperation[];
    try {
      history = await resolveUnknownOutcomes(this.#operations, this.#responses, read);
    } catch (error) {
      return { problem: error instanceof Error ? error.message : String(error), steps: 0 };
    }
    const { verdict, partition, steps } = checkLinearizability(history, KEY_MODEL, STEPS_MAX);
    if (verdict === "linearizable") return { problem: undefined, steps };
    const found = verdict === "unknown" ? "too long to check" : verdict;
    return { problem: `the history of key ${partition} is ${found}`, steps };
  }

  #timestamp(): number {
    this.#lastTimestamp = Math.max(this.#lastTimestamp + 1, Math.round(performance.now() * 1000));
    return this.#lastTimestamp;
  }
}
