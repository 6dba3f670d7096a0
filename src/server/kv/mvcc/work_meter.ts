/**
 * Measures the rows and bytes that a read or an apply visits, so that it can yield the event loop
 * after a bounded amount of work.
 *
 * The measurement depends on caches and purge progress, which differ between members. It may decide
 * when a command yields, but never the command's outcome.
 *
 * @module
 */

/** Fixed cost of visiting a row, as the number of bytes that take about as long to process. */
export const ROW_BYTES = 1024;

/** Pause between steps. Not 0, because Deno rarely polls sockets while immediates are pending. */
export const STEP_PAUSE_MS = 1;

/** Work done in the current step. Steps never overlap, so one meter serves a whole database. */
export class WorkMeter {
  /** Work per step: key and value bytes, plus {@linkcode ROW_BYTES} per row. */
  readonly stepBytes: number;
  #bytes = 0;

  constructor(stepBytes: number = Infinity) {
    this.stepBytes = stepBytes;
  }

  /** Whether the current step has used its budget and should yield. */
  get isSpent(): boolean {
    return this.#bytes >= this.stepBytes;
  }

  /** Starts a step with a full budget. */
  startStep(): void {
    this.#bytes = 0;
  }

  /** Records a visit to `rows` rows with a total of `bytes` in keys and values. */
  add(rows: number, bytes = 0): void {
    this.#bytes += rows * ROW_BYTES + bytes;
  }
}
