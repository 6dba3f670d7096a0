/**
 * Checks a snapshot transfer against the documented memory and latency bounds.
 *
 * @module
 */

import type { LargeSnapshotReport } from "./run.ts";

/** Maximum memory that a transfer may add to either process, relative to the write load alone. */
const ABOVE_LOAD_MIB_MAX = 64;

/** Maximum factor by which p99 write latency may grow. */
const P99_GROWTH_MAX = 3;

/** The report fields that have bounds. */
export type BoundedReport =
  & Pick<LargeSnapshotReport, "before" | "sending" | "installing">
  & { readonly [side in "sender" | "receiver"]: { readonly aboveLoadMib: number } };

/**
 * Returns a message for each exceeded bound.
 *
 * @param boundsMemory Whether to check memory. False on Bun, which counts uncollected garbage as in
 * use and has no option to limit it.
 */
export function exceededBounds(report: BoundedReport, boundsMemory: boolean): string[] {
  const failures: string[] = [];
  const { sender, receiver, before, sending, installing } = report;
  for (const [role, { aboveLoadMib }] of Object.entries({ sender, receiver })) {
    if (!boundsMemory || aboveLoadMib <= ABOVE_LOAD_MIB_MAX) continue;
    failures.push(
      `the ${role} took ${aboveLoadMib} MiB above the same load without a transfer, more than ` +
        `${ABOVE_LOAD_MIB_MAX}`,
    );
  }
  for (const [phase, { writes }] of Object.entries({ sending, installing })) {
    if (before.writes.count === 0 || writes.count === 0) continue;
    const growth = writes.p99Ms / before.writes.p99Ms;
    if (growth <= P99_GROWTH_MAX) continue;
    failures.push(
      `${phase}: p99 write latency was ${writes.p99Ms} ms, ${growth.toFixed(2)} times the ` +
        `${before.writes.p99Ms} ms before, more than ${P99_GROWTH_MAX} times`,
    );
  }
  return failures;
}
