/**
 * `KV.Range` responses in key order, which are assembled from stored records without decoding them,
 * and `KV.DeleteRange` responses that are too large for memory. gRPC sends a message's length first.
 * The store's index supplies it, so values are not read to measure them.
 *
 * @module
 */

import { joinBytes } from "../../../api/internal.ts";
import {
  type IncrementalRead,
  KvReadError,
  PAIR_BYTES,
  type RangeChunks,
  type RangeRequest,
  type RangeSize,
  type StoreView,
} from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { Encoded } from "../protocol/codec.ts";
import type { ResponseHeader } from "../protocol/messages.ts";

/** Size up to which copying a response into one chunk is cheaper than writing several. */
const JOINED_BYTES_MAX = 64 * 1024;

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
    const count = limit < Infinity ? yield* chunks.count() : undefined;
    const read = yield* readPairs(chunks, request.keysOnly, limit, bytesMax);
    const more = count !== undefined && count > limit;
    const summary = pb.RangeResponse.encode({ count: count ?? read.pairs, more });
    const head = pb.RangeResponse.encode({ header });
    if (read.parts !== undefined) {
      const parts = [head, ...read.parts, summary];
      return read.bytes <= JOINED_BYTES_MAX ? [joinBytes(parts)] : parts;
    }
    const again = store.rangeChunks({ ...request, revision: chunks.revision });
    return {
      bytes: head.length + read.bytes + summary.length,
      parts: concat([head], encodedPairs(again, read.pairs), [summary]),
    };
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
  const { bytes } = yield* chunks.measure(Infinity);
  return { bytes: bytes + summary.length, parts: concat([summary], pairs()) };
}

/** The number and encoded length of a range's pairs, and their chunks unless they are too large. */
interface Pairs {
  pairs: number;
  bytes: number;
  parts: Uint8Array[] | undefined;
}

/** Reads up to `limit` pairs if they fit in `bytesMax`. Does not yield after the last chunk. */
function* readPairs(
  chunks: RangeChunks,
  keysOnly: boolean,
  limit: number,
  bytesMax: number,
): IncrementalRead<Pairs> {
  const fits = ({ pairs, bytes }: RangeSize) => bytes + pairs * PAIR_BYTES <= bytesMax;
  // The length of a pair without its value is known only once it is encoded.
  const size = keysOnly ? undefined : yield* chunks.measure(limit);
  if (size !== undefined && !fits(size)) return { ...size, parts: undefined };
  const read: Pairs = { pairs: 0, bytes: 0, parts: [] };
  for (;;) {
    const { pairs, bytes } = chunks.nextEncoded(limit - read.pairs);
    read.pairs += pairs;
    read.bytes += bytes.length;
    if (!fits(read)) read.parts = undefined;
    read.parts?.push(bytes);
    if (chunks.isDone || read.pairs === limit) return read;
    yield;
  }
}

function* encodedPairs(chunks: RangeChunks, count: number): Generator<Uint8Array> {
  while (count > 0) {
    const { pairs, bytes } = chunks.nextEncoded(count);
    count -= pairs;
    yield bytes;
  }
}

function* concat(...lists: Iterable<Uint8Array>[]): Generator<Uint8Array> {
  for (const list of lists) yield* list;
}
