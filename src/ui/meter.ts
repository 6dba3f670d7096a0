/**
 * Calls a second and how long they take, from what the members have counted since they began.
 *
 * @module
 */

import type { MemberReport } from "../cli/start/member_reports.ts";

/** The calls of one kind, of all members together. */
export interface Calls {
  readonly perSecond: number;
  /** The median and the 99th percentile of their duration, in milliseconds; undefined without calls. */
  readonly median?: number;
  readonly p99?: number;
}

/** Durations, counted in ranges. */
type Counted = MemberReport["reads"];

/** The calls of a member between its last two reports. */
interface Interval {
  readonly report: MemberReport;
  readonly at: number;
  readonly seconds: number;
  readonly counts: Readonly<Record<"reads" | "writes", readonly number[]>>;
}

/** Compares each report of a member with the one before. */
export class Meter {
  readonly #last = new Map<number, Interval>();

  /** The newest figures. */
  read(reports: readonly { nodeId: number; ageMs: number; report?: MemberReport }[]) {
    const now = performance.now();
    for (const { nodeId, ageMs, report } of reports) {
      if (report !== undefined) this.#add(nodeId, now - ageMs, report);
    }
    const recent = [...this.#last.values()].filter(({ at }) => now - at < 2500);
    const bounds = reports.find(({ report }) => report)?.report?.reads.bounds ?? [];
    return { reads: sum(recent, "reads", bounds), writes: sum(recent, "writes", bounds) };
  }

  #add(nodeId: number, at: number, report: MemberReport): void {
    const last = this.#last.get(nodeId);
    // The same report again, a little older.
    if (last !== undefined && at - last.at < 200) return;
    const isSame = last?.report.startedAt === report.startedAt;
    const seconds = isSame ? (at - last.at) / 1000 : Infinity;
    const since = (kind: "reads" | "writes"): number[] =>
      report[kind].counts.map((many, i) => many - (isSame ? last.report[kind].counts[i]! : many));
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
    (_, i) => intervals.reduce((many, one) => many + (one.counts[kind][i] ?? 0), 0),
  );
  return {
    perSecond,
    median: quantile({ bounds, counts }, 0.5),
    p99: quantile({ bounds, counts }, 0.99),
  };
}

function total(counts: readonly number[]): number {
  return counts.reduce((sum, many) => sum + many, 0);
}

/** A quantile of durations, in milliseconds: `part` of them took no longer. */
export function quantile({ bounds, counts }: Counted, part: number): number | undefined {
  let left = total(counts) * part;
  if (left === 0) return undefined;
  for (const [i, many] of counts.entries()) {
    const [from, to] = [bounds[i - 1] ?? 0, bounds[i] ?? bounds.at(-1)!];
    if (many >= left) return 1000 * (from + (to - from) * left / many);
    left -= many;
  }
  return undefined;
}
