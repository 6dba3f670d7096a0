/**
 * Derives request rates and latencies from the members' cumulative histograms.
 *
 * @module
 */

import type { MemberReport } from "../member_reports.ts";

/** Cluster-wide rate and latency of reads or of writes. */
export interface Calls {
  readonly perSecond: number;
  /** Median latency in milliseconds. Like `p99`, undefined if there were no requests. */
  readonly median?: number;
  readonly p99?: number;
}

type Histogram = MemberReport["reads"];

/** A member's request counts between its last two reports. */
interface Interval {
  readonly report: MemberReport;
  readonly at: number;
  readonly seconds: number;
  readonly counts: Readonly<Record<"reads" | "writes", readonly number[]>>;
}

/** Computes rates from the difference between consecutive reports of each member. */
export class Meter {
  readonly #last = new Map<number, Interval>();
  readonly #clock: { now(): number };

  /** @param clock A monotonic clock in milliseconds. */
  constructor(clock: { now(): number } = performance) {
    this.#clock = clock;
  }

  /** Records the reports and returns the current read and write statistics. */
  read(reports: readonly { nodeId: number; ageMs: number; report?: MemberReport }[]) {
    const now = this.#clock.now();
    for (const { nodeId, ageMs, report } of reports) {
      if (report !== undefined) this.#add(nodeId, now - ageMs, report);
    }
    const recent = [...this.#last.values()].filter(({ at }) => now - at < 2500);
    const bounds = reports.find(({ report }) => report)?.report?.reads.bounds ?? [];
    return { reads: sum(recent, "reads", bounds), writes: sum(recent, "writes", bounds) };
  }

  #add(nodeId: number, at: number, report: MemberReport): void {
    const last = this.#last.get(nodeId);
    // Ignore a cached report that was already recorded.
    if (last !== undefined && at - last.at < 200) return;
    const isSame = last?.report.startedAt === report.startedAt;
    const seconds = isSame ? (at - last.at) / 1000 : Infinity;
    const since = (kind: "reads" | "writes"): number[] =>
      report[kind].counts.map((count, i) =>
        count - (isSame ? last.report[kind].counts[i]! : count)
      );
    const counts = { reads: since("reads"), writes: since("writes") };
    this.#last.set(nodeId, { report, at, seconds, counts });
  }
}

function sum(intervals: readonly Interval[], kind: "reads" | "writes", bounds: readonly number[]) {
  const perSecond = intervals.reduce(
    (rate, { counts, seconds }) => rate + total(counts[kind]) / seconds,
    0,
  );
  const counts = Array.from(
    { length: bounds.length + 1 },
    (_, i) => intervals.reduce((count, interval) => count + (interval.counts[kind][i] ?? 0), 0),
  );
  return {
    perSecond,
    median: quantile({ bounds, counts }, 0.5),
    p99: quantile({ bounds, counts }, 0.99),
  };
}

function total(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Estimates a latency quantile in milliseconds. `fraction` is 0.99 for p99. */
export function quantile({ bounds, counts }: Histogram, fraction: number): number | undefined {
  let left = total(counts) * fraction;
  if (left === 0) return undefined;
  for (const [i, count] of counts.entries()) {
    const [from, to] = [bounds[i - 1] ?? 0, bounds[i] ?? bounds.at(-1)!];
    if (count >= left) return 1000 * (from + (to - from) * left / count);
    left -= count;
  }
  return undefined;
}
