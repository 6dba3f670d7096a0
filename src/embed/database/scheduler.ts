/**
 * Decides when the attempts of one member run. It repeats three steps: wait for the member's turn,
 * run a round, and wait for the verdicts on the round's entries. Nothing here affects a verdict.
 *
 * No transaction starves, because one that keeps conflicting gets more protection:
 *
 * 1. After a conflict, members take turns, and the oldest transaction of a round runs first.
 * 2. If its function waits, it then runs alone, and the turn waits for it. The log does not.
 * 3. If it loses against statements and batches, they wait for one round, which waits for no function.
 *
 * @module
 */

import { inRootContext, StoppedError } from "../../node/mod.ts";
import type { TurnNotice } from "../sqlite_machine/mod.ts";
import type { Attempt } from "./attempt.ts";
import { areBuildsMixed } from "./builds.ts";
import { speculationError } from "./errors.ts";
import { delay, type Host } from "./host.ts";
import type { Proposer } from "./proposer.ts";
import { RoundRunner, SLICE_MS } from "./round.ts";
import { ORDINARY_TURN, type Turn, TURN_MS, type Turns } from "./turns.ts";

/** Conflicts after which a function that waits runs alone. */
const CONFLICTS_BEFORE_ALONE = 2;
/** Conflicts in `apply` after which statements and batches wait for a transaction. */
const REJECTIONS_BEFORE_EXCLUSIVE = 3;
/** Bounds on the time for which a turn waits for a function. */
const [HOLD_MS_MIN, HOLD_MS_MAX] = [20, 5_000];
/** Time that a commit gets beyond its call's deadline, which would leave its outcome unknown. */
const COMMIT_MS_MIN = 1_000;

/** Runs and commits the attempts of one member. */
export class Scheduler {
  readonly #host: Host;
  readonly #proposer: Proposer;
  readonly #turns: Turns;
  readonly #runner: RoundRunner;
  /** The attempts that may have work for a round. */
  readonly #queue = new Set<Attempt>();
  /** The attempt that the current turn is waiting for. */
  #held: { readonly attempt: Attempt; readonly wake: () => void } | undefined;
  #isRunning = false;
  #isClosed = false;

  constructor(host: Host, proposer: Proposer, turns: Turns) {
    this.#host = host;
    this.#proposer = proposer;
    this.#turns = turns;
    this.#runner = new RoundRunner(host);
  }

