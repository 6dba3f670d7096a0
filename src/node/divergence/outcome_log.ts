/**
 * Records which of a replica's recent commands threw, by log index. The record does not depend on
 * batching, and costs nothing while all commands succeed.
 *
 * @module
 */

import { ApplyError } from "../contract/errors.ts";
import type { ApplyBatch } from "../contract/state_machine.ts";

/** Failures at which the older half is forgotten. */
const FAILURES_MAX = 128 * 1024;

/** Failures in one range, so that it fits in a peer response. */
export const RANGE_FAILURES_MAX = 4_096;

/** Failures whose exception is remembered, and the characters kept of each. */
const [EXCEPTIONS_MAX, EXCEPTION_LENGTH_MAX] = [8_192, 200];

/**
 * The result of a command with several parts, one of which has failed. Members compare it like an
 * exception. Callers and the change feed get it as a result, because other parts may have effects.
 */
export class PartialFailure {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

/** The outcomes of the entries from `firstIndex` to `lastIndex`, which may be none. */
export interface Outcomes {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Indexes of the commands that threw, ascending. */
  readonly failures: readonly number[];
}

/** The outcomes of the entries that a replica has applied since it started or was restored. */
export class OutcomeLog {
  #firstIndex: number;
  #lastIndex: number;
  #failures: number[] = [];
  /** The messages of the last failures, in the same order. */
  #exceptions: string[] = [];

  constructor(lastApplied: number) {
    this.#firstIndex = lastApplied + 1;
    this.#lastIndex = lastApplied;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Records the next batch. A session duplicate counts as a success, since it is not applied. */
  add({ commands, lastApplied }: ApplyBatch, results: readonly unknown[]): void {
    for (let at = 0; at < commands.length; at++) {
      const result = results[at];
      if (!(result instanceof ApplyError || result instanceof PartialFailure)) continue;
      this.#failures.push(commands[at].index);
      this.#exceptions.push(result.message.slice(0, EXCEPTION_LENGTH_MAX));
    }
    if (this.#exceptions.length > 2 * EXCEPTIONS_MAX) {
      this.#exceptions = this.#exceptions.slice(-EXCEPTIONS_MAX);
    }
    this.#lastIndex = lastApplied;
    if (this.#failures.length < FAILURES_MAX) return;
    this.#failures = this.#failures.slice(-FAILURES_MAX / 2);
    this.#firstIndex = this.#failures[0];
  }

  /** Returns the message of the exception that the command at `index` threw, if it is remembered. */
  exceptionAt(index: number): string | undefined {
    const position = this.#position(index);
    if (this.#failures[position] !== index) return undefined;
    return this.#exceptions.at(position - this.#failures.length);
  }

  /** Returns the known part of a range. It ends early after `RANGE_FAILURES_MAX` failures. */
  range(first: number, last: number): Outcomes {
    const [start, end] = [this.#position(first), this.#position(last + 1)];
    const failures = this.#failures.slice(start, Math.min(end, start + RANGE_FAILURES_MAX));
    return {
      firstIndex: Math.max(first, this.#firstIndex),
      lastIndex: start + failures.length < end ? failures.at(-1)! : Math.min(last, this.#lastIndex),
      failures,
    };
  }

  /** Returns the number of failures before `index`. */
  #position(index: number): number {
    return this.#failures.findLastIndex((failure) => failure < index) + 1;
  }
}
