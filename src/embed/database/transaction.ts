/**
 * Runs a transaction's function, in its caller's async context, until an attempt succeeds.
 *
 * @module
 */

import { TimedOutError } from "../../node/mod.ts";
import { NO_ROWS, type Outcome, type ReadView } from "../sqlite_machine/mod.ts";
import { Attempt, type History } from "./attempt.ts";
import { BackgroundRoute } from "./background_route.ts";
import type { Bound } from "./binding.ts";
import type { SqlClient, SqlResult } from "./contract.ts";
import { ConflictError, errorOf, readOnlyError } from "./errors.ts";
import { type Call, type Host, readBarrier, watchCall } from "./host.ts";
import type { Scheduler } from "./scheduler.ts";
import { Scope } from "./scope.ts";

/** The dependencies and the state of one call of `Database.transaction`. */
export interface Transaction {
  readonly host: Host;
  readonly scheduler: Scheduler;
  readonly call: Call;
  readonly history: History;
}

/** Implements `Database.transaction`. */
export async function runTransaction<Value>(
  transaction: Transaction,
  run: (tx: SqlClient) => Value | Promise<Value>,
): Promise<Value> {
  const { host, call, history, scheduler } = transaction;
  // Every committed state from here on is recent enough for a result that writes no entry.
  await readBarrier(host, call);
  for (;;) {
    const attempt = new Attempt(host, call, history);
    const route = new Route(transaction, attempt);
    const ending = Promise.withResolvers<{ value: Value } | { thrown: unknown }>();
    let isInterrupted = false;
    const unwatch = watchCall(host.clock, call, "transaction", (cancelled) => {
      // An entry in flight may commit, so only its proposal can tell the outcome.
      if (attempt.state === "proposed") return;
      isInterrupted = true;
      attempt.fail(cancelled ?? deadlineError(history));
      ending.resolve({ thrown: attempt.error });
    });
    if (!isInterrupted) {
      Scope.call(route.request, run)
        .then((value) => ending.resolve({ value }), (thrown) => ending.resolve({ thrown }));
    }
    const result = await ending.promise;
    route.closeView();
    attempt.ended("value" in result);
    scheduler.notify(attempt);
    await attempt.settled;
    unwatch();
    if (attempt.error === undefined) {
      if ("thrown" in result) throw result.thrown;
      if (attempt.abort !== undefined) throw errorOf(attempt.abort);
      return result.value;
    }
    if (!(attempt.error instanceof ConflictError) || isInterrupted) throw attempt.error;
    history.conflicts++;
    if (call.options.retry === false) throw attempt.error;
    if (host.clock.now() >= call.deadline) throw deadlineError(history);
  }
}

function deadlineError({ conflicts }: History): Error {
  if (conflicts === 0) return new TimedOutError("transaction", false);
  return new ConflictError(`its deadline passed after ${conflicts} conflicts with other writes`);
}

/**
 * Sends an attempt's statements to the scheduler or, if the transaction appears to be read-only, to
 * a view of one committed state. Its first write leaves the view, and its reads are then replayed.
 */
class Route {
  readonly #transaction: Transaction;
  readonly #attempt: Attempt;
  #usesView: boolean;
  #view: ReadView | undefined;
  #background: BackgroundRoute | undefined;

  constructor(transaction: Transaction, attempt: Attempt) {
    const { call: { options }, history } = this.#transaction = transaction;
    this.#attempt = attempt;
    this.#usesView = options.readOnly || (history.conflicts > 0 && !history.hasWritten);
  }

  readonly request = (statement: Bound): Promise<SqlResult> => {
    const attempt = this.#attempt;
    if (statement.kind !== "query" && statement.kind !== "savepoint") {
      if (attempt.call.options.readOnly) throw readOnlyError();
      this.#usesView = false;
      this.closeView();
    }
    const result = attempt.request(statement);
    if (!this.#usesView) this.#transaction.scheduler.notify(attempt);
    else if (attempt.isBackground) {
      (this.#background ??= new BackgroundRoute(this.#transaction.host, attempt)).notify();
    } else {
      try {
        this.#read(statement);
      } catch (error) {
        attempt.fail(error);
      }
    }
    return result;
  };

  closeView(): void {
    this.#background?.close();
    this.#view?.close();
    this.#view = undefined;
  }

  #read(statement: Bound): void {
    const { host } = this.#transaction;
    host.checkServing();
    let outcome = this.#outcomeOf(statement);
    if (outcome === undefined) {
      // A later state can replace a revoked view only if the earlier queries see no difference.
      this.closeView();
      this.#view = host.machine.view();
      this.#attempt.replayed(0, this.#attempt.steps.map((step) => this.#outcomeOf(step)!));
      if (this.#attempt.isSettled) return this.closeView();
      outcome = this.#outcomeOf(statement)!;
    }
    this.#attempt.respond([outcome]);
  }

  #outcomeOf(statement: Bound): Outcome | undefined {
    return statement.kind === "savepoint" ? NO_ROWS : this.#view?.run([statement])?.[0];
  }
}
