/**
 * Reads that take longer share the event loop with everything else. Each is read in pieces; between
 * them others are served, heartbeats go out, and the store is written. Short reads, which are most,
 * are answered at once.
 *
 * @module
 */

import { setImmediate, setTimeout } from "node:timers";
import type { Call } from "../../grpc/mod.ts";
import type { Reading } from "../../kv/mod.ts";

/** For how long pieces are read in one tick of the event loop, in milliseconds. */
const TICK_MS = 3;

/** The longest rest between two such ticks, in milliseconds. */
const REST_MS_MAX = 50;

/** Reads that begin at once in a tick though they do not end at once; further ones wait for the next. */
const BEGUN_PER_TICK_MAX = 2;

/** Long reads that go on side by side. Further ones wait, so that few responses are in memory. */
export const LONG_READS_MAX = 4;

/** A read and who waits for it. */
interface Waiting {
  readonly reading: Reading<unknown>;
  readonly call: ReadingCall;
  readonly settle: (error: unknown, result?: unknown) => void;
  /** As of `Date.now()`. */
  readonly deadline: number;
  readonly isSingle: boolean;
}

/** What is asked of the call that a read is for. */
export type ReadingCall = Pick<Call, "isOver" | "whenRoom">;

/** A read took longer than its caller waits. */
export class ReadTimeout extends Error {}

/** The reads of one server. */
export class ReadScheduler {
  /** Those that have not begun. */
  readonly #new: Waiting[] = [];
  /** Those that have, and wait to be long ones. */
  readonly #begun: Waiting[] = [];
  /** Those that go on in turn. */
  readonly #long: Waiting[] = [];
  #next = 0;
  #begunInTick = 0;
  #isTickDue = false;

  /**
   * Reads, and settles with the result or with what was thrown.
   *
   * @param deadline until when the caller waits, as of `Date.now()`.
   * @param isSingle whether it is about one key at most: it never waits for longer ones.
   */
  read<Result>(
    reading: Reading<Result>,
    call: ReadingCall,
    deadline: number,
    isSingle: boolean,
    settle: (error: unknown, result?: Result) => void,
  ): void {
    const waiting = { reading, call, deadline, isSingle, settle: settle as Waiting["settle"] };
    // Short responses add up as well, where a client takes none of them.
    call.whenRoom(() => this.#begin(waiting));
  }

  #begin(waiting: Waiting): void {
    if (this.#begunInTick === BEGUN_PER_TICK_MAX && !waiting.isSingle) this.#new.push(waiting);
    else if (isSettled(waiting)) return;
    else {
      this.#begun.push(waiting);
      this.#begunInTick++;
    }
    this.#requestTick();
  }

  /** @param restMs for how long others have the event loop before, in milliseconds. */
  #requestTick(restMs = 0): void {
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    if (restMs < 1) setImmediate(() => this.#tick());
    else setTimeout(() => this.#tick(), restMs);
  }

  #tick(): void {
    this.#isTickDue = false;
    this.#begunInTick = 0;
    const start = performance.now();
    const end = start + TICK_MS;
    do {
      const first = this.#new.shift();
      if (first !== undefined && !isSettled(first)) this.#begun.push(first);
      if (this.#long.length < LONG_READS_MAX) this.#admitOne();
      this.#goOnWithOne();
    } while (performance.now() < end && this.#isBusy);
    // Half of the time is for others. Where the processor is scarce, both halves get longer.
    if (this.#isBusy) this.#requestTick(Math.min(performance.now() - start, REST_MS_MAX));
  }

  get #isBusy(): boolean {
    return this.#new.length + this.#begun.length + this.#long.length > 0;
  }

  /** Lets a read go on, unless its client has too many responses to take: it is asked again then. */
  #admitOne(): void {
    const waiting = this.#begun.shift();
    if (waiting === undefined) return;
    let isAskedNow = true;
    waiting.call.whenRoom(() => {
      if (isAskedNow) this.#long.push(waiting);
      else {
        this.#begun.push(waiting);
        this.#requestTick();
      }
    });
    isAskedNow = false;
  }

  #goOnWithOne(): void {
    if (this.#long.length === 0) return;
    this.#next = (this.#next + 1) % this.#long.length;
    if (isSettled(this.#long[this.#next])) this.#long.splice(this.#next, 1);
  }
}

/** Reads a piece. Returns whether nothing is left to do: it was the last, or nobody waits any more. */
function isSettled({ reading, call, settle, deadline }: Waiting): boolean {
  if (call.isOver) {
    reading.return(undefined);
    return true;
  }
  let piece: IteratorResult<undefined, unknown>;
  try {
    piece = reading.next();
    if (piece.done !== true && Date.now() > deadline) {
      reading.return(undefined);
      throw new ReadTimeout();
    }
  } catch (error) {
    settle(error);
    return true;
  }
  if (piece.done === true) settle(null, piece.value);
  return piece.done === true;
}
