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
  "stale expiries from a deposed leader",
  "lease requests forwarded",
  "leadership checks ahead of the applied index",
  "TTLs reported",
  "leases expired",
  "leases revoked",
  "keep-alives for expired leases",
  "watch events delivered",
  "watches started at a past revision",
  "watches started at a future revision",
  "watches resumed after reconnecting",
  "watches cancelled by compaction",
  "progress notifications",
  "watcher stalls",
  "store snapshots installed",
  "stores reopened",
  "batches that yielded",
  "stores recovered from a partly applied batch",
] as const;

/** The name of a coverage event. */
export type StoreEvent = (typeof STORE_EVENTS)[number];

/** Occurrences of each coverage event. */
export type StoreCounts = Partial<Record<StoreEvent, number>>;
