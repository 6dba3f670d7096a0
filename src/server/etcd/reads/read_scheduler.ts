/**
 * Cooperative scheduling of long reads. They run in chunks, so that other requests, heartbeats and
 * writes can use the event loop in between. Short reads complete immediately.
 *
 * @module
 */

import { setImmediate, setTimeout } from "node:timers";
import { abortable } from "../../../api/internal_client.ts";
import type { Call } from "../../client_port/mod.ts";
import type { IncrementalRead } from "../../kv/mod.ts";

/** Time budget for reading chunks in one event loop tick. */
const TICK_MS = 3;

/** Maximum pause between two ticks of the read scheduler. */
const PAUSE_MS_MAX = 50;

/**
 * Time after which the scheduler pauses for a millisecond although no call is waiting. Deno rarely
 * polls sockets while immediates are pending, so new calls and peer messages would go unnoticed.
 */
const UNPAUSED_MS_MAX = 10;

/** Maximum number of multi-chunk reads started immediately per tick. Further reads are queued. */
const BEGUN_PER_TICK_MAX = 2;

/** Maximum number of concurrent long reads, which bounds the memory of partial responses. */
export const LONG_READS_MAX = 4;

/** A scheduled read and the call that waits for it. */
interface ScheduledRead {
  reading: IncrementalRead<unknown>;
  /** Creates the read again, if it can start over. */
  readonly restart?: () => IncrementalRead<unknown>;
  readonly call: ReadingCall;
  readonly settle: (error: unknown, result?: unknown) => void;
  /** Deadline on the `Date.now()` clock. */
  readonly deadline: number;
  readonly isSingle: boolean;
}

/** The cancellation and backpressure state of the call that requested a read. */
export type ReadingCall = Pick<Call, "isOver" | "whenCapacity"> & {
  readonly signal?: AbortSignal;
};

/** Thrown when a read exceeds its deadline. */
export class ReadTimeout extends Error {}

/** Interleaves the reads of one server. */
export class ReadScheduler {
  /** Reads that have not started. */
  readonly #new: ScheduledRead[] = [];
  /** Reads that wait for a long-read slot. */
  readonly #begun: ScheduledRead[] = [];
  /** Long reads that run round-robin. */
  readonly #long: ScheduledRead[] = [];
  #next = 0;
  #begunInTick = 0;
  #isTickDue = false;
  /** Time spent in ticks since the last pause. */
  #unpausedMs = 0;
  readonly #isContended: () => boolean;

  /** @param isContended whether other calls are in progress and need the event loop. */
  constructor(isContended: () => boolean) {
    this.#isContended = isContended;
  }

