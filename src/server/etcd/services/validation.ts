/**
 * Validates KV requests before they are proposed, with etcd's order of checks and error messages.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type DeleteRangeRequest,
  findRange,
  type KeyRange,
  mergeRanges,
  NO_LEASE,
  type PutRequest,
  rangeOf,
  type RangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
  type TxnRequest,
} from "../../kv/mod.ts";
import { CallRejection, type StatusError } from "../../client_port/mod.ts";
import { WireError } from "../../../api/wire.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import type { ApiMethod } from "../protocol/methods.ts";

/** Rejects a range request with an empty key or an unknown sort option. */
export function checkRange(request: RangeRequest): StatusError | undefined {
  if (request.key.length === 0) return EtcdStatus.keyNotProvided;
  if (!within(request.sortOrder, SortOrder.descend)) return EtcdStatus.invalidSortOption;
  if (!within(request.sortTarget, SortTarget.value)) return EtcdStatus.invalidSortOption;
  return undefined;
}

function within(value: number, max: number): boolean {
  return value >= 0 && value <= max;
}

/** Rejects a put with an empty key, or with a value or lease as well as its ignore flag. */
export function checkPut(request: PutRequest): StatusError | undefined {
  if (request.key.length === 0) return EtcdStatus.keyNotProvided;
  if (request.ignoreValue && request.value.length > 0) return EtcdStatus.valueProvided;
  if (request.ignoreLease && request.lease !== NO_LEASE) return EtcdStatus.leaseProvided;
  return undefined;
}

/** Rejects a deletion with an empty key. */
export function checkDeleteRange(request: DeleteRangeRequest): StatusError | undefined {
  return request.key.length === 0 ? EtcdStatus.keyNotProvided : undefined;
}

/**
 * Number of lists in a transaction: compare, success and failure. Including nested transactions,
 * the total size is limited to that of the largest flat transaction that etcd accepts.
 */
const LISTS = 3;

/** Limits the total size of a transaction during decoding, before the excess is allocated. */
export function withTxnLimit<Request, Response>(
  method: ApiMethod<Request, Response>,
  operationsMax: number,
): ApiMethod<Request, Response> {
  const limits = { elementsMax: LISTS * operationsMax };
  const decode = (bytes: Uint8Array): Request => {
    try {
      return method.request.decode(bytes, limits);
    } catch (error) {
      const isTooMany = error instanceof WireError && error.limit === "elementsMax";
      throw isTooMany ? new CallRejection(EtcdStatus.tooManyOperations) : error;
    }
  };
  return { ...method, request: { encode: (request) => method.request.encode(request), decode } };
}

/**
 * Rejects a transaction with too many operations, a malformed operation, or conflicting writes to
 * one key in the same branch.
 *
 * @param operationsMax maximum length of the comparison list and of each branch. Nested operations
 * count together with their ancestors. {@linkcode withTxnLimit} limits the total.
 */
export function checkTxn(request: TxnRequest, operationsMax: number): StatusError | undefined {
  const error = checkTxnShape(request, operationsMax);
  if (error !== undefined) return error;
  const branches = [collectWrites(request.success), collectWrites(request.failure)];
  return branches.includes(undefined) ? EtcdStatus.duplicateKey : undefined;
}

function checkTxnShape(request: TxnRequest, operationsMax: number): StatusError | undefined {
  const { compare, success, failure } = request;
  const operations = Math.max(compare.length, success.length, failure.length);
  if (operations > operationsMax) return EtcdStatus.tooManyOperations;
  if (compare.some(({ key }) => key.length === 0)) return EtcdStatus.keyNotProvided;
  for (const operation of [...success, ...failure]) {
    const error = checkOperation(operation, operationsMax - operations);
    if (error !== undefined) return error;
  }
  return undefined;
}

function checkOperation(operation: TxnOperation, operationsMax: number): StatusError | undefined {
  switch (operation.kind) {
    case "range":
      return checkRange(operation.request);
    case "put":
      return checkPut(operation.request);
    case "delete-range":
      return checkDeleteRange(operation.request);
    case "txn":
      return checkTxnShape(operation.request, operationsMax);
    case "none":
      return EtcdStatus.keyNotFound;
  }
}

/** The keys that a branch writes. */
interface Writes {
  /** Keys by their Latin-1 strings. */
  readonly puts: Map<string, Uint8Array>;
  /** Merged ranges. */
  deletes: readonly KeyRange[];
}

/**
 * Collects the writes of a branch recursively. Returns undefined if a key is put twice, or both put
 * and deleted. The two branches of a nested transaction do not conflict with each other.
 */
function collectWrites(operations: readonly TxnOperation[]): Writes | undefined {
  const writes: Writes = { puts: new Map(), deletes: mergeRanges(operations.flatMap(deletedBy)) };
  for (const operation of operations) {
    if (operation.kind !== "txn") continue;
    const success = collectWrites(operation.request.success);
    const failure = collectWrites(operation.request.failure);
    if (success === undefined || failure === undefined) return undefined;
    if (!addPuts(writes, new Map([...success.puts, ...failure.puts]).values())) return undefined;
    const deletes = [...success.deletes, ...failure.deletes];
    if (deletes.length > 0) writes.deletes = mergeRanges([...writes.deletes, ...deletes]);
  }
  for (const operation of operations) {
    if (operation.kind === "put" && !addPuts(writes, [operation.request.key])) return undefined;
  }
  return writes;
}

function addPuts({ puts, deletes }: Writes, keys: Iterable<Uint8Array>): boolean {
  for (const key of keys) {
    const text = latin1(key);
    if (puts.has(text) || findRange(deletes, key) !== undefined) return false;
    puts.set(text, key);
  }
  return true;
}

/** Returns the range that an operation deletes directly, unless it is empty. */
function deletedBy(operation: TxnOperation): KeyRange[] {
  if (operation.kind !== "delete-range") return [];
  const range = rangeOf(operation.request.key, operation.request.rangeEnd);
  // As in etcd, an unbounded range counts as empty here, so it never conflicts with a put.
  return range.end !== undefined && Buffer.compare(range.key, range.end) < 0 ? [range] : [];
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
