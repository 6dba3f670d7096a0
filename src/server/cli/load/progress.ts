/**
 * Progress output of `flaredb load`: percentage, write rate and estimated time remaining.
 *
 * @module
 */

import type { LoadState } from "./batch_writer.ts";

/** Formats load progress, computing the write rate over a sliding window. */
export class LoadProgress {
  readonly #totalBytes: number | undefined;
  readonly #startMs: number;
  /** Progress samples covering the last `WINDOW_MS`, oldest first. */
  #samples: { readonly atMs: number; readonly acknowledged: number }[];

  /** @param totalBytes Input size, if known. */
  constructor(totalBytes: number | undefined, startMs: number) {
    this.#totalBytes = totalBytes;
    this.#startMs = startMs;
    this.#samples = [{ atMs: startMs, acknowledged: 0 }];
  }

  /** Records a sample and returns the current progress line. */
  line(state: LoadState, nowMs: number): string {
    this.#samples.push({ atMs: nowMs, acknowledged: state.acknowledged });
    while (this.#samples.length > 2 && this.#samples[1].atMs <= nowMs - WINDOW_MS) {
      this.#samples.shift();
    }
    const oldest = this.#samples[0];
    const rate = perSecond(state.acknowledged - oldest.acknowledged, nowMs - oldest.atMs);
    const parts = [`${count(state.acknowledged)} keys`, `${count(rate)} keys/s`];
    const share = this.#share(state);
    if (share !== undefined) {
      parts.unshift(`${Math.floor(share * 100)} %`);
      if (share > 0) {
        parts.push(`${duration(((nowMs - this.#startMs) / share) * (1 - share))} left`);
      }
    }
    if (state.retried > 0) parts.push(`${count(state.retried)} retries`);
    if (state.failed > 0) parts.push(`${count(state.failed)} failed`);
    return parts.join(", ");
  }

  /** Returns the summary line of a finished load. */
  summary(state: LoadState, nowMs: number): string {
    const tookMs = nowMs - this.#startMs;
    const rate = perSecond(state.acknowledged, tookMs);
    return `${count(state.acknowledged)} keys acknowledged in ${duration(tookMs)} ` +
      `(${count(rate)} keys/s), ${count(state.retried)} retries, ${count(state.failed)} failed`;
  }

  #share(state: LoadState): number | undefined {
    if (this.#totalBytes === undefined || this.#totalBytes === 0) return undefined;
    return Math.min(1, state.inputBytes / this.#totalBytes);
  }
}

const WINDOW_MS = 5_000;

function perSecond(amount: number, ms: number): number {
  return ms <= 0 ? 0 : Math.round((amount * 1000) / ms);
}

/** Formats an integer with thousands separators. */
export function count(value: number): string {
  return value.toLocaleString("en-US");
}

/** Formats a duration: `0.4 s`, `12 s`, `3 min 20 s`, `2 h 5 min`. */
export function duration(ms: number): string {
  if (ms < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
}
