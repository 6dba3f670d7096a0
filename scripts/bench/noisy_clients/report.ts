/**
 * The result of the noisy-client benchmark and its pass criteria.
 *
 * @module
 */

import type { Outcomes } from "./noise.ts";
import type { Latencies } from "./observe.ts";

const P99_MS_MAX = 1_000;

/** Outcomes without which a noisy client has not exercised its scenario. */
const REQUIRED_OUTCOMES: Readonly<Record<string, string>> = {
  frozen: "OK",
  unread: "OK",
  deletions: "OK",
  unauthenticated: "UNAUTHENTICATED",
};

/** The measurements of one run. */
export interface Report {
  readonly calm: Latencies;
  readonly noisy: Latencies;
  /** Increase of the highest term. */
  readonly elections: number;
  readonly locksLost: number;
  /** Peak RSS of each member. */
  readonly peakMib: readonly number[];
  /** RSS of an idle, empty member plus the documented memory use. */
  readonly boundMib: number;
  readonly outcomes: Outcomes;
}

/**
 * Sums the memory budgets listed in `docs/server/tuning.md`, for a member with two peers.
 * Excludes the runtime.
 */
export function documentedMib(guide: string): number {
  const items = [...guide.matchAll(/^- ([\d,]+) MiB (.*)$/gm)];
  if (items.length === 0) throw new Error('the tuning guide has no "- N MiB" list of memory use');
  return items.reduce(
    (total, [, mib, use]) =>
      total + Number(mib.replaceAll(",", "")) * (/each.*peer/.test(use) ? 2 : 1),
    0,
  );
}

/** Formats request statistics on one line. */
export function describeLatencies({ requests, errors, p50, p99, longest }: Latencies): string {
  return `${requests} requests, ${errors.length} failed, p50 ${p50.toFixed(0)} ms, ` +
    `p99 ${p99.toFixed(0)} ms, longest ${longest.toFixed(0)} ms`;
}

/** Formats the summary of a run. */
export function describeReport(report: Report): string {
  return [
    "noisy clients:",
    ...Object.entries(report.outcomes).map(([name, counts]) => {
      const texts = Object.entries(counts).map(([outcome, count]) => `${count} ${outcome}`);
      return `  ${name}: ${texts.join(", ") || "no response"}`;
    }),
    `calm:  ${describeLatencies(report.calm)}`,
    `noisy: ${describeLatencies(report.noisy)}`,
    `elections: ${report.elections}`,
    `locks lost: ${report.locksLost}`,
    `peak RSS: ${report.peakMib.map(Math.round).join(", ")} MiB; bound ${report.boundMib} MiB`,
  ].join("\n");
}

/** Returns one message for each failed criterion. A missing measurement (NaN) fails. */
export function violationsOf(report: Report): string[] {
  const { calm, noisy, elections, locksLost, boundMib, outcomes } = report;
  const peakMib = Math.ceil(Math.max(...report.peakMib));
  const errors = [...calm.errors, ...noisy.errors];
  const criteria: [holds: boolean, violation: string][] = [
    [elections === 0, `the term rose by ${elections}`],
    [locksLost === 0, `${locksLost} of the locks were lost`],
    [peakMib <= boundMib, `peak RSS is ${peakMib} MiB; the bound is ${boundMib} MiB`],
    [noisy.p99 < P99_MS_MAX, `p99 is ${noisy.p99.toFixed(0)} ms; the bound is ${P99_MS_MAX} ms`],
    [errors.length === 0, `${errors.length} well-behaved requests failed; first: ${errors[0]}`],
    [outcomes.unauthenticated?.OK === undefined, "an unauthenticated call succeeded"],
  ];
  for (const [name, outcome] of Object.entries(REQUIRED_OUTCOMES)) {
    if (!(name in outcomes)) continue;
    criteria.push([outcome in outcomes[name], `noisy client "${name}" never received ${outcome}`]);
  }
  return criteria.filter(([holds]) => !holds).map(([, violation]) => violation);
}