  /** Schedules an attempt that has made a request, ended or failed. */
  notify(attempt: Attempt): void {
    if (this.#isClosed && attempt.state !== "proposed") attempt.fail(new StoppedError(false));
    if (this.#held?.attempt === attempt) this.#held.wake();
    if (attempt.isSettled && !this.#runner.holds(attempt)) return;
    this.#queue.add(attempt);
    if (this.#isRunning) return;
    this.#isRunning = true;
    void inRootContext(() => this.#run());
  }

  close(): void {
    this.#isClosed = true;
    for (const attempt of this.#ready()) attempt.fail(new StoppedError(false));
    this.#held?.wake();
  }

  async #run(): Promise<void> {
    let isReachable: boolean;
    do {
      // The callers of the last round start their next transactions meanwhile, and share a round.
      await delay(this.#host.clock, 0);
      isReachable = await this.#round(await this.#awaitTurn());
    } while (this.#ready().length > 0 || (isReachable && this.#turns.own !== undefined));
    this.#isRunning = false;
  }

  /** Returns the attempts that have work, in the order in which they should run. */
  #ready(): Attempt[] {
    for (const attempt of this.#queue) if (!hasWork(attempt)) this.#queue.delete(attempt);
    // A validation needs a state without uncommitted writes, so it cannot follow a commit.
    const rank = (attempt: Attempt) => attempt.state === "validating" ? 0 : 1;
    return [...this.#queue]
      .sort((a, b) => rank(a) - rank(b) || a.history.startedAt - b.history.startedAt);
  }

  /** Returns the turn that the waiting attempts need because of their conflicts, if any. */
  #neededTurn(): Turn | undefined {
    const oldest = this.#ready().find((attempt) => runsAlone(attempt) || isLosing(attempt));
    if (oldest === undefined) return undefined;
    if (isLosing(oldest)) return { requestMs: TURN_MS, isExclusive: true };
    return { requestMs: TURN_MS + holdMsOf(oldest), isExclusive: false };
  }

  /** Waits until no other member has a turn. Returns this member's, if it has one. */
  async #awaitTurn(): Promise<Turn | undefined> {
    const turns = this.#turns;
    let hasAsked = false;
    while (this.#ready().length > 0) {
      const { own, current } = turns;
      const wanted = this.#neededTurn() ?? (current && !own ? ORDINARY_TURN : undefined);
      // Members that always queue would keep taking turns after their conflicts have ended.
      const mayAsk = wanted !== ORDINARY_TURN || turns.mayQueue;
      if (wanted !== undefined && !covers(own, wanted) && mayAsk && !hasAsked) {
        hasAsked = true;
        await this.#proposer.announce({ turn: this.#notice(false, wanted) });
      } else if (current !== own) await turns.changed();
      else {
        // Writes that were sent before their members saw this turn would conflict with it.
        if (own?.isExclusive) await this.#proposer.announce({});
        break;
      }
    }
    return turns.own;
  }

  /** Runs and commits a round. Returns false if a turn could not be ended. */
  async #round(turn: Turn | undefined): Promise<boolean> {
    const { clock } = this.#host;
    const ready = this.#ready();
    const first = ready.find((attempt) => attempt.state !== "validating");
    const mayHold = turn !== undefined && !turn.isExclusive;
    let endsAt = clock.now() + SLICE_MS;
    let finished = { chain: [] as Attempt[], base: "" };
    try {
      for (const attempt of ready) {
        if (!hasWork(attempt) || !this.#runner.accepts(attempt)) continue;
        if (attempt !== first && runsAlone(attempt)) continue;
        await this.#runner.run(attempt);
        if (attempt === first && mayHold && attempt.isWaiting) {
          await this.#hold(attempt);
          endsAt = clock.now() + SLICE_MS;
        }
        if (clock.now() > endsAt) break;
      }
      finished = await this.#runner.finish();
    } catch (cause) {
      const error = speculationError(cause);
      await this.#runner.abandon(error);
      for (const attempt of ready) attempt.fail(error);
    }
    const end = turn && this.#notice(true, this.#neededTurn());
    if (finished.chain.length === 0) return !end || await this.#proposer.announce({ turn: end });
    await this.#commit(finished.chain, finished.base, end);
    return true;
  }

  /** Keeps the turn while the first function of a round waits, for a limited time. */
  async #hold(attempt: Attempt): Promise<void> {
    let isOver = false;
    const cancel = this.#host.clock.after(holdMsOf(attempt), () => {
      isOver = true;
      this.#held?.wake();
    });
    const mustWait = () => attempt.isWaiting && !isOver && !this.#isClosed;
    try {
      while (mustWait()) {
        await this.#runner.finish();
        if (mustWait()) await new Promise<void>((wake) => this.#held = { attempt, wake });
        if (hasWork(attempt)) await this.#runner.run(attempt);
      }
    } finally {
      this.#held = undefined;
      cancel();
    }
  }

  /** Proposes a chain of attempts, and waits for their verdicts. */
  async #commit(chain: Attempt[], base: string, end: TurnNotice | undefined): Promise<void> {
    const deadlineMin = this.#host.clock.now() + COMMIT_MS_MIN;
    const isMixed = areBuildsMixed(this.#host);
    await Promise.all(chain.map((attempt, at) => {
      const { context, steps: statements, call: { options, deadline } } = attempt;
      const follows = isMixed ? chain[at - 1]?.context.id ?? base : undefined;
      const turn = (at === chain.length - 1 && end) || this.#notice(false, undefined);
      return this.#proposer.propose(
        { ...context, kind: "transaction", statements, follows, turn },
        { options, deadline: Math.max(deadline, deadlineMin) },
      ).then((verdict) => attempt.judged(verdict), (error) => attempt.fail(error));
    }));
  }

  #notice(ends: boolean, request: Turn | undefined): TurnNotice {
    const { requestMs = 0, isExclusive = false } = request ?? {};
    return { member: this.#host.node.nodeId, ends, requestMs, isExclusive };
  }
}

function hasWork({ state, isWaiting }: Attempt): boolean {
  return state !== "settled" && state !== "proposed" && !isWaiting;
}

/** Returns whether an attempt may start only as the first of a turn, which then waits for it. */
function runsAlone({ history, steps, state }: Attempt): boolean {
  if (state !== "running" || steps.length > 0) return false;
  return history.hasWaited && history.conflicts >= CONFLICTS_BEFORE_ALONE;
}

/** Returns whether an attempt needs a round during which statements and batches wait. */
function isLosing(attempt: Attempt): boolean {
  const { rejections, hasWaited, conflicts } = attempt.history;
  // A function that waits may instead be losing against other transactions, so it tries both.
  return rejections >= REJECTIONS_BEFORE_EXCLUSIVE && (!hasWaited || conflicts % 2 === 1);
}

/** Returns how long a turn waits for a function: with a margin, as long as it has waited before. */
function holdMsOf({ history }: Attempt): number {
  if (history.conflicts < CONFLICTS_BEFORE_ALONE) return HOLD_MS_MIN;
  return Math.min(HOLD_MS_MAX, HOLD_MS_MIN + Math.ceil(2 * history.waitMs));
}

function covers(own: Turn | undefined, wanted: Turn): boolean {
  return own?.isExclusive === wanted.isExclusive && own.requestMs >= wanted.requestMs;
}
