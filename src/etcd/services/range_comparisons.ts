/**
 * Transactions whose comparisons look at ranges of keys: every member reads all those keys before it
 * applies anything else. Few of them are under way at a time, so that no batch of the log has many.
 *
 * @module
 */

import type { TxnRequest } from "../../kv/mod.ts";

/** Such transactions that a member has under way; further ones wait. */
export const RANGE_COMPARISONS_MAX = 2;

/** Whether a comparison of a transaction, or of one nested in it, looks at a range. */
export function comparesRange({ compare, success, failure }: TxnRequest): boolean {
  return compare.some(({ rangeEnd }) => rangeEnd.length > 0) ||
    [success, failure].some((operations) =>
      operations.some((one) => one.kind === "txn" && comparesRange(one.request))
    );
}
