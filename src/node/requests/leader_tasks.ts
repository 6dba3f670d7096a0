/**
 * Runs application tasks while the local replica leads its region. See `Node.whileLeader`.
 *
 * @module
 */

import process from "node:process";
import { errorMessage } from "../../base/error_message.ts";
import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import { applyOptionTable, ConfigError, type Logger } from "../../raft/mod.ts";
import { inRootContext } from "../common/async_context.ts";
import type { Clock } from "../contract/clock.ts";
import { CancelledError, StoppedError, UnknownRegionError } from "../contract/errors.ts";
import {
  LEADER_TASK_OPTIONS,
  type Leadership,
  type LeaderTask,
  type LeaderTaskOptions,
} from "../contract/leader_task.ts";
import type { MemberNames } from "../common/member_names.ts";

type Work = (leadership: Leadership) => unknown;

/** The leader tasks of a node. */
export class LeaderTasks {
  readonly #clock: Clock;
  readonly #names: MemberNames;
  readonly #logger: Logger | undefined;
  /** All tasks, including stopped ones whose last run has not ended. */
  readonly #runners = new Set<Runner>();
  readonly #byRegion = new Map<number, Set<Runner>>();
  #isStopped = false;

  /** @param logger The application's logger. Without one, failures become process warnings. */
  constructor(clock: Clock, names: MemberNames, logger: Logger | undefined) {
    this.#clock = clock;
    this.#names = names;
    this.#logger = logger;
  }

  /** After `stop`, whether a run may still be in progress. */
  get isRunning(): boolean {
    return this.#runners.size > 0;
  }

  /** Registers a task. `term` is the region's current `Peer.establishedTerm`. */
  add(work: Work, options: LeaderTaskOptions, regionId: number, term: number): LeaderTask {
    const { onError } = options;
    if (typeof work !== "function") {
      throw new ConfigError(`task must be a function: current value is ${String(work)}`);
    }
    const { retryMs } = applyOptionTable(options, LEADER_TASK_OPTIONS);
    if (this.#isStopped) return { stop: () => Promise.resolve() };
    const report = (error: unknown, term: number): void => {
      const failed = `a leader task${this.#names.ofRegion(regionId)} failed in term ${term}`;
      if (onError === undefined) return this.#report(failed, error);
      new Promise((resolve) => resolve(onError(error)))
        .catch((thrown) => this.#report(`${failed}, and onError threw`, thrown));
    };
    const runner = new Runner({ work, clock: this.#clock, retryMs, onError: report });
    runner.setTerm(term);
    this.#runners.add(runner);
    this.#byRegion.set(regionId, (this.#byRegion.get(regionId) ?? new Set<Runner>()).add(runner));
    return { stop: () => this.#remove(runner, regionId) };
  }

  /** Stops the tasks of a destroyed region. */
  release(regionId: number): void {
    for (const runner of this.#byRegion.get(regionId) ?? []) void this.#remove(runner, regionId);
  }

  async #remove(runner: Runner, regionId: number): Promise<void> {
    const runners = this.#byRegion.get(regionId);
    if (runners?.delete(runner) && runners.size === 0) this.#byRegion.delete(regionId);
    runner.setTerm(0);
    await runner.running;
    this.#runners.delete(runner);
  }

  /** Starts or aborts the tasks of a region, given its `Peer.establishedTerm`. */
  update(peer: { readonly regionId: number; readonly establishedTerm: number }): void {
    const runners = this.#byRegion.get(peer.regionId);
    if (runners === undefined) return;
    for (const runner of runners) runner.setTerm(peer.establishedTerm);
  }

  /** Aborts all runs and prevents new ones. */
  stop(): void {
    this.#isStopped = true;
    for (const regionId of this.#byRegion.keys()) this.release(regionId);
  }

  /** Waits up to `timeoutMs` for the runs in progress. Returns whether they have all ended. */
  drain(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#clock.after(Math.min(timeoutMs, LONGEST_TIMER_MS), () => resolve(false));
      void Promise.all([...this.#runners].map(({ running }) => running)).then(() => {
        cancel();
        resolve(true);
      });
    });
  }

  #report(failed: string, error: unknown): void {
    const message = errorMessage(error);
    if (this.#logger === undefined) process.emitWarning(`${failed}: ${message}`, "FlareDBWarning");
    else this.#logger.error(`${failed}: ${message}`);
  }
}

/** Dependencies of a `Runner`. */
interface RunnerDeps {
  readonly work: Work;
  readonly clock: Clock;
  readonly retryMs: number;
  readonly onError: (error: unknown, term: number) => void;
}

/** Runs one task, at most one run at a time. */
class Runner {
  /** Resolves when the latest run has ended. The next run waits for it. */
  running: Promise<void> = Promise.resolve();
  readonly #deps: RunnerDeps;
  /** The term in which the task should run, or 0. */
  #term = 0;
  #controller: AbortController | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(deps: RunnerDeps) {
    this.#deps = deps;
  }

  setTerm(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#cancelRetry?.();
    inRootContext(() => this.#controller?.abort());
    // An abort listener may have stopped the task, so testing `term` instead could restart it.
    if (this.#term !== 0) this.#start(term);
  }

  /** Starts a run outside the node's event loop, and after `whileLeader` has returned. */
  #start(term: number): void {
    const controller = this.#controller = new AbortController();
    this.running = inRootContext(() => this.running.then(() => this.#run(controller, term)));
  }

  async #run(controller: AbortController, term: number): Promise<void> {
    const { work, clock, retryMs, onError } = this.#deps;
    const { signal } = controller;
    if (signal.aborted) return;
    try {
      await work({ signal, term });
    } catch (error) {
      if (signal.aborted && isCancellation(error)) return;
      if (!signal.aborted) {
        this.#cancelRetry = clock.after(retryMs, () => this.#start(term));
        // Cancel what the failed run has left behind, so that it cannot overlap with the retry.
        controller.abort();
      }
      onError(error, term);
    }
  }
}

/** Whether an error is the expected result of an abort, a shutdown or a region's end. */
function isCancellation(error: unknown): boolean {
  return error instanceof CancelledError || error instanceof StoppedError ||
    error instanceof UnknownRegionError ||
    (error as { name?: unknown } | null | undefined)?.name === "AbortError";
}
