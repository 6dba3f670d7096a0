/**
 * `KV.Range` responses in key order, which are assembled from stored records without decoding them,
 * and `KV.DeleteRange` responses that are too large for memory. gRPC sends a message's length first.
 * The store's index supplies it, so values are read only once.
 *
 * @module
 */

import {
  type IncrementalRead,
  KvReadError,
  type RangeChunks,
  type RangeRequest,
  type StoreView,
} from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { Encoded } from "../api/codec.ts";
import type { ResponseHeader } from "../api/messages.ts";

/** A response that is generated while it is sent. */
export interface LargeResponse {
  /** Total length of the encoded message. */
  readonly bytes: number;
  /** Chunks of the message. Iteration throws if the revision is compacted. */
  readonly parts: IterableIterator<Uint8Array>;
}

/**
 * Reads and encodes a range. If it exceeds `bytesMax`, returns a lazily generated response instead.
 *
 * @param request an unfiltered range in key order.
 * @param currentHeader builds the header when the scheduled read actually starts.
 */
export function* readOrderedRange(
  request: RangeRequest,
  store: StoreView,
  currentHeader: () => ResponseHeader,
  bytesMax: number,
): IncrementalRead<Encoded | LargeResponse> {
  const header = currentHeader();
  const chunks = store.rangeChunks(request);
  try {
    const limit = request.limit > 0 ? request.limit : Infinity;
    const { pairs, decodedBytes, encodedBytes } = yield* chunks.measure(limit);
    const count = pairs < limit ? pairs : yield* chunks.count();
    const summary = pb.RangeResponse.encode({ header, count, more: count > pairs });
    if (decodedBytes <= bytesMax) return [summary, ...yield* readPairs(chunks, pairs)];
    const parts = (from: RangeChunks) => concat(encodedPairs(from, pairs), summary);
    // Keys alone are measured by encoding them, which reads nothing but the index.
    const bytes = encodedBytes === undefined
      ? yield* totalBytes(parts(store.rangeChunks({ ...request, revision: chunks.revision })))
      : encodedBytes + summary.length;
    return { bytes, parts: parts(chunks) };
  } catch (error) {
    const isCompacted = error instanceof KvReadError && error.code === "KV_COMPACTED";
    // If a compaction interrupts a read of the latest revision, the client can retry.
    throw isCompacted && request.revision <= 0 ? new KvReadError("KV_READ_INTERRUPTED") : error;
  }
}

/**
 * Measures the response to a deletion with `prev_kv` and returns it as a lazily generated response.
 *
 * @param previous the deleted range at the revision before the deletion.
 */
export function* measureDeletion(
  previous: RangeRequest,
  store: StoreView,
  fields: { header: ResponseHeader; deleted: number },
): IncrementalRead<LargeResponse> {
  const chunks = store.rangeChunks(previous);
  function* pairs(): Generator<Uint8Array> {
    while (!chunks.isDone) yield pb.DeleteRangeResponse.encode({ prevKvs: chunks.next(Infinity) });
  }
  const summary = pb.DeleteRangeResponse.encode(fields);
  // A pair has the same length in `prev_kvs` as in `kvs`.
  const { encodedBytes } = yield* chunks.measure(Infinity);
  return { bytes: encodedBytes! + summary.length, parts: concat(pairs(), summary) };
}

/** Reads `count` pairs, yielding between chunks but not after the last. */
function* readPairs(chunks: RangeChunks, count: number): IncrementalRead<Encoded> {
  const parts: Uint8Array[] = [];
  while (count > 0) {
    const { pairs, bytes } = chunks.nextEncoded(count);
    if (pairs > 0) parts.push(bytes);
    count -= pairs;
    if (count > 0) yield;
  }
  return parts;
}

function* encodedPairs(chunks: RangeChunks, count: number): Generator<Uint8Array> {
  while (count > 0) {
    const { pairs, bytes } = chunks.nextEncoded(count);
    count -= pairs;
    yield bytes;
  }
}

function* concat(parts: Iterable<Uint8Array>, last: Uint8Array): Generator<Uint8Array> {
  yield* parts;
  yield last;
}

function* totalBytes(parts: Iterable<Uint8Array>): IncrementalRead<number> {
  let bytes = 0;
  for (const part of parts) {
    bytes += part.length;
    yield;
  }
  return bytes;
}
