/**
 * `KV.RangeStream`: a range in parts, all of one revision. The next part is read when the client has
 * taken enough of those before, and others have their turn in between, so that a range of any size
 * neither fills the memory nor holds up the node.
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
import type { RareMethods } from "../member/async_methods.ts";
import type { CheckedServerOptions } from "../member/options.ts";
import { checkRange } from "./validation.ts";

/** Pairs of the first part. Later ones have more while they stay small, as in etcd. */
const PAIRS_FIRST = 10;

/** A part is followed by one of twice as many pairs as long as that has about so many bytes at most. */
const BYTES_WANTED = 1.5 * 1024 * 1024;

/** A part is followed by one of half as many pairs when it has more bytes than that. */
const BYTES_MANY = 2 * 1024 * 1024;

/** A part has no more pairs once it has so many bytes: long values may follow many short ones. */
const BYTES_MAX = 16 * 1024 * 1024;

/** Part of a range. Only the last has `header`, `count` and `more`. */
type RangePart = Partial<pb.RangeResponse>;

/** The method. */
export function rangeStreamMethod(
  methods: RareMethods,
  { responseBytesMax }: CheckedServerOptions,
): StreamMethod<RangeRequest, RangePart> {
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
  call: StreamCall<RangeRequest, RangePart>,
  methods: RareMethods,
  responseBytesMax: number,
): Promise<void> {
  rejectUnsupported(request);
  const store = methods.storeOf(call);
  if (!methods.handlers.isLocal(request)) await methods.barrier(call);
  const source = request.sortTarget === SortTarget.key && !request.countOnly
    ? partsOf(request, store)
    : partsOfWhole(request, store, responseBytesMax);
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
  const refused = checkRange(request);
  if (refused !== undefined) throw new CallRejection(refused);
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

function unsupported(what: string): CallRejection {
  const details = `RangeStream does not support ${what}`;
  return new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
}

/** What is read of a range in one turn: some pairs, nothing to be sent, or the end. */
type Step =
  | { readonly pairs: readonly KeyValue[] }
  | { readonly counted: number }
  | { readonly count: number; readonly more: boolean; readonly revision: number };

/** Reads a range in the order of its keys, as far as the limit. */
function* partsOf(request: RangeRequest, store: StoreView): Generator<Step> {
  // The newest revision is that of the response, also when the range is read at an older one.
  const { revision } = store;
  const parts = store.rangeParts(request);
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
    if (2 * bytes <= BYTES_WANTED) size *= 2;
    else if (bytes > BYTES_MANY) size = Math.max(1, Math.floor(size / 2));
  }
  while (!parts.isDone) {
    const counted = parts.countSome();
    count += counted;
    yield { counted };
  }
  yield { count, more: count > limit, revision };
}

/** Reads a range in another order than that of its keys, which is known only once all has been read. */
function* partsOfWhole(
  request: RangeRequest,
  store: StoreView,
  bytesMax: number,
): Generator<Step> {
  const reading = store.readRange(request, bytesMax);
  let piece = reading.next();
  for (; piece.done !== true; piece = reading.next()) yield { counted: 0 };
  const { pairs, count, more, revision } = piece.value;
  for (let start = 0, size = PAIRS_FIRST; start < pairs.length; start += size, size *= 2) {
    yield { pairs: pairs.slice(start, start + size) };
  }
  yield { count, more, revision };
}