  /**
   * Runs a read and passes its result or error to `settle`.
   *
   * @param reading the read, or a function that creates it. With a function, a read that has to wait
   * discards its first chunk and starts over later, so that waiting reads hold no memory.
   * @param deadline a time on the `Date.now()` clock.
   * @param isSingle whether the read covers at most one key. Such reads bypass the queue.
   */
  read<Result>(
    reading: IncrementalRead<Result> | (() => IncrementalRead<Result>),
    call: ReadingCall,
    deadline: number,
    isSingle: boolean,
    settle: (error: unknown, result?: Result) => void,
  ): void {
    const waiting = {
      reading: typeof reading === "function" ? reading() : reading,
      restart: typeof reading === "function" ? reading : undefined,
      call,
      deadline,
      isSingle,
      settle: settle as ScheduledRead["settle"],
    };
    // Backpressure applies to short reads too, because unread responses accumulate.
    call.whenCapacity(() => this.#begin(waiting), true);
  }

  /**
   * Runs a long read for a streamed response. Nothing is read until the call has capacity and a
   * slot. If the call ends first, rejects with the reason of its signal, or else never settles.
   */
  run<Result>(reading: IncrementalRead<Result>, call: ReadingCall): Promise<Result> {
    const done = new Promise<Result>((resolve, reject) => {
      const settle: ScheduledRead["settle"] = (error, result) => {
        if (error === null) resolve(result as Result);
        else reject(error);
      };
      this.#begun.push({ reading, call, settle, deadline: Infinity, isSingle: false });
      this.#requestTick();
    });
    return abortable(done, call.signal, () => call.signal!.reason);
  }

  /** Reads a single chunk; see {@linkcode run}. */
  step<Result>(read: () => Result, call: ReadingCall): Promise<Result> {
    // deno-lint-ignore require-yield
    function* reading(): IncrementalRead<Result> {
      return read();
    }
    return this.run(reading(), call);
  }

  /** Pulls each chunk in a separate {@linkcode step}, so a slow consumer occupies no slot. */
  paced<Chunk>(chunks: Iterator<Chunk>, call: ReadingCall): AsyncIterable<Chunk> {
    const next = () => this.step(() => chunks.next(), call);
    return { [Symbol.asyncIterator]: () => ({ next }) };
  }

  #begin(waiting: ScheduledRead): void {
    if (this.#begunInTick === BEGUN_PER_TICK_MAX && !waiting.isSingle) this.#new.push(waiting);
    else if (readChunk(waiting)) return;
    else {
      this.#awaitSlot(waiting);
      this.#begunInTick++;
    }
    this.#requestTick();
  }

  #awaitSlot(waiting: ScheduledRead): void {
    if (this.#begun.push(waiting) > LONG_READS_MAX) discardProgress(waiting);
  }

  /** Schedules the next tick, after leaving the event loop to other work for `pauseMs`. */
  #requestTick(pauseMs = 0): void {
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    if (pauseMs < 1) setImmediate(() => this.#tick());
    else setTimeout(() => this.#tick(), pauseMs);
  }

  #tick(): void {
    this.#isTickDue = false;
    this.#begunInTick = 0;
    const start = performance.now();
    const end = start + TICK_MS;
    do {
      this.#startOne();
      if (this.#long.length < LONG_READS_MAX) this.#admitOne();
      this.#advanceNext();
    } while (performance.now() < end && this.#isBusy);
    if (this.#isBusy) this.#requestTick(this.#pauseAfter(performance.now() - start));
  }

  /** Returns the pause after a tick. While other calls wait, long reads use half of the time. */
  #pauseAfter(tickMs: number): number {
    this.#unpausedMs += tickMs;
    const isContended = this.#isContended();
    if (!isContended && this.#unpausedMs < UNPAUSED_MS_MAX) return 0;
    this.#unpausedMs = 0;
    return isContended ? Math.min(tickMs, PAUSE_MS_MAX) : 1;
  }

  get #isBusy(): boolean {
    return this.#new.length + this.#begun.length + this.#long.length > 0;
  }

  /** Starts the next queued read. Other responses may have used up its capacity in the meantime. */
  #startOne(): void {
    const waiting = this.#new.shift();
    let isSynchronous = true;
    waiting?.call.whenCapacity(() => {
      if (!isSynchronous) this.#begin(waiting);
      else if (!readChunk(waiting)) this.#awaitSlot(waiting);
    }, true);
    isSynchronous = false;
  }

  /** Gives the next waiting read a slot. Under backpressure, requeues it once the call drains. */
  #admitOne(): void {
    const waiting = this.#begun.shift();
    if (waiting === undefined) return;
    let isSynchronous = true;
    waiting.call.whenCapacity(() => {
      if (isSynchronous) this.#long.push(waiting);
      else {
        this.#begun.push(waiting);
        this.#requestTick();
      }
    });
    isSynchronous = false;
    if (this.#long.at(-1) !== waiting) discardProgress(waiting);
  }

  #advanceNext(): void {
    if (this.#long.length === 0) return;
    this.#next = (this.#next + 1) % this.#long.length;
    if (readChunk(this.#long[this.#next])) this.#long.splice(this.#next, 1);
  }
}

function discardProgress(read: ScheduledRead): void {
  if (read.restart === undefined) return;
  read.reading.return(undefined);
  read.reading = read.restart();
}

/** Reads one chunk. Returns true if the read has completed, failed or been cancelled. */
function readChunk({ reading, call, settle, deadline }: ScheduledRead): boolean {
  if (call.isOver) {
    reading.return(undefined);
    return true;
  }
  let chunk: IteratorResult<undefined, unknown>;
  try {
    chunk = reading.next();
    if (chunk.done !== true && Date.now() > deadline) {
      reading.return(undefined);
      throw new ReadTimeout();
    }
  } catch (error) {
    settle(error);
    return true;
  }
  if (chunk.done === true) settle(null, chunk.value);
  return chunk.done === true;
}
