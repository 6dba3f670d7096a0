/**
 * `KV.Range` and `KV.DeleteRange` responses that are too large for memory. gRPC sends a message's
 * length first, so the range is read twice at the same revision: to measure it, and to send it.
 *
 * @module
 */

import {
  type IncrementalRead,
  KvReadError,
  type RangeRequest,
  type StoreView,
} from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { ResponseHeader } from "../api/messages.ts";

/** A response that is generated while it is sent. */
export interface LargeResponse {
  /** Total length of the encoded message. */
  readonly bytes: number;
  /** Chunks of the message. Iteration throws if the revision is compacted. */
  readonly parts: IterableIterator<Uint8Array>;
}

/**
 * Measures the encoded size of a range and returns a lazily generated response.
 *
 * @param request an unfiltered range in key order.
 * @param currentHeader builds the header when the scheduled read actually starts.
 */
export function* measureRange(
  request: RangeRequest,
  store: StoreView,
  currentHeader: () => ResponseHeader,
): IncrementalRead<LargeResponse> {
  const header = currentHeader();
  const pinned = { ...request, revision: request.revision || header.revision };
  let bytes: number;
  try {
    bytes = yield* totalBytes(encodedParts(pinned, store, header));
  } catch (error) {
    const isCompacted = error instanceof KvReadError && error.code === "KV_COMPACTED";
    // If a compaction interrupts a read of the latest revision, the client can retry.
    throw isCompacted && request.revision === 0 ? new KvReadError("KV_READ_INTERRUPTED") : error;
  }
  return { bytes, parts: encodedParts(pinned, store, header) };
}

/**
 * Measures the response to a deletion with `prev_kv` and returns it as a lazily generated response.
 *
 * @param previous the deleted range at the revision before the deletion.
 */
export function* measureDeletion(
  previous: RangeRequest,
  store: StoreView,
  summary: { header: ResponseHeader; deleted: number },
): IncrementalRead<LargeResponse> {
  function* parts(): Generator<Uint8Array> {
    const chunks = store.rangeChunks(previous);
    while (!chunks.isDone) yield pb.DeleteRangeResponse.encode({ prevKvs: chunks.next(Infinity) });
    yield pb.DeleteRangeResponse.encode(summary);
  }
  return { bytes: yield* totalBytes(parts()), parts: parts() };
}

function* totalBytes(parts: Iterable<Uint8Array>): IncrementalRead<number> {
  let bytes = 0;
  for (const part of parts) {
    bytes += part.length;
    yield;
  }
  return bytes;
}

function* encodedParts(
  request: RangeRequest,
  store: StoreView,
  header: ResponseHeader,
): Generator<Uint8Array> {
  const parts = store.rangeChunks(request);
  const limit = request.limit > 0 ? request.limit : Infinity;
  let count = 0;
  while (!parts.isDone && count < limit) {
    const kvs = parts.next(limit - count);
    count += kvs.length;
    yield pb.RangeResponse.encode({ kvs });
  }
  while (!parts.isDone) {
    count += parts.skipChunk();
    yield new Uint8Array();
  }
  yield pb.RangeResponse.encode({ header, count, more: count > limit });
}
