/**
 * Measures event loop delay.
 *
 * @module
 */

/** Samples event loop delay with a 1 ms timer. */
export class LoopProbe {
  #delays: number[] = [];
  #running = true;

  constructor() {
    let last = performance.now();
    const tick = (): void => {
      const now = performance.now();
      this.#delays.push(Math.max(0, now - last - 1));
      last = now;
      if (this.#running) setTimeout(tick, 1);
    };
    setTimeout(tick, 1);
  }

  /** Returns the delays since the last call, in ascending order. */
  take(): number[] {
    const delays = this.#delays.sort((a, b) => a - b);
    this.#delays = [];
    return delays;
  }

  stop(): void {
    this.#running = false;
  }
}

export function quantile(sorted: readonly number[], part: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? NaN;
}

export function describe(sorted: readonly number[]): string {
  const [p50, p99, p999] = [0.5, 0.99, 0.999].map((part) => quantile(sorted, part).toFixed(2));
  return `p50 ${p50} ms, p99 ${p99} ms, p99.9 ${p999} ms, max ${quantile(sorted, 1).toFixed(2)} ms`;
}
