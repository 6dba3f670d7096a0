/**
 * Runs the queries of a read-only attempt on a worker thread.
 *
 * @module
 */

import { type BackgroundView, NO_ROWS, type Outcome } from "../sqlite_machine/mod.ts";
import type { Attempt } from "./attempt.ts";
import type { Bound } from "./binding.ts";
import type { Host } from "./host.ts";

/** Answers an attempt's requests from a background view, until it is closed. */
export class BackgroundRoute {
  readonly #host: Host;
  readonly #attempt: Attempt;
  #view: BackgroundView | undefined;
  #last = Promise.resolve();
  #isClosed = false;

  constructor(host: Host, attempt: Attempt) {
    this.#host = host;
    this.#attempt = attempt;
  }

  /** Called after each request. */
  notify(): void {
    this.#last = this.#last.then(() => this.#answer()).catch((error) => {
      if (!this.#isClosed) this.#attempt.fail(error);
    });
  }

  /** Leaves the unanswered requests to the scheduler. */
  close(): void {
    this.#isClosed = true;
    this.#view?.close();
  }

  async #answer(): Promise<void> {
    const attempt = this.#attempt;
    const requested = attempt.requested(Infinity);
    if (this.#isClosed || requested.length === 0) return;
    this.#host.checkServing();
    let outcomes = await this.#run(requested);
    while (outcomes === undefined && !this.#isClosed) {
      // A later state can replace a revoked view only if the earlier queries see no difference.
      this.#view = await this.#host.machine.viewInBackground();
      if (this.#isClosed) return this.#view.close();
      outcomes = await this.#run([...attempt.steps, ...requested]);
    }
    if (outcomes === undefined || this.#isClosed) return;
    attempt.replayed(0, outcomes.slice(0, -requested.length));
    if (!attempt.isSettled) attempt.respond(outcomes.slice(-requested.length));
  }

  async #run(statements: readonly Bound[]): Promise<Outcome[] | undefined> {
    const outcomes = await this.#view?.run(statements.filter(({ kind }) => kind === "query"));
    let next = 0;
    return outcomes && statements.map(({ kind }) => kind === "query" ? outcomes[next++] : NO_ROWS);
  }
}
