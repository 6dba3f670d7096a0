/**
 * Adds client sessions to a state machine. Duplicate commands are filtered out and return their
 * cached result. Session rows are committed in the same transaction as their commands. Batches
 * without session entries pass through unchanged.
 *
 * While sessions exist, the leader periodically appends the time elapsed on its monotonic clock.
 * Time without a leader, or in a lost entry, is not counted. A session may therefore outlive its
 * timeout, but expires early by at most one clock interval.
 *
 * @module
 */

import { CodecWithErrors } from "../common/apply_errors.ts";
import { applyInTimeOrder } from "../common/timestamps.ts";
import { errorMessage } from "../../base/error_message.ts";
import { resultCountError, SessionError, StateMachineError } from "../contract/errors.ts";
import type { ProposalResult } from "../contract/events.ts";
import type {
  ApplyBatch,
  Codec,
  DurableStateMachine,
  SessionRowChanges,
} from "../contract/state_machine.ts";
import { SessionCounters, type SessionStatus } from "../contract/status.ts";
import type { SessionLimits } from "./limits.ts";
import { decodeSessionEntry, encodeSessionEntry } from "./operation.ts";
import type { CachedResult } from "./session.ts";
import { REJECTIONS, type SessionOutcome, SessionTable } from "./table.ts";
import { NODE_OPTIONS } from "../contract/options.ts";

/** The state machine methods that sessions use. */
export type SessionStateMachine = Pick<
  DurableStateMachine,
  "apply" | "lastTimeMs" | "sessionRows" | "resultCodec"
>;

/** The cached result of a duplicate command, which was not applied again. */
export class DuplicateResult {
  /** Returns the log position and result of the command's first application. Decodes lazily. */
  readonly outcome: () => ProposalResult;

  constructor(outcome: () => ProposalResult) {
    this.outcome = outcome;
  }
}

/** A result that was encoded before later commands could modify it. */
export class EncodedResult {
  /** The output of the state machine's result codec. */
  readonly bytes: Uint8Array;

  /** Wraps `bytes` without copying them. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** Applies each command of a client session to a state machine once. */
export class SessionMachine {
  readonly #machine: SessionStateMachine;
  readonly #codec: Codec;
  readonly #clockMs: number;
  readonly #counters: SessionCounters = new SessionCounters();
  readonly #limits: SessionLimits | undefined;
  #table!: SessionTable;
  /** Start of the clock interval being measured in `#term`. */
  #since = 0;
  #term = 0;

  /**
   * Loads the sessions stored in a state machine that has a `resultCodec`.
   *
   * @param clockMs Interval at which the leader advances the session clock, in milliseconds.
   * @param limits For simulations. Must be equal on all members for the region's whole lifetime.
   * @throws EnvelopeError if their format version is unsupported.
   */
  constructor(
    machine: SessionStateMachine,
    clockMs: number = NODE_OPTIONS.sessionClockMs.default,
    limits?: SessionLimits,
  ) {
    this.#machine = machine;
    this.#codec = machine.resultCodec!;
    this.#clockMs = clockMs;
    this.#limits = limits;
    this.reload();
  }

  /** Whether a session was ever opened in this region, as of the last applied entry. */
  get wasUsed(): boolean {
    return this.#table.wasUsed;
  }

