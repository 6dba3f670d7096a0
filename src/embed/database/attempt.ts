/**
 * One run of a transaction's function: the statements that it has made, and what it saw of them.
 *
 * @module
 */

import {
  CONFLICT,
  digestOfOutcome,
  type EntryContext,
  type Failure,
  FAILURE_CODES,
  isFailure,
  matches,
  type Outcome,
  type Rows,
  type Statement,
  type Verdict,
} from "../sqlite_machine/mod.ts";
import { type Bound, needsBackground } from "./binding.ts";
import type { SqlResult } from "./contract.ts";
import { ConflictError, errorOf, SqlError } from "./errors.ts";
import type { Call, Host } from "./host.ts";
import { tooLarge } from "./proposer.ts";
import { Result, resultUnavailable } from "./result.ts";

/** Statements that one attempt may replay in total. The work is quadratic if it keeps waiting. */
export const REPLAYED_STATEMENTS_MAX = 2_000_000;

/** The record of a transaction's earlier attempts. It only affects scheduling. */
export class History {
  readonly startedAt: number;
  conflicts = 0;
  /** The conflicts that were found in `apply`, rather than by a replay in the caller. */
  rejections = 0;
  hasWritten = false;
  /** Whether the function waits for anything but its statements. */
  hasWaited = false;
  /** The longest total wait of an attempt. */
  waitMs = 0;

  constructor(startedAt: number) {
    this.startedAt = startedAt;
  }
}

/** A statement that has run. */
interface Step extends Bound {
  /** The counts of its latest execution. The function has seen only those that the step has. */
  counts: Pick<Rows, "changes" | "rowid"> | undefined;
}

/** A statement that waits to run. */
interface Request extends PromiseWithResolvers<SqlResult> {
  readonly statement: Bound;
}

/** The result of a step, which records the counts that the function reads. */
class ObservedRows implements Rows {
  readonly columns: Rows["columns"];
  readonly values: Rows["values"];
  readonly #step: Step;

  constructor(step: Step, { columns, values }: Rows) {
    this.#step = step;
    this.columns = columns;
    this.values = values;
  }

  get changes(): number {
    return this.#step.changes ??= this.#counts.changes;
  }

  get rowid(): bigint {
    return this.#step.rowid ??= this.#counts.rowid;
  }

  get #counts() {
    if (this.#step.counts === undefined) throw resultUnavailable();
    return this.#step.counts;
  }
}

/** The state of one attempt. The scheduler, or a read view, runs its requests. */
export class Attempt {
  readonly call: Call;
  readonly history: History;
  readonly steps: Step[] = [];
  /**
   * - `running`: the function has not ended.
   * - `committing`: it has returned after a write, and waits for a round.
   * - `validating`: it has nothing to commit, but what it saw must be a committed state.
   * - `proposed`: its entry is in flight.
   * - `settled`: it has succeeded or failed.
   */
  state: "running" | "committing" | "validating" | "proposed" | "settled" = "running";
  hasWrites = false;
  isBackground: boolean;
  /** Whether the steps last ran on the uncommitted writes of other attempts. */
  isChained = false;
  /** The reason why the attempt has failed. The function cannot suppress it by catching it. */
  error: unknown;
  /** The failed statement that allows only a rollback. */
  abort: Failure | undefined;

  readonly #host: Host;
  readonly #id: string;
  readonly #timeMs: number;
  readonly #settled = Promise.withResolvers<void>();
  readonly #texts = new Set<string>();
  #requests: Request[] = [];
  /** A lower bound on the size of the entry. */
  #bytes = 0;
  #replayed = 0;
  #parkedAt: number | undefined;
  #waitMs = 0;

  constructor(host: Host, call: Call, history: History) {
    this.#host = host;
    this.call = call;
    this.history = history;
    this.isBackground = call.options.background ?? false;
    this.#id = host.randomId();
    this.#timeMs = Math.max(1, Math.floor(host.wallMs()), host.machine.lastTimeMs());
  }

