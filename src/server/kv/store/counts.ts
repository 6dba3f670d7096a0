/**
 * Operation counters of a store, for metrics. They are not part of the replicated state.
 *
 * @module
 */

/** Operations since the store was opened, including those replayed from the log. */
export class StoreCounts {
  /** Applied puts, including those in transactions. */
  puts = 0;
  /** Applied range deletions, including those in transactions. */
  deletes = 0;
  /** Range requests, and the ranges of applied transactions. */
  ranges = 0;
  /** Applied and read-only transactions. */
  transactions = 0;
  /** Granted leases. */
  leasesGranted = 0;
  /** Revoked or expired leases. */
  leasesRevoked = 0;
  /** Batches that took more than 100 ms to apply. */
  slowApplies = 0;
}
