/**
 * `KV.RangeStream`: streams a range in chunks, all at one revision. The stream respects
 * backpressure and yields between chunks, so a range of any size neither exhausts memory nor blocks
 * the node.
 *
 * @module
 */

import { setImmediate } from "node:timers/promises";
import { CallRejection, GrpcStatus, type StreamCall, type StreamMethod } from "../../grpc/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import {
  type KeyValue,
  type RangeRequest,
  SortOrder,
  SortTarget,
  type StoreView,
} from "../../kv/mod.ts";
import type { AsyncMethods } from "../member/async_methods.ts";
import type { CheckedServerOptions } from "../member/options.ts";
import { checkRange } from "./validation.ts";

/** Number of pairs in the first chunk. Later chunks grow while they stay small, as in etcd. */
const PAIRS_FIRST = 10;

/** Target chunk size. The pair count doubles if the next chunk would still fit. */
const TARGET_BYTES = 1.5 * 1024 * 1024;

/** Chunk size above which the pair count of the next chunk is halved. */
const SHRINK_BYTES = 2 * 1024 * 1024;

/** Size at which a chunk ends early, in case large values follow many small ones. */
const BYTES_MAX = 16 * 1024 * 1024;

/** A chunk of a range. Only the last chunk has `header`, `count` and `more`. */
type RangeChunk = Partial<pb.RangeResponse>;

/** Creates the `KV.RangeStream` method. */
export function rangeStreamMethod(
  methods: AsyncMethods,
  { responseBytesMax }: CheckedServerOptions,
): StreamMethod<RangeRequest, RangeChunk> {
  return {
    kind: "stream",
    decode: (bytes) => pb.RangeRequest.decode(bytes),
    encode: (rangeResponse) => pb.RangeStreamResponse.encode({ rangeResponse }),
    async handle(call) {
      for await (const request of call.requests) {
        return await serve(request, call, methods, responseBytesMax);
      }
    },
  };
}

async function serve(
  request: RangeRequest,
  call: StreamCall<RangeRequest, RangeChunk>,
  methods: AsyncMethods,
  responseBytesMax: number,
): Promise<void> {
  rejectUnsupported(request);
  const store = methods.storeOf(call);
  if (!methods.handlers.isLocal(request)) await methods.barrier(call);
  const source = request.sortTarget === SortTarget.key && !request.countOnly
    ? chunksInKeyOrder(request, store)
    : bufferedChunks(request, store, responseBytesMax);
  let last: readonly KeyValue[] | undefined;
  for (const step of source) {
    if (call.signal.aborted) return;
    if ("pairs" in step) {
      if (last !== undefined) {
        await call.send({ kvs: last });
      }
      last = step.pairs;
    } else if ("count" in step) {
      const { count, more } = step;
      const header = { ...methods.handlers.header(), revision: step.revision };
      return void await call.send({ header, kvs: last ?? [], count, more });
    }
    await setImmediate();
  }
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

/** Result of one read step: pairs to send, progress without output, or the final totals. */
type Step =
  | { readonly pairs: readonly KeyValue[] }
  | { readonly counted: number }
  | { readonly count: number; readonly more: boolean; readonly revision: number };

/** Reads a range in key order, up to the request's limit. */
function* chunksInKeyOrder(request: RangeRequest, store: StoreView): Generator<Step> {
  // The header carries the current revision, even for a read at an older revision.
  const { revision } = store;
  const parts = store.rangeChunks(request);
  const limit = request.limit > 0 ? request.limit : Infinity;
  let [count, size] = [0, PAIRS_FIRST];
  while (!parts.isDone && count < limit) {
    const wanted = Math.min(size, limit - count);
    const pairs: KeyValue[] = [];
    let bytes = 0;
    for (;;) {
      for (const pair of parts.next(wanted - pairs.length)) {
        pairs.push(pair);
        bytes += pair.key.length + pair.value.length;
      }
      if (parts.isDone || pairs.length === wanted || bytes >= BYTES_MAX) break;
      yield { counted: 0 };
    }
    count += pairs.length;
    if (pairs.length > 0) yield { pairs };
    if (2 * bytes <= TARGET_BYTES) size *= 2;
    else if (bytes > SHRINK_BYTES) size = Math.max(1, Math.floor(size / 2));
  }
  while (!parts.isDone) {
    const counted = parts.skipChunk();
    count += counted;
    yield { counted };
  }
  yield { count, more: count > limit, revision };
}

/** Reads a whole range before chunking it, as needed for a count or a sort by another field. */
function* bufferedChunks(
  request: RangeRequest,
  store: StoreView,
  bytesMax: number,
): Generator<Step> {
  const reading = store.readRange(request, bytesMax);
  let step = reading.next();
  for (; step.done !== true; step = reading.next()) yield { counted: 0 };
  const { pairs, count, more, revision } = step.value;
  for (let start = 0, size = PAIRS_FIRST; start < pairs.length; start += size, size *= 2) {
    yield { pairs: pairs.slice(start, start + size) };
  }
  yield { count, more, revision };
}
