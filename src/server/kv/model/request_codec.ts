/**
 * Conversion between the oneofs of `etcdserverpb.TxnRequest` and the store's tagged unions.
 *
 * @module
 */

import type * as pb from "../../proto/generated/etcd.ts";
import { NO_BYTES, WireError } from "../../../api/internal_client.ts";
import {
  type Compare,
  CompareTarget,
  NO_LEASE,
  type TxnOperation,
  type TxnRequest,
} from "./types.ts";

/**
 * Maximum nesting depth of transactions. It is the deepest that etcd accepts by default: each of
 * 128 operations nests another transaction.
 */
export const TXN_DEPTH_MAX = 129;

/** Message levels that the deepest transaction needs: two per transaction, plus an envelope. */
export const TXN_MESSAGE_DEPTH: number = 2 * TXN_DEPTH_MAX + 1;

/** Operand fields, indexed by {@linkcode CompareTarget}. */
const OPERAND_FIELDS = ["version", "createRevision", "modRevision", "value", "lease"] as const;

/**
 * Converts a decoded transaction. As in etcd, a compare operand that does not match its target is
 * treated as 0 or empty.
 *
 * @throws WireError if nesting exceeds {@linkcode TXN_DEPTH_MAX}.
 */
export function txnFromProto(txn: pb.TxnRequest, depth = 1): TxnRequest {
  if (depth > TXN_DEPTH_MAX) {
    throw new WireError(
      "WIRE_LIMIT",
      `cannot decode transaction: nested deeper than ${TXN_DEPTH_MAX}`,
    );
  }
  return {
    compare: txn.compare.map(compareFromProto),
    success: txn.success.map((operation) => operationFromProto(operation, depth)),
    failure: txn.failure.map((operation) => operationFromProto(operation, depth)),
  };
}

/**
 * Converts a transaction for encoding.
 *
 * @throws WireError if the type of an operand does not match its target.
 */
export function txnToProto(txn: TxnRequest): pb.TxnRequest {
  return {
    compare: txn.compare.map(compareToProto),
    success: txn.success.map(operationToProto),
    failure: txn.failure.map(operationToProto),
  };
}

function compareFromProto(compare: pb.Compare): Compare {
  const { result, target, key, rangeEnd } = compare;
  const field = OPERAND_FIELDS[target];
  const operand = (field && compare[field]) ?? defaultOperand(target);
  return { result, target, key, rangeEnd, operand };
}

function compareToProto({ result, target, key, rangeEnd, operand }: Compare): pb.Compare {
  if (typeof operand !== typeof defaultOperand(target)) {
    throw new WireError(
      "WIRE_NOT_ENCODABLE",
      `cannot encode a comparison: target ${target} does not take a ${typeof operand}`,
    );
  }
  const field = OPERAND_FIELDS[target];
  if (field === undefined) return { result, target, key, rangeEnd };
  return { result, target, key, rangeEnd, [field]: operand };
}

function defaultOperand(target: number): Compare["operand"] {
  if (target === CompareTarget.value) return NO_BYTES;
  return target === CompareTarget.lease ? NO_LEASE : 0;
}

function operationFromProto(operation: pb.RequestOp, depth: number): TxnOperation {
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = operation;
  if (requestRange) return { kind: "range", request: requestRange };
  if (requestPut) return { kind: "put", request: requestPut };
  if (requestDeleteRange) return { kind: "delete-range", request: requestDeleteRange };
  if (requestTxn) return { kind: "txn", request: txnFromProto(requestTxn, depth + 1) };
  return { kind: "none" };
}

function operationToProto(operation: TxnOperation): pb.RequestOp {
  switch (operation.kind) {
    case "range":
      return { requestRange: operation.request };
    case "put":
      return { requestPut: operation.request };
    case "delete-range":
      return { requestDeleteRange: operation.request };
    case "txn":
      return { requestTxn: txnToProto(operation.request) };
    case "none":
      return {};
  }
}
