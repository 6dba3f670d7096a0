/**
 * Estimates the cost of a write before it is proposed.
 *
 * @module
 */

import type { PutRequest, TxnOperation } from "../../kv/mod.ts";
import type { ReadableStore } from "../options.ts";
import { ROW_OVERHEAD_BYTES } from "../capacity/quota.ts";

/**
 * Maximum number of costly writes in flight per member. The rest are queued outside the log, so
 * that other writes wait behind only a few.
 */
export const COSTLY_WRITES_MAX = 2;

/** Whether a write may cost far more than its size: it scans a range or rewrites stored values. */
export function isCostly(write: TxnOperation): boolean {
  if (write.kind === "put") return write.request.ignoreValue;
  if (write.kind === "delete-range") return write.request.rangeEnd.length > 0;
  if (write.kind !== "txn") return false;
  const { compare, success, failure } = write.request;
  return compare.some(({ rangeEnd }) => rangeEnd.length > 0) || success.some(isCostly) ||
    failure.some(isCostly);
}

/**
 * Estimates the bytes that a write adds to the store, including values that `ignoreValue` rewrites.
 * A transaction counts its larger branch. Returns 0 if there is no put, since deletions are exempt
 * from the quota.
 */
export function storedBytes(
  write: TxnOperation,
  store: Pick<ReadableStore, "valueBytes">,
  ignoreValueBytesMax: number,
): number {
  // The store rejects a transaction that rewrites more, so the excess must not raise an alarm.
  const kept = sumOverPuts(
    write,
    ({ key, ignoreValue }) => ignoreValue ? store.valueBytes(key) : 0,
  );
  return (write.kind === "txn" ? Math.min(kept, ignoreValueBytesMax) : kept) +
    sumOverPuts(write, suppliedBytes);
}

/** Returns the size of a put's row. */
function suppliedBytes({ key, value }: PutRequest): number {
  return ROW_OVERHEAD_BYTES + key.length + value.length;
}

function sumOverPuts(write: TxnOperation, bytesOf: (put: PutRequest) => number): number {
  if (write.kind === "put") return bytesOf(write.request);
  if (write.kind !== "txn") return 0;
  const add = (sum: number, operation: TxnOperation) => sum + sumOverPuts(operation, bytesOf);
  return Math.max(write.request.success.reduce(add, 0), write.request.failure.reduce(add, 0));
}
