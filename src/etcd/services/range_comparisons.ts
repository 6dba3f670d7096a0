/**
 * Concurrency limit for transactions that compare key ranges. Every member scans those ranges while
 * applying the entry, which blocks later entries, so each log batch may contain only a few.
 *
 * @module
 */

import type { TxnRequest } from "../../kv/mod.ts";

/** Maximum number of range-comparing transactions in flight per member. The rest are queued. */
export const RANGE_COMPARISONS_MAX = 2;

/** Whether a transaction, or any nested transaction, compares a key range. */
export function comparesRange({ compare, success, failure }: TxnRequest): boolean {
  return compare.some(({ rangeEnd }) => rangeEnd.length > 0) ||
    [success, failure].some((operations) =>
      operations.some((operation) => operation.kind === "txn" && comparesRange(operation.request))
    );
}
