/**
 * Encoding of KV responses. Large ones are encoded in chunks, which relies on protobuf's merge
 * rule: concatenated messages decode as one, with their repeated fields appended.
 *
 * @module
 */

import { slabAllocator } from "../../../api/internal_client.ts";
import type { IncrementalRead, KeyValue } from "../../kv/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import type { ResponseOperation, TxnResponse } from "./messages.ts";

/** An encoded message: the concatenation of one or more chunks. */
export type Encoded = readonly Uint8Array[];

/** Size at which a chunk ends. Encoding one takes a few milliseconds even with short keys. */
const CHUNK_BYTES = 128 * 1024;

/** Estimated size of a pair without its key and value. */
const PAIR_OVERHEAD_BYTES = 32;

const allocate = slabAllocator();

const OPERATION_FIELDS = {
  "range": "responseRange",
  "put": "responsePut",
  "delete-range": "responseDeleteRange",
  "txn": "responseTxn",
} as const;

/** Converts a decoded transaction response to tagged unions. */
export function txnResponseFromProto(txn: pb.TxnResponse): TxnResponse {
  return { ...txn, responses: txn.responses.map(operationFromProto) };
}

/** Converts a transaction response for encoding. */
export function txnResponseToProto({ header, succeeded, responses }: TxnResponse): pb.TxnResponse {
  return { header, succeeded, responses: responses.map(operationToProto) };
}

function operationFromProto(operation: pb.ResponseOp): ResponseOperation {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = operation;
  if (responseRange) return { kind: "range", response: responseRange };
  if (responsePut) return { kind: "put", response: responsePut };
  if (responseDeleteRange) return { kind: "delete-range", response: responseDeleteRange };
  if (responseTxn) return { kind: "txn", response: txnResponseFromProto(responseTxn) };
  return { kind: "none" };
}

function operationToProto(operation: ResponseOperation): pb.ResponseOp {
  if (operation.kind === "none") return {};
  if (operation.kind === "txn") return { responseTxn: txnResponseToProto(operation.response) };
  return { [OPERATION_FIELDS[operation.kind]]: operation.response };
}

/** Encodes the response of an operation, yielding between chunks. */
export function* encodeResponse(operation: ResponseOperation): IncrementalRead<Encoded> {
  const isSmall = remainingBytes(operation, CHUNK_BYTES) > 0;
  switch (operation.kind) {
    case "put":
      return [pb.PutResponse.encode(operation.response)];
    case "range": {
      if (isSmall) return [pb.RangeResponse.encode(operation.response, allocate)];
      const { header, kvs, more, count } = operation.response;
      return [
        pb.RangeResponse.encode({ header }),
        ...yield* encodePairs(kvs, (kvs) => pb.RangeResponse.encode({ kvs })),
        pb.RangeResponse.encode({ more, count }),
      ];
    }
    case "delete-range": {
      if (isSmall) return [pb.DeleteRangeResponse.encode(operation.response, allocate)];
      const { header, deleted, prevKvs } = operation.response;
      return [
        pb.DeleteRangeResponse.encode({ header, deleted }),
        ...yield* encodePairs(prevKvs, (prevKvs) => pb.DeleteRangeResponse.encode({ prevKvs })),
      ];
    }
    case "txn":
      if (isSmall) return [pb.TxnResponse.encode(txnResponseToProto(operation.response), allocate)];
      return yield* encodeLargeTxn(operation.response);
    case "none":
      return [pb.ResponseOp.encode({})];
  }
}

function* encodePairs(
  pairs: readonly KeyValue[],
  encode: (pairs: readonly KeyValue[]) => Uint8Array,
): IncrementalRead<Encoded> {
  const chunks: Uint8Array[] = [];
  for (let start = 0, end = 0; start < pairs.length; start = end) {
    if (start > 0) yield;
    let bytes = 0;
    while (end < pairs.length && bytes < CHUNK_BYTES) bytes += pairBytes(pairs[end++]);
    chunks.push(encode(pairs.slice(start, end)));
  }
  return chunks;
}

function* encodeLargeTxn({ header, succeeded, responses }: TxnResponse): IncrementalRead<Encoded> {
  const chunks = [pb.TxnResponse.encode({ header, succeeded })];
  for (const operation of responses) {
    if (chunks.length > 1) yield;
    const encoded = operation.kind === "none"
      ? []
      : pb.ResponseOp.embed(OPERATION_FIELDS[operation.kind], yield* encodeResponse(operation));
    for (const chunk of pb.TxnResponse.embed("responses", encoded)) chunks.push(chunk);
  }
  return chunks;
}

/** Subtracts the estimated size of a response from `budget`, stopping once it is exhausted. */
function remainingBytes(operation: ResponseOperation, budget: number): number {
  if (operation.kind === "none") return budget;
  const { kind, response } = operation;
  if (kind === "put") return response.prevKv ? budget - pairBytes(response.prevKv) : budget;
  if (kind === "txn") {
    return response.responses.reduce((left, nested) => remainingBytes(nested, left), budget);
  }
  const pairs = kind === "range" ? response.kvs : response.prevKvs;
  for (let i = 0; i < pairs.length && budget > 0; i++) budget -= pairBytes(pairs[i]);
  return budget;
}

function pairBytes({ key, value }: KeyValue): number {
  return key.length + value.length + PAIR_OVERHEAD_BYTES;
}
