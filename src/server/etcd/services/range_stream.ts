/**
 * `KV.RangeStream`: streams a range in chunks, all at one revision. The stream respects
 * backpressure and yields between chunks, so a range of any size neither exhausts memory nor blocks
 * the node.
 *
 * @module
 */

import { CallRejection, GrpcStatus } from "../../client_port/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import {
  type IncrementalRead,
  type KeyValue,
  PAIR_BYTES,
  type RangeRequest,
  SortOrder,
  SortTarget,
  type StoreView,
} from "../../kv/mod.ts";
import type { ResponseHeader } from "../protocol/messages.ts";
import type { EtcdHandlers } from "./kv.ts";
import { RAW } from "../rpc/grpc_methods.ts";
import { checkRange } from "./validation.ts";

/** Number of pairs in the first chunk. Later chunks grow while they stay small, as in etcd. */
const PAIRS_FIRST = 10;

/** Target chunk size. The pair count doubles if the next chunk would still fit. */
const TARGET_BYTES = 1.5 * 1024 * 1024;

/** Chunk size above which the pair count of the next chunk is halved. */
const SHRINK_BYTES = 2 * 1024 * 1024;

/** Size at which a chunk ends early, in case large values follow many small ones. */
const BYTES_MAX = 16 * 1024 * 1024;

/** Registers `KV.RangeStream`. */
export function addRangeStream(handlers: EtcdHandlers): void {
  const { responseBytesMax } = handlers.options;
  handlers.addStream({ ...pb.KVService.RangeStream, response: RAW }, async (request, call) => {
    rejectUnsupported(request);
    const store = handlers.storeOf(call);
    if (!handlers.isLocal(request)) await handlers.barrier(call);
    const { reads } = handlers;
    const header = (revision: number) => handlers.header(undefined, revision);
    if (request.sortTarget === SortTarget.key && !request.countOnly) {
      const bytesMax = Math.min(BYTES_MAX, responseBytesMax);
      for (const reading of orderedChunks(request, store, header, bytesMax)) {
        await reads.run(reading, call).then((chunk) => call.send(chunk));
      }
      return;
    }
    const chunks = await reads.run(bufferedChunks(request, store, header, responseBytesMax), call);
    call.hold(chunks.reduce((sum, { length }) => sum + length, 0));
    while (chunks.length > 0) await call.send(chunks.shift()!);
  });
}

function rejectUnsupported(request: RangeRequest): void {
  const rejection = checkRange(request);
  if (rejection !== undefined) throw new CallRejection(rejection);
  const { sortOrder, sortTarget } = request;
  if (
    sortOrder === SortOrder.descend || sortOrder !== SortOrder.none && sortTarget !== SortTarget.key
  ) {
    throw unsupported("custom sort orders");
  }
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if (minModRevision || maxModRevision || minCreateRevision || maxCreateRevision) {
    throw unsupported("revision filters");
  }
}

function unsupported(feature: string): CallRejection {
  const details = `RangeStream does not support ${feature}`;
  return new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
}

/** Encodes a chunk. Only the last chunk has `header`, `count` and `more`. */
function encode(rangeResponse: Partial<pb.RangeResponse>): Uint8Array {
  return pb.RangeStreamResponse.encode({ rangeResponse });
}

/**
 * Yields the read of each chunk of a range in key order, up to the request's limit. Each read must
 * complete before the next is requested. Buffers no data between chunks.
 */
function* orderedChunks(
  request: RangeRequest,
  store: StoreView,
  headerAt: (revision: number) => ResponseHeader,
  bytesMax: number,
): Generator<IncrementalRead<Uint8Array>> {
  // The header carries the current revision, even for a read at an older revision.
  const header = headerAt(store.revision);
  const parts = store.rangeChunks(request);
  const limit = request.limit > 0 ? request.limit : Infinity;
  let [count, size, isDone] = [0, PAIRS_FIRST, false];
  function* readChunk(): IncrementalRead<Uint8Array> {
    const wanted = Math.min(size, limit - count);
    const kvs: KeyValue[] = [];
    let bytes = 0;
    do {
      for (const pair of parts.next(wanted - kvs.length)) {
        kvs.push(pair);
        bytes += pair.key.length + pair.value.length;
      }
      yield;
    } while (!parts.isDone && kvs.length < wanted && bytes + kvs.length * PAIR_BYTES < bytesMax);
    count += kvs.length;
    if (2 * bytes <= TARGET_BYTES) size = 2 * kvs.length;
    else if (bytes > SHRINK_BYTES) size = Math.max(1, Math.floor(kvs.length / 2));
    if (!parts.isDone && count < limit) return encode({ kvs });
    count += yield* parts.count();
    isDone = true;
    return encode({ header, kvs, count, more: count > limit });
  }
  while (!isDone) yield readChunk();
}

/** Reads a whole range before chunking it, as needed for a count or a sort by another field. */
function* bufferedChunks(
  request: RangeRequest,
  store: StoreView,
  header: (revision: number) => ResponseHeader,
  bytesMax: number,
): IncrementalRead<Uint8Array[]> {
  const { pairs, count, more, revision } = yield* store.readRange(request, bytesMax);
  const chunks: Uint8Array[] = [];
  let kvs: KeyValue[] = [];
  let [bytes, size] = [0, PAIRS_FIRST];
  for (const pair of pairs) {
    if (kvs.length === size || bytes >= TARGET_BYTES) {
      chunks.push(encode({ kvs }));
      [kvs, bytes, size] = [[], 0, 2 * kvs.length];
      yield;
    }
    kvs.push(pair);
    bytes += pair.key.length + pair.value.length + PAIR_BYTES;
  }
  return [...chunks, encode({ header: header(revision), kvs, count, more })];
}
