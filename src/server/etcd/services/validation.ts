/**
 * Validates KV requests before they are proposed, with etcd's order of checks and error messages.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import {
  type DeleteRangeRequest,
  NO_LEASE,
  type PutRequest,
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

/** The keys that a branch writes, as Latin-1 strings, which sort in byte order. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: DeletedRanges;
}

/**
 * Collects the writes of a branch recursively. Returns undefined if a key is put twice, or both put
 * and deleted. The two branches of a nested transaction do not conflict with each other.
 */
function collectWrites(operations: readonly TxnOperation[]): Writes | undefined {
  const writes: Writes = { puts: new Set(), deletes: new DeletedRanges() };
  for (const operation of operations) {
    if (operation.kind === "delete-range") writes.deletes.add(deletion(operation.request));
  }
  for (const operation of operations) {
    if (operation.kind !== "txn") continue;
    const success = collectWrites(operation.request.success);
    const failure = collectWrites(operation.request.failure);
    if (success === undefined || failure === undefined) return undefined;
    if (!addPuts(writes, new Set([...success.puts, ...failure.puts]))) return undefined;
    writes.deletes.addAll(success.deletes);
    writes.deletes.addAll(failure.deletes);
  }
  for (const operation of operations) {
    if (operation.kind !== "put") continue;
    if (!addPuts(writes, [latin1(operation.request.key)])) return undefined;
  }
  return writes;
}

function addPuts(writes: Writes, puts: Iterable<string>): boolean {
  for (const key of puts) {
    if (writes.puts.has(key) || writes.deletes.has(key)) return false;
    writes.puts.add(key);
  }
  return true;
}

/** The half-open key range `[from, end)`. */
interface DeletedRange {
  readonly from: string;
  readonly end: string;
}

/** A set of deleted key ranges, sorted and merged lazily on lookup. */
class DeletedRanges {
  #ranges: DeletedRange[] = [];
  #isSorted = true;

  add(range: DeletedRange): void {
    if (range.end <= range.from) return;
    this.#ranges.push(range);
    this.#isSorted = false;
  }

  addAll(other: DeletedRanges): void {
    for (const range of other.#ranges) this.add(range);
  }

  /** Whether any deleted range contains the key. */
  has(key: string): boolean {
    if (!this.#isSorted) this.#sort();
    let [low, high] = [0, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle].from <= key) low = middle + 1;
      else high = middle;
    }
    const last = this.#ranges[low - 1];
    return last !== undefined && key < last.end;
  }

  #sort(): void {
    const sorted = this.#ranges.sort((a, b) => a.from < b.from ? -1 : a.from > b.from ? 1 : 0);
    this.#ranges = [];
    for (const range of sorted) {
      const last = this.#ranges.at(-1);
      if (last === undefined || last.end < range.from) {
        this.#ranges.push(range);
      } else if (range.end > last.end) {
        this.#ranges[this.#ranges.length - 1] = { from: last.from, end: range.end };
      }
    }
    this.#isSorted = true;
  }
}

function deletion({ key, rangeEnd }: DeleteRangeRequest): DeletedRange {
  const from = latin1(key);
  if (rangeEnd.length === 0) return { from, end: from + "\0" };
  // As in etcd, an unbounded range counts as empty here, so it never conflicts with a put.
  return { from, end: latin1(rangeEnd) };
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