  /** Returns the session count, cached result size and counters. */
  status(): SessionStatus {
    const { size: sessions, resultBytes: sessionResultBytes } = this.#table;
    return { sessions, sessionResultBytes, counters: { ...this.#counters } };
  }

  /** Reloads the sessions after the state machine was restored from a snapshot. */
  reload(): void {
    const rows = this.#machine.sessionRows?.() ?? new Map();
    this.#table = new SessionTable(rows, this.#counters, this.#limits);
  }

  /**
   * Applies a batch. A session command may yield a `DuplicateResult` or a `SessionError`. Opening a
   * session yields its `SessionKey`.
   */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    const hasSessionEntries = batch.commands.some(({ session }) => session !== undefined);
    return hasSessionEntries ? this.#applyOnce(batch) : applyInTimeOrder(this.#machine, batch);
  }

  /** Throws the error that a retry would get in place of `result`, so that the first call does too. */
  checkResult(result: unknown): void {
    if (!(this.#codec instanceof CodecWithErrors)) return;
    const encoded = this.#codec.tryEncode(result);
    if (encoded instanceof Error) throw encoded;
  }

  /**
   * Measures elapsed time on the leader, for session expiry. A process pause counts as at most
   * twice `sessionClockMs`.
   *
   * @param now Monotonic time in milliseconds.
   * @param term The current term if this replica is the leader, otherwise 0.
   * @returns The clock operation to append as `LogCommand.session`, if one is due.
   */
  tick(now: number, term: number): Uint8Array | undefined {
    const measuredTerm = this.#table.size > 0 ? term : 0;
    const elapsedMs = now - this.#since;
    const isMeasured = measuredTerm !== 0 && measuredTerm === this.#term;
    if (isMeasured && elapsedMs < this.#clockMs) return undefined;
    this.#term = measuredTerm;
    this.#since = now;
    if (!isMeasured) return undefined;
    const cappedMs = Math.min(Math.floor(elapsedMs), 2 * this.#clockMs);
    return encodeSessionEntry({ elapsedMs: cappedMs });
  }

  /** Returns the monotonic time at which `tick` next has an effect. `term` is as for `tick`. */
  nextTickAt(term: number): number {
    const measuredTerm = this.#table.size === 0 ? 0 : term;
    if (measuredTerm !== this.#term) return 0;
    return measuredTerm === 0 ? Infinity : this.#since + this.#clockMs;
  }

  #applyOnce({ commands, lastApplied }: ApplyBatch): unknown[] | Promise<unknown[]> {
    const outcomes = commands.map((command): SessionOutcome => {
      if (command.session === undefined) return { type: "apply" };
      return this.#table.admit(command, decodeSessionEntry(command.index, command.session));
    });
    const applied = commands.filter((_, at) => outcomes[at].type === "apply");
    let isRecorded = false;
    const sessionChanges = (results: readonly unknown[]): SessionRowChanges => {
      if (isRecorded) throw new StateMachineError("sessionChanges must be called once per batch");
      isRecorded = true;
      const cached = results.filter((_, at) => applied[at].session !== undefined);
      const encode = (result: unknown) =>
        result instanceof EncodedResult ? result.bytes : this.#codec.encode(result);
      return this.#table.record(cached.map(encode));
    };
    const resultsOf = (results: readonly unknown[]): unknown[] => {
      if (!isRecorded) {
        throw new StateMachineError(
          "apply() did not call sessionChanges: a state machine with a resultCodec must " +
            "commit the rows it returns with the batch",
        );
      }
      if (results.length !== applied.length) {
        throw resultCountError(applied.length, results.length);
      }
      let next = 0;
      return outcomes.map((outcome) =>
        outcome.type === "apply" ? results[next++] : this.#resultOf(outcome)
      );
    };
    const results = applyInTimeOrder(this.#machine, {
      commands: applied,
      lastApplied,
      sessionChanges,
    });
    return Array.isArray(results) ? resultsOf(results) : results.then(resultsOf);
  }

  #resultOf(outcome: SessionOutcome): unknown {
    if (outcome.type === "rejected") {
      const { reason } = outcome;
      return new SessionError(reason, REJECTIONS[reason], reason !== "SEQUENCE_AHEAD");
    }
    if (outcome.type === "duplicate") return this.#cachedResult(outcome.cached);
    return outcome.type === "opened" ? outcome.session : undefined;
  }

  #cachedResult({ index, term, bytes }: CachedResult): DuplicateResult | SessionError {
    const text = `the command took effect at index ${index}; its result`;
    if (bytes === undefined) {
      return new SessionError("RESULT_FORGOTTEN", `${text} was too large to cache`, true);
    }
    return new DuplicateResult(() => {
      try {
        return { index, term, result: this.#codec.decode(bytes) };
      } catch (cause) {
        const reason = `${text} cannot be read: ${errorMessage(cause)}`;
        return {
          index,
          term,
          result: new SessionError("RESULT_FORGOTTEN", reason, true, { cause }),
        };
      }
    });
  }
}
