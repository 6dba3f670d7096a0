/**
 * Coverage events of the store simulation.
 *
 * @module
 */

/** Events that a large sweep must reach at least once. */
export const STORE_EVENTS = [
  "writes acknowledged",
  "writes of unknown outcome",
  "reads served",
  "reads of old revisions",
  "reads rejected as compacted",
  "compactions by clients",
  "compactions by the leader",
  "leases kept alive",
  "expiries of a former leader",
  "lease requests forwarded",
  "leaders confirmed ahead of apply",
  "TTLs reported",
  "leases expired",
  "leases revoked",
  "keep-alives that came too late",
  "watch events delivered",
  "watches started at a past revision",
  "watches started at a future revision",
  "watches resumed after reconnecting",
  "watches cancelled by compaction",
  "progress notifications",
  "watchers that were slow",
  "snapshots installed under watchers",
  "stores reopened",
  "batches that yielded",
  "stores recovered from a partly applied batch",
] as const;

/** The name of a coverage event. */
export type StoreEvent = (typeof STORE_EVENTS)[number];

/** Occurrences of each coverage event. */
export type StoreCounts = Partial<Record<StoreEvent, number>>;
