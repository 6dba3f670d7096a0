/**
 * The events that a sweep of SQL simulations must reach.
 *
 * @module
 */

import { OPERATION_KINDS } from "../../sql/workload.ts";

/** An operation counts under its kind if it has committed or returned what it saw. */
export const SQL_EVENTS = [
  ...OPERATION_KINDS,
  "transactions completed",
  "transaction attempts",
  "statements in transactions",
  "waits inside transactions",
  "operations committed",
  "operations observed",
  "operations failed",
  "operations unknown",
  "operations lost in a crash",
  "deadlines passed after conflicts",
  "results replaced by a snapshot",
  "transactions proposed with mixed builds",
  "groups of several entries",
  "exclusive turns requested",
  "batches that waited for the writer or a thread",
  "threads acquired",
  "databases opened",
  "snapshots restored",
] as const;

export type SqlEvent = (typeof SQL_EVENTS)[number];
