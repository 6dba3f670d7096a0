/**
 * Requests with etcd's defaults for what is not given.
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

/** A range request with etcd's defaults: one key, the newest revision, values included. */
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

/** A put request with etcd's defaults: no lease, nothing kept, no previous pair. */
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

/** A delete request with etcd's defaults: one key, no previous pairs. */
export function deleteRangeRequest(
  request: Partial<DeleteRangeRequest> & Pick<DeleteRangeRequest, "key">,
): DeleteRangeRequest {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd ?? NO_BYTES,
    prevKv: request.prevKv ?? false,
  };
}

/** The range end that makes a range of all keys that begin with `prefix`; empty for every key. */
export function prefixRangeEnd(prefix: Uint8Array): Uint8Array {
  for (let i = prefix.length - 1; i >= 0; i--) {
    if (prefix[i]! < 0xff) {
      // A slice of a Buffer would share its memory.
      const end = new Uint8Array(prefix.subarray(0, i + 1));
      end[i] = end[i]! + 1;
      return end;
    }
  }
  return Uint8Array.of(0);
}
