/**
 * `SessionMachine`: client sessions around a state machine, whichever interface that has. What was applied
 * before is kept from the machine, and its first result is given again. The machine commits what the
 * sessions keep in the transaction of the commands that it belongs to. Batches without sessions pass as they
 * are.
 *
 * The leader lets the clock of the sessions go on: it measures on its own monotonic clock how much time has
 * passed since it said so last, or since it began to lead while there were sessions, and says it in an
 * entry. Time that nobody measured (while there is no leader, or of an entry that was lost) does not pass:
 * sessions may live longer than they asked, never shorter by more than the resolution of the clock.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { resultCountError, SessionError, StateMachineError } from "../contract/errors.ts";
import type {
  ApplyBatch,
  DurableStateMachine,
  ResultCodec,
  SessionRowChanges,
} from "../contract/state_machine.ts";
import { SessionCounters, type SessionStatus } from "../contract/status.ts";
import { SESSION_CLOCK_MS_DEFAULT, SESSION_WINDOW, type SessionLimits } from "./limits.ts";
import { decodeSessionEntry, encodeSessionEntry } from "./operation.ts";
import type { KeptResult } from "./session.ts";
import { type SessionOutcome, type SessionRejection, SessionTable } from "./table.ts";

/** What sessions need of a state machine. */
export type SessionKeeper = Pick<DurableStateMachine, "apply" | "sessionRows">;

/** The options of a `SessionMachine`. */
export interface SessionMachineOptions {
  /** How results are kept. */
  readonly resultCodec: ResultCodec;
  /** How often the leader lets the clock go on while there are sessions, in milliseconds. Default 10,000. */
  readonly clockMs?: number;
  /**
   * Smaller limits, to be the same on every member and for the whole life of the region: for
   * simulations. Default: those of every node.
   */
  readonly limits?: SessionLimits;
}

/** The result of a command that had been applied before: it is not applied again. */
export class EarlierResult {
  readonly #index: number;
  readonly #term: number;
  readonly #read: () => unknown;

  /** What was kept at its place in the log. @param read decodes it. */
  constructor(index: number, term: number, read: () => unknown) {
    this.#index = index;
    this.#term = term;
    this.#read = read;
  }

  /** Where in the log the command was applied, and what the state machine returned for it then. */
  outcome(): { index: number; term: number; result: unknown } {
    return { index: this.#index, term: this.#term, result: this.#read() };
  }
}

/** Applies each command of a client session to a state machine once. */
export class SessionMachine {
  readonly #machine: SessionKeeper;
  readonly #codec: ResultCodec;
  readonly #clockMs: number;
  readonly #counters: SessionCounters = new SessionCounters();
  readonly #table: SessionTable;
  /** Since when the time of `#term` is measured. */
  #since = 0;
  #term = 0;

  /**
   * Goes on from the sessions that the machine has kept.
   *
   * @throws EnvelopeError when they are of a version that this one cannot read.
   */
  constructor(machine: SessionKeeper, options: SessionMachineOptions) {
    this.#machine = machine;
    this.#codec = options.resultCodec;
    this.#clockMs = options.clockMs ?? SESSION_CLOCK_MS_DEFAULT;
    this.#table = new SessionTable(new Map(), this.#counters, options.limits);
    this.reload();
  }

  /** Whether a session was ever opened in this region, as of the last applied entry. */
  get wasUsed(): boolean {
    return this.#table.wasUsed;
  }