  get context(): EntryContext {
    const { isBackground, call: { options: { recursiveWrites: allowsRecursion = false } } } = this;
    return { id: this.#id, timeMs: this.#timeMs, isBackground, allowsRecursion };
  }

  /** Resolves when the attempt has succeeded, or has failed with `error`. */
  get settled(): Promise<void> {
    return this.#settled.promise;
  }

  get isSettled(): boolean {
    return this.state === "settled";
  }

  /** Whether the function is busy with something other than its statements. */
  get isWaiting(): boolean {
    return this.state === "running" && this.#requests.length === 0;
  }

  /** Returns the first statements that wait to run. */
  requested(countMax: number): Bound[] {
    return this.#requests.slice(0, countMax).map(({ statement }) => statement);
  }

  /** Queues a statement. */
  request(statement: Bound): Promise<SqlResult> {
    if (this.state !== "running") {
      throw this.error ??
        new SqlError("SQLITE_MISUSE", "the transaction has ended: await all of its statements");
    }
    this.#continued();
    if (statement.kind === "write" || statement.kind === "definition") {
      this.hasWrites = this.history.hasWritten = true;
    }
    this.isBackground ||= needsBackground(statement);
    const { promise, resolve, reject } = Promise.withResolvers<SqlResult>();
    this.#requests.push({ statement, promise, resolve, reject });
    this.#charge(statement);
    return promise;
  }

  /** Delivers the outcomes of the first requests. */
  respond(outcomes: readonly Outcome[]): void {
    if (outcomes.some((outcome) => this.#needsReadView(outcome))) return this.conflict();
    for (const [at, request] of this.#requests.splice(0, outcomes.length).entries()) {
      const outcome = outcomes[at];
      const { kind, sql, args } = request.statement;
      const step: Step = {
        kind,
        sql,
        args,
        digest: digestOfOutcome(outcome),
        changes: undefined,
        rowid: undefined,
        counts: countsOf(outcome),
      };
      this.steps.push(step);
      if (isFailure(outcome)) {
        if (outcome.abortsEntry) this.abort = outcome;
        request.reject(errorOf(outcome));
      } else request.resolve(new Result(new ObservedRows(step, outcome)));
    }
  }

  /** Compares a new execution of the steps from `start` on, and fails the attempt if it differs. */
  replayed(start: number, outcomes: readonly Outcome[]): void {
    if (!outcomes.every((outcome, at) => matches(this.steps[start + at], outcome))) {
      return this.conflict();
    }
    outcomes.forEach((outcome, at) => this.steps[start + at].counts = countsOf(outcome));
    this.#replayed += outcomes.length;
    if (this.#replayed <= REPLAYED_STATEMENTS_MAX) return;
    this.fail(
      new SqlError(
        "SQLITE_TOOBIG",
        `the transaction has waited too often between its ${this.steps.length} statements, which ` +
          "are replayed after each wait: load the data before it starts, or split it",
      ),
    );
  }

  /** Records that the function has begun to wait for something else. */
  parked(): void {
    this.history.hasWaited = true;
    this.#parkedAt ??= this.#host.clock.now();
  }

  /** Records that the function has returned or thrown. */
  ended(hasReturned: boolean): void {
    if (this.state !== "running") return;
    this.#continued();
    const commits = hasReturned && this.hasWrites && this.abort === undefined;
    this.state = commits ? "committing" : "validating";
    if (!commits && !this.isChained && this.#requests.length === 0) this.succeed();
  }

  /** Settles the attempt with the verdict on its entry. */
  judged(verdict: Verdict): void {
    if (isFailure(verdict)) {
      this.history.rejections++;
      return this.fail(errorOf(verdict));
    }
    // A count that the function did not read may differ from the speculative one.
    this.steps.forEach((step, at) => step.counts = countsOf(verdict.outcomes[at]));
    this.succeed();
  }

  succeed(): void {
    this.state = "settled";
    this.#settled.resolve();
  }

  conflict(): void {
    this.fail(new ConflictError(CONFLICT.message));
  }

  fail(error: unknown): void {
    if (this.isSettled) return;
    this.state = "settled";
    this.error = error;
    for (const { reject } of this.#requests.splice(0)) reject(error);
    this.#settled.resolve();
  }

  #continued(): void {
    if (this.#parkedAt === undefined) return;
    this.#waitMs += this.#host.clock.now() - this.#parkedAt;
    this.history.waitMs = Math.max(this.history.waitMs, this.#waitMs);
    this.#parkedAt = undefined;
  }

  /** A query need not be deterministic unless its transaction writes. The next attempt finds out. */
  #needsReadView(outcome: Outcome): boolean {
    if (this.history.hasWritten || this.history.conflicts > 0) return false;
    if (this.call.options.retry === false) return false;
    return isFailure(outcome) && outcome.errcode === FAILURE_CODES.NOT_REPLICABLE;
  }

  /** Fails an attempt that has outgrown a log entry, before it uses more memory. */
  #charge({ sql, args }: Statement): void {
    this.#bytes += 4 + (this.#texts.has(sql) ? 0 : sql.length);
    this.#texts.add(sql);
    for (const value of args) {
      this.#bytes += typeof value === "string" || value instanceof Uint8Array ? value.length : 2;
    }
    const { commandBytesMax } = this.#host;
    if (this.hasWrites && this.#bytes > commandBytesMax) this.fail(tooLarge(commandBytesMax));
  }
}

function countsOf(outcome: Outcome | undefined): Step["counts"] {
  if (outcome === undefined || isFailure(outcome)) return undefined;
  return { changes: outcome.changes, rowid: outcome.rowid };
}
