/**
 * Request builders that fill omitted fields with etcd's defaults.
 *
 * @module
 */

import {
  type DeleteRangeRequest,
  NO_BYTES,
  NO_LEASE,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from "./types.ts";

/** Builds a range request. Defaults to a single key, with its value, at the latest revision. */
export function rangeRequest(
  request: Partial<RangeRequest> & Pick<RangeRequest, "key">,
): RangeRequest {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd ?? NO_BYTES,
    limit: request.limit ?? 0,
    revision: request.revision ?? 0,
    sortOrder: request.sortOrder ?? SortOrder.none,
    sortTarget: request.sortTarget ?? SortTarget.key,
    serializable: request.serializable ?? false,
    keysOnly: request.keysOnly ?? false,
    countOnly: request.countOnly ?? false,
    minModRevision: request.minModRevision ?? 0,
    maxModRevision: request.maxModRevision ?? 0,
    minCreateRevision: request.minCreateRevision ?? 0,
    maxCreateRevision: request.maxCreateRevision ?? 0,
  };
}

/** Builds a put request. Defaults to an empty value, no lease and all flags off. */
export function putRequest(
  request: Partial<PutRequest> & Pick<PutRequest, "key">,
): PutRequest {
  return {
    key: request.key,
    value: request.value ?? NO_BYTES,
    lease: request.lease ?? NO_LEASE,
    prevKv: request.prevKv ?? false,
    ignoreValue: request.ignoreValue ?? false,
    ignoreLease: request.ignoreLease ?? false,
  };
}

/** Builds a delete request. Defaults to a single key, without returning its previous value. */
export function deleteRangeRequest(
  request: Partial<DeleteRangeRequest> & Pick<DeleteRangeRequest, "key">,
): DeleteRangeRequest {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd ?? NO_BYTES,
    prevKv: request.prevKv ?? false,
  };
}

/** Returns the `rangeEnd` that selects all keys with `prefix`. An empty prefix is unbounded. */
export function prefixRangeEnd(prefix: Uint8Array): Uint8Array {
  for (let i = prefix.length - 1; i >= 0; i--) {
    if (prefix[i]! < 0xff) {
      // Copy explicitly: `Buffer.slice` would share memory with the caller's prefix.
      const end = new Uint8Array(prefix.subarray(0, i + 1));
      end[i] = end[i]! + 1;
      return end;
    }
  }
  return Uint8Array.of(0);
}
