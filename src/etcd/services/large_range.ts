/**
 * Responses to `KV.Range` that are larger than a member keeps in memory. gRPC sends the length of a message
 * before it, so such a range is read twice: for its length, and then again as its client takes it. Both show
 * one revision.
 *
 * @module
 */

import { KvReadError, type RangeRequest, type Reading, type StoreView } from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { ResponseHeader } from "../api/messages.ts";

/** A response that is made while it is sent. */
export interface LongResponse {
  /** The length of all parts. */
  readonly bytes: number;
  /** Chunks of the message. Iteration throws if the revision is compacted. */
  readonly parts: Iterable<Uint8Array>;
}

/**
 * Reads a range for its length.
 *
 * @param request asks for the order of keys, without filters.
 * @param headerOfNow makes the header when the read begins, which may be later.
 */
export function* measureRange(
  request: RangeRequest,
  store: StoreView,
  headerOfNow: () => ResponseHeader,
): Reading<LongResponse> {
  const header = headerOfNow();
  const asOfNow = { ...request, revision: request.revision || header.revision };
  let bytes = 0;
  try {
    for (const part of encodedParts(asOfNow, store, header)) {
      bytes += part.length;
      yield;
    }
  } catch (error) {
    const isGone = error instanceof KvReadError && error.code === "KV_COMPACTED";
    // Whoever asked for the newest state can ask again.
    throw isGone && request.revision === 0 ? new KvReadError("KV_READ_INTERRUPTED") : error;
  }
  return { bytes, parts: encodedParts(asOfNow, store, header) };
}

function* encodedParts(
  request: RangeRequest,
  store: StoreView,
  header: ResponseHeader,
): Generator<Uint8Array> {
  const parts = store.rangeParts(request);
  const limit = request.limit > 0 ? request.limit : Infinity;
  let count = 0;
  while (!parts.isDone && count < limit) {
    const kvs = parts.next(limit - count);
    count += kvs.length;
    yield pb.RangeResponse.encode({ kvs });
  }
  while (!parts.isDone) {
    count += parts.countSome();
    yield new Uint8Array();
  }
  yield pb.RangeResponse.encode({ header, count, more: count > limit });
}