  /** How many sessions there are, what is kept for them, and what was counted. */
  status(): SessionStatus {
    const { size: sessions, resultBytes: sessionResultBytes } = this.#table;
    return { sessions, sessionResultBytes, counters: { ...this.#counters } };
  }

  /** The state machine was restored from a snapshot, and its sessions with it. */
  reload(): void {
    this.#table.replace(this.#machine.sessionRows?.() ?? new Map());
  }

  /**
   * Applies a batch as a state machine does. The result of a session's command may be an `EarlierResult`, or a
   * `SessionError`; that of an opened session is its `SessionKey`.
   */
  apply(batch: ApplyBatch): unknown[] | Promise<unknown[]> {
    const isOfSessions = batch.commands.some(({ session }) => session !== undefined);
    return isOfSessions ? this.#applyOnce(batch) : this.#machine.apply(batch);
  }

  /**
   * A tick has passed.
   *
   * @param now the monotonic clock, in milliseconds.
   * @param term the term in which this replica leads, or 0.
   * @returns what the leader has to append as `LogCommand.session` now, so that time goes on, if anything. A
   *   pause of the process counts for two intervals at most.
   */
  tick(now: number, term: number): Uint8Array | undefined {
    const measuredTerm = this.#table.size > 0 ? term : 0;
    const elapsedMs = now - this.#since;
    const isMeasured = measuredTerm !== 0 && measuredTerm === this.#term;
    if (isMeasured && elapsedMs < this.#clockMs) return undefined;
    this.#term = measuredTerm;
    this.#since = now;
    if (!isMeasured) return undefined;
    const saidMs = Math.min(Math.floor(elapsedMs), 2 * this.#clockMs);
    return encodeSessionEntry({ kind: "clock", elapsedMs: saidMs });
  }

  #applyOnce({ commands, lastApplied }: ApplyBatch): unknown[] | Promise<unknown[]> {
    const outcomes = commands.map((command): SessionOutcome => {
      if (command.session === undefined) return { type: "apply" };
      return this.#table.admit(command, decodeSessionEntry(command.index, command.session));
    });
    const applied = commands.filter((_, at) => outcomes[at].type === "apply");
    let isRecorded = false;
    const sessionChanges = (results: readonly unknown[]): SessionRowChanges => {
      if (isRecorded) throw new StateMachineError("sessionChanges must be called once for a batch");
      isRecorded = true;
      const kept = results.filter((_, at) => applied[at].session !== undefined);
      return this.#table.record(kept.map((result) => this.#codec.encode(result)));
    };
    const resultsOf = (results: readonly unknown[]): unknown[] => {
      if (!isRecorded) {
        throw new StateMachineError(
          "the state machine must commit what sessionChanges returns with every batch, as it has a " +
            "resultCodec: it did not ask for it",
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
    const results = this.#machine.apply({ commands: applied, lastApplied, sessionChanges });
    return Array.isArray(results) ? resultsOf(results) : results.then(resultsOf);
  }

  #resultOf(outcome: SessionOutcome): unknown {
    if (outcome.type === "refused") return refusal(outcome.reason);
    if (outcome.type === "duplicate") return this.#keptResult(outcome.kept);
    return outcome.type === "opened" ? outcome.session : undefined;
  }

  #keptResult({ index, term, bytes }: KeptResult): EarlierResult | SessionError {
    const text = `the command took effect at index ${index}; its result`;
    if (bytes === undefined) {
      return new SessionError("RESULT_FORGOTTEN", `${text} was too large to be kept`, true);
    }
    return new EarlierResult(index, term, () => {
      try {
        return this.#codec.decode(bytes);
      } catch (cause) {
        const reason = `${text} cannot be read: ${errorMessage(cause)}`;
        return new SessionError("RESULT_FORGOTTEN", reason, true, { cause });
      }
    });
  }
}

function refusal(reason: SessionRejection): SessionError {
  switch (reason) {
    case "SESSION_EXPIRED":
      return new SessionError(
        reason,
        "there is no such session: it expired, gave way to others, was closed, or never was",
        true,
      );
    case "SEQUENCE_PASSED":
      return new SessionError(
        reason,
        "the session's client had acknowledged this sequence number already, or a higher one",
        true,
      );
    case "SEQUENCE_AHEAD":
      return new SessionError(
        reason,
        `the sequence number must be at most ${SESSION_WINDOW} above what the session's client has ` +
          "acknowledged: it is higher",
        false,
      );
  }
}
