/**
 * A latency histogram with fixed buckets, for p50 and p99.
 *
 * @module
 */

/** Default bucket bounds in seconds: doubling from 1 ms, as in etcd. */
const BOUNDS: readonly number[] = Array.from({ length: 14 }, (_, i) => 2 ** i / 1000);

/** Number of recent samples used for `latestMedian`. */
const RECENT_SAMPLES = 100;

/** A histogram of durations. */
export class Histogram {
  /** Upper bounds of the buckets, in seconds. One additional bucket is unbounded. */
  readonly bounds: readonly number[];
  /** Number of samples in each bucket. */
  readonly counts: readonly number[];
  readonly #counts: number[];
  readonly #latest: number[] = [];
  #next = 0;
  #sum = 0;

  /** Creates an empty histogram. */
  constructor(bounds: readonly number[] = BOUNDS) {
    this.bounds = bounds;
    this.counts = this.#counts = new Array(bounds.length + 1).fill(0);
  }

  /** Sum of all samples, in seconds. */
  get sum(): number {
    return this.#sum;
  }

  /**
   * Median of the last 100 samples in seconds; undefined until there are 100. Unlike the overall
   * mean, it reveals a slowdown quickly and ignores outliers.
   */
  get latestMedian(): number | undefined {
    if (this.#latest.length < RECENT_SAMPLES) return undefined;
    return this.#latest.toSorted((a, b) => a - b)[RECENT_SAMPLES / 2];
  }

  /** Records a duration in seconds. */
  observe(seconds: number): void {
    this.#latest[this.#next] = seconds;
    this.#next = (this.#next + 1) % RECENT_SAMPLES;
    const bucket = this.bounds.findIndex((bound) => seconds <= bound);
    this.#counts[bucket < 0 ? this.bounds.length : bucket]!++;
    this.#sum += seconds;
  }
}
