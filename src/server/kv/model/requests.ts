/**
 * Request builders that fill omitted fields with etcd's defaults.
 *
 * @module
 */

import * as pb from "../../proto/generated/etcd.ts";
import { type DeleteRangeRequest, NO_BYTES, type PutRequest, type RangeRequest } from "./types.ts";

/** Builds a range request. Defaults to a single key, with its value, at the latest revision. */
export function rangeRequest(
  request: Partial<RangeRequest> & Pick<RangeRequest, "key">,
): RangeRequest {
  return { ...pb.RangeRequest.decode(NO_BYTES), ...request };
}

/** Builds a put request. Defaults to an empty value, no lease and all flags off. */
export function putRequest(
  request: Partial<PutRequest> & Pick<PutRequest, "key">,
): PutRequest {
  return { ...pb.PutRequest.decode(NO_BYTES), ...request };
}

/** Builds a delete request. Defaults to a single key, without returning its previous value. */
export function deleteRangeRequest(
  request: Partial<DeleteRangeRequest> & Pick<DeleteRangeRequest, "key">,
): DeleteRangeRequest {
  return { ...pb.DeleteRangeRequest.decode(NO_BYTES), ...request };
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
